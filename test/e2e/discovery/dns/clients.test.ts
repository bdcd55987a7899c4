/** Tests our DNS responses with real clients, on the standard example and on edge cases. */
import { afterAll, beforeEach, describe, expect, type TestContext, test } from "vitest";
import { type Found, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const SRV = "_etcd-server._tcp.example.com";
/** By default, kdig waits for only two seconds. */
const PATIENT = "+timeout=60";

const dig = findProgram("dig");
const kdig = findProgram("kdig");

interface Fixture {
  readonly lab: Lab;
  readonly service: Quorate;
  /** `_etcd-server._tcp` of a token whose nine members do not fit into 512 bytes. */
  readonly large: string;
  /** Runs a client against the service. @returns its output. */
  ask(...args: readonly string[]): Promise<string>;
}

/** Starts a service with the example cluster from etcd's documentation, and another cluster of nine members. */
async function startService(host: string): Promise<readonly [Quorate, discovery: string]> {
  const lab = new Lab();
  serviceLabs.push(lab);
  const service = await Quorate.start(lab, {
    flags: ["--dns-allow-domain", "example.com"],
    dns: `${host}:${await getFreePort()}`,
  });
  const members = (count: number): string =>
    Array.from({ length: count }, (_value, i) => `&member=infra${i}=http://10.0.1.${10 + i}:2380`).join("");
  await service.newToken(`size=3&domain=example.com${members(3)}`);
  return [service, await service.newToken(`size=9${members(9)}`)];
}

/** Queries change nothing, so the tests share one service for each address. */
const services = new Map<string, Awaited<ReturnType<typeof startService>>>();
const serviceLabs: Lab[] = [];
afterAll(() => Promise.all(serviceLabs.map(async (lab) => lab.close())));

async function setUp(context: TestContext, client: Found<string>, address = "127.0.0.1"): Promise<Fixture> {
  const [lab, binary] = openLab(context, client);
  const [service, discovery] = services.get(address) ?? (await startService(address));
  services.set(address, [service, discovery]);
  const at = service.dns.lastIndexOf(":");
  const host = service.dns.slice(0, at).replaceAll(/[[\]]/g, "");
  const server = [`@${host}`, "-p", service.dns.slice(at + 1), PATIENT];
  return {
    lab,
    service,
    large: `_etcd-server._tcp.${await service.fetchDomain(discovery)}`,
    ask: (...args) => lab.ok(binary, [...server, ...args]),
  };
}

const lines = (output: string): string[] =>
  output
    .split("\n")
    .map((line) => line.replaceAll(/\s+/g, " "))
    .filter((line) => line !== "" && !line.startsWith(";"));

test("a token's client port overrides --dns-client-port and survives a restart", async (context) => {
  const [lab, binary] = openLab(context, dig);
  const port = String(await getFreePort());
  const service = await Quorate.start(lab, {
    flags: ["--dns-client-port", "4001"],
    dns: `127.0.0.1:${port}`,
  });
  const query = "size=1&member=a=http://a.example:2380";
  const urls = [await service.newToken(`${query}&client-port=12379`), await service.newToken(query)];
  const domains = await Promise.all(urls.map((url) => service.fetchDomain(url)));
  const questions = domains.flatMap((domain) => [`_etcd-client._tcp.${domain}`, "SRV"]);
  const ask = async (): Promise<string[]> =>
    lines(await lab.ok(binary, ["@127.0.0.1", "-p", port, "+short", ...questions]));
  const expected = ["0 1 12379 a.example.", "0 1 4001 a.example."];
  expect(await ask()).toEqual(expected);
  await service.restart("SIGKILL");
  expect(await ask()).toEqual(expected);
});

test("a signed token answers under its SRV name and no other, and confd finds HTTPS members", async (context) => {
  const [lab, binary] = openLab(context, dig);
  const port = String(await getFreePort());
  const service = await Quorate.start(lab, { dns: `127.0.0.1:${port}` });
  const ask = (name: string): Promise<string> => lab.ok(binary, ["@127.0.0.1", "-p", port, "SRV", name]);
  const args = ["new", "--server", service.url, "--signed", "--size=1", "--srv-name=blue"];
  const [signed = ""] = /^quorate\+http:\S+/m.exec(await lab.ok(QUORATE, args)) ?? [];
  const domain = await service.fetchDomain(signed);
  expect(await ask(`_etcd-server-ssl-blue._tcp.${domain}`)).toContain("status: NOERROR");
  expect(await ask(`_etcd-server-ssl-green._tcp.${domain}`)).toContain("status: NXDOMAIN");
  const secure = await service.fetchDomain(await service.newToken("size=1&member=a=https://a.example:2380"));
  expect(await ask(`_etcd._tcp.${secure}`)).toContain("0 1 2379 a.example.");
});

describe("dig", () => {
  let setting: Fixture;
  beforeEach(async (context) => {
    setting = await setUp(context, dig);
  });

  test("prints the SRV example of etcd's documentation", async () => {
    expect(lines(await setting.ask("+noall", "+answer", "SRV", SRV))).toEqual([
      "_etcd-server._tcp.example.com. 30 IN SRV 0 1 2380 infra0.example.com.",
      "_etcd-server._tcp.example.com. 30 IN SRV 0 1 2380 infra1.example.com.",
      "_etcd-server._tcp.example.com. 30 IN SRV 0 1 2380 infra2.example.com.",
    ]);
    expect(lines(await setting.ask("+noall", "+answer", "infra0.example.com"))).toEqual([
      "infra0.example.com. 30 IN A 10.0.1.10",
    ]);
    expect(lines(await setting.ask("+noall", "+additional", "SRV", SRV)).toSorted()).toEqual(
      [0, 1, 2].map((i) => `infra${i}.example.com. 30 IN A 10.0.1.${10 + i}`),
    );
  });

  test("gets an authoritative answer that keeps the question's case and offers no recursion", async () => {
    const output = await setting.ask("SRV", "_ETCD-Server._TCP.Example.COM");
    expect(output).toMatch(/status: NOERROR/);
    expect(output).toMatch(/;; flags: qr aa rd;/);
    expect(output).toContain(";_ETCD-Server._TCP.Example.COM.\tIN\tSRV");
    expect(output).toContain("recursion requested but not available");
    expect(output).not.toMatch(/malformed|extra bytes|mismatch/i);
  });

  test("retries over TCP when an answer is truncated", async () => {
    const output = await setting.ask("+noedns", "SRV", setting.large);
    expect(output).toContain(";; Truncated, retrying in TCP mode.");
    expect(output).toMatch(/ANSWER: 9,/);
    expect(await setting.ask("+noedns", "+ignore", "SRV", setting.large)).toMatch(/flags: qr aa tc rd;/);
  });

  test.each([
    ["a buffer that fits the answer", ["+bufsize=4096"], /ANSWER: 9,/],
    ["a buffer that is too small", ["+bufsize=512", "+ignore"], /flags: qr aa tc rd;/],
    ["a buffer size below 512", ["+bufsize=100", "+ignore"], /flags: qr aa tc rd;/],
    ["an unknown option", ["+ednsopt=65001:abcdef"], /ANSWER: 9,/],
    ["a client subnet", ["+subnet=192.0.2.0/24"], /ANSWER: 9,/],
    ["a cookie", ["+cookie=0123456789abcdef"], /ANSWER: 9,/],
    ["the DO flag", ["+dnssec"], /EDNS: version: 0, flags: do; udp: 1232/],
    ["an unknown EDNS version", ["+edns=1", "+noednsneg"], /status: BADVERS/],
    ["an unknown EDNS version, with negotiation", ["+edns=1"], /status: NOERROR/],
    ["an unknown flag", ["+ednsflags=0x40"], /EDNS: version: 0, flags:; udp: 1232/],
  ])("gets the right EDNS response for %s", async (_name, flags, expected) => {
    const output = await setting.ask(...flags, "SRV", setting.large);
    expect(output).toMatch(expected);
    expect(output).toMatch(/EDNS: version: 0/);
  });

  test("gets no EDNS record when its query has none", async () => {
    expect(await setting.ask("+noedns", "SRV", SRV)).not.toContain("EDNS");
  });

  test.each([
    ["a name that does not exist", ["nobody.example.com"], /status: NXDOMAIN.*AUTHORITY: 1/s],
    [
      "a type that a name does not have",
      ["AAAA", "infra0.example.com"],
      /status: NOERROR.*ANSWER: 0, AUTHORITY: 1/s,
    ],
    [
      "a name that only has names below it",
      ["_tcp.example.com"],
      /status: NOERROR.*ANSWER: 0, AUTHORITY: 1/s,
    ],
    ["an unknown type", ["TYPE65280", "infra0.example.com"], /status: NOERROR.*ANSWER: 0, AUTHORITY: 1/s],
    ["the type ANY", ["ANY", "infra0.example.com"], /status: NOERROR.*ANSWER: 1,/s],
    ["a name outside the zones", ["www.example.org"], /status: REFUSED/],
    ["the root name", ["NS", "."], /status: REFUSED/],
    ["the name version.bind", ["CH", "TXT", "version.bind"], /status: REFUSED/],
    ["an unsupported opcode", ["+opcode=status", "example.com"], /status: NOTIMP/],
    ["no question", ["+header-only"], /status: FORMERR/],
    ["the type AXFR", ["AXFR", "example.com"], /Transfer failed/],
    ["the type SOA", ["SOA", "example.com"], /ANSWER: 1,/],
  ])("gets the right response to a query with %s", async (_name, question, expected) => {
    const output = await setting.ask(...question);
    expect(output).toMatch(expected);
    expect(output).not.toMatch(/malformed|extra bytes|mismatch|timed out/i);
  });

  test("sends several queries over one TCP connection", async () => {
    const output = await setting.ask(
      "+tcp",
      "+keepopen",
      "+noall",
      "+answer",
      "infra0.example.com",
      "infra1.example.com",
      "infra2.example.com",
    );
    expect(lines(output)).toEqual([0, 1, 2].map((i) => `infra${i}.example.com. 30 IN A 10.0.1.${10 + i}`));
  });
});

test("dig gets answers over IPv6, with UDP and TCP", async (context) => {
  const setting = await setUp(context, dig, "[::1]");
  for (const transport of ["+notcp", "+tcp"]) {
    const output = await setting.ask("-6", transport, "+noall", "+answer", "infra0.example.com");
    expect(lines(output)).toEqual(["infra0.example.com. 30 IN A 10.0.1.10"]);
  }
});

describe("kdig", () => {
  let setting: Fixture;
  beforeEach(async (context) => {
    setting = await setUp(context, kdig);
  });

  test("sends twenty queries over one TCP connection", async () => {
    const questions = Array.from({ length: 20 }, (_value, i) => `infra${i % 3}.example.com`);
    const output = await setting.ask("+tcp", "+keepopen", "+noall", "+answer", ...questions);
    expect(lines(output)).toHaveLength(20);
  });

  test("falls back to TCP, sends padded queries, and parses every response without warnings", async () => {
    const truncated = await setting.ask("+noedns", "+noadditional", "SRV", setting.large);
    expect(lines(truncated)).toHaveLength(9);
    const padded = await setting.ask("+edns", "+padding", "+nsid", "+noadditional", "SRV", setting.large);
    expect(lines(padded)).toHaveLength(9);
    for (const output of [truncated, padded])
      expect(output).not.toMatch(/WARNING: (malformed|.*trailing|.*mismatch)/i);
  });

  test("is refused a zone transfer", async () => {
    const { output } = await setting.lab.run("kdig", [
      PATIENT,
      "@127.0.0.1",
      "-p",
      setting.service.dns.split(":")[1] ?? "",
      "AXFR",
      "example.com",
    ]);
    expect(output).toMatch(/REFUSED/);
  });
});

/** Starts a service with an http and an https address. */
async function startWithHttps(
  context: TestContext,
  client: Found<string>,
): Promise<{
  readonly lab: Lab;
  readonly binary: string;
  readonly ca: string;
  readonly plain: string;
  readonly secure: string;
}> {
  const [lab, [binary]] = openLab(context, requireBoth(client, findProgram("openssl")));
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("discovery", ["IP:127.0.0.1", "DNS:localhost"]);
  const plain = String(await getFreePort());
  const secure = String(await getFreePort());
  const listen = `http://127.0.0.1:${plain},https://127.0.0.1:${secure}`;
  const flags = ["--listen-http", listen, "--cert-file", cert, "--key-file", key];
  await Quorate.start(lab, { flags });
  return { lab, binary, ca: authority.ca, plain, secure };
}

test("nghttp and h2load reach the service over HTTP/2 with prior knowledge", async (context) => {
  const { lab, binary, plain } = await startWithHttps(context, findProgram("nghttp"));
  const url = `http://127.0.0.1:${plain}`;
  expect(await lab.ok(binary, [`${url}/health`])).toBe("OK");
  // h2load opens its streams before it has read the service's limit of eight, and does not repeat a refused one.
  const { output } = await lab.run("h2load", ["-n", "400", "-c", "25", "-m", "8", `${url}/version`]);
  expect(output).toContain("400 succeeded, 0 failed, 0 errored, 0 timeout");
});

test("curl gets HTTP/2 with prior knowledge, and HTTP/1.1 when it offers both or asks to upgrade", async (context) => {
  const { lab, binary, ca, plain, secure } = await startWithHttps(context, findProgram("curl"));
  const version = async (...args: string[]): Promise<string> =>
    lab.ok(binary, ["-sS", "-o", "/dev/null", "-w", "%{response_code} %{http_version}", ...args]);
  const http = `http://127.0.0.1:${plain}/new`;
  const https = `https://127.0.0.1:${secure}/new`;
  expect(await version("--cacert", ca, https)).toBe("200 1.1");
  expect(await version("--cacert", ca, "--http1.1", https)).toBe("200 1.1");
  expect(await version("--http2-prior-knowledge", http)).toBe("200 2");
  // The upgrade from HTTP/1.1 is obsolete (RFC 9113 §3.1), so the server ignores it.
  expect(await version("--http2", http)).toBe("200 1.1");
  expect(await version(http)).toBe("200 1.1");
});
