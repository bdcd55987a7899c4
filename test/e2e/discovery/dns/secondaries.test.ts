/** Real secondaries transfer our zones, and pick up a registration or an edit after a NOTIFY. */
import { describe, expect, test, vi } from "vitest";
import { type Found, findProgram, previousNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { bind, DOMAIN, knot, splitPort, TOKENS } from "./secondary-servers.ts";

interface Secondary {
  readonly port: number;
  readonly program: Program;
}

const dig = findProgram("dig");

async function queryDns(
  lab: Lab,
  digBinary: string,
  at: string,
  ...question: readonly string[]
): Promise<string[]> {
  const [host, port] = splitPort(at);
  const output = await lab.ok(digBinary, [`@${host}`, "-p", port, "+short", "+tries=1", ...question]);
  return output
    .split("\n")
    .filter((line) => line !== "")
    .toSorted();
}

async function querySerial(lab: Lab, digBinary: string, service: Quorate, zone: string): Promise<number> {
  const [soa = ""] = await queryDns(lab, digBinary, service.dns, "SOA", zone);
  return Number(soa.split(" ")[2]);
}

/** Registers a member as etcd does. */
async function register(service: Quorate, discovery: string, i: number): Promise<void> {
  const value = `value=infra${i}=http://10.0.1.${10 + i}:2380`;
  await service.curl(
    "--fail-with-body",
    "-X",
    "PUT",
    "-d",
    value,
    `${discovery}/${(0xabc0 + i).toString(16)}?prevExist=false`,
  );
}

describe.each([knot, bind])("$program as a secondary", (kind) => {
  const needed: Found<readonly [string, string]> = requireBoth(findProgram(kind.program), dig);

  test("follows a change although it only knows the service's second address", async (context) => {
    const [lab, [binary, digBinary]] = openLab(context, needed);
    const port = await getFreePort();
    const dnsPort = await getFreePort();
    const primary = `127.0.0.3:${dnsPort}`;
    const service = await Quorate.start(lab, {
      dns: `127.0.0.2:${dnsPort},${primary}`,
      flags: ["--dns-secondary", `127.0.0.1:${port}`, "--dns-name-server-address=127.0.0.3", "--follow=off"],
    });
    await kind.start(lab, binary, port, primary).waitForOutput(kind.serves(TOKENS, "\\d+"));
    const domain = await service.fetchDomain(await service.newToken("member=a=http://10.0.1.10:2380"));
    await expect
      .poll(() => queryDns(lab, digBinary, `127.0.0.1:${port}`, `a.${domain}`), { timeout: 20_000 })
      .toEqual(["10.0.1.10"]);
  });

  test("transfers both zones, and follows registrations and edits, also after a restart of the primary", async (context) => {
    const [lab, [binary, digBinary]] = openLab(context, needed);
    const port = await getFreePort();
    const service = await Quorate.start(lab, {
      dns: `127.0.0.1:${await getFreePort()}`,
      flags: ["--dns-secondary", `127.0.0.1:${port}`, "--dns-allow-domain", DOMAIN, "--dns-caa=none"],
    });
    const members = [0, 1, 2].map((i) => `member=infra${i}=http://10.0.1.${10 + i}:2380`).join("&");
    const listed = await service.newToken(`size=3&domain=${DOMAIN}&srv-name=Blue&${members}`);
    const discovery = await service.newToken("size=2");
    const domain = await service.fetchDomain(discovery);
    const srv = `_etcd-server._tcp.${domain}`;

    const secondary: Secondary = { port, program: kind.start(lab, binary, port, service.dns) };
    const at = `127.0.0.1:${secondary.port}`;
    const catchUp = async (zone: string, from: number): Promise<void> => {
      // With etcd, the serial grows once more after a registration's response.
      const expectCurrent = async (): Promise<void> => {
        const serving = kind.serves(zone, await querySerial(lab, digBinary, service, zone));
        expect(secondary.program.output.slice(from)).toMatch(serving);
      };
      await vi.waitFor(expectCurrent, { interval: 250, timeout: 45_000 });
    };
    await Promise.all([catchUp(TOKENS, 0), catchUp(DOMAIN, 0)]);
    expect(await queryDns(lab, digBinary, at, "SRV", `_etcd-server._tcp.${DOMAIN}`)).toEqual(
      [0, 1, 2].map((i) => `0 1 2380 infra${i}.${DOMAIN}.`),
    );
    // These are the names of --discovery-srv-name and of confd.
    for (const [name, target] of [
      ["_etcd-server-blue", 2380],
      ["_etcd-client-blue", 2379],
      ["_etcd", 2379],
      ["_etcdv3", 2379],
    ])
      expect(await queryDns(lab, digBinary, at, "SRV", `${name}._tcp.${DOMAIN}`)).toEqual(
        [0, 1, 2].map((i) => `0 1 ${target} infra${i}.${DOMAIN}.`),
      );
    expect(await queryDns(lab, digBinary, at, "A", `infra1.${DOMAIN}`)).toEqual(["10.0.1.11"]);
    expect(await queryDns(lab, digBinary, at, "SRV", srv)).toEqual([]);
    expect(await queryDns(lab, digBinary, at, "CAA", TOKENS)).toEqual(['0 issue ";"']);

    const beforeFirst = secondary.program.mark();
    await register(service, discovery, 0);
    await secondary.program.waitForOutput(kind.notified(TOKENS), beforeFirst);
    await catchUp(TOKENS, beforeFirst);
    expect(await queryDns(lab, digBinary, at, "SRV", `_etcd-client._tcp.${domain}`)).toHaveLength(1);
    expect(await queryDns(lab, digBinary, at, "SRV", srv)).toEqual([]);

    await service.restart("SIGKILL");
    const beforeSecond = secondary.program.mark();
    await register(service, discovery, 1);
    await catchUp(TOKENS, beforeSecond);

    const beforeEdits = secondary.program.mark();
    const edit = (method: string, path: string): Promise<string> =>
      service.curl("--fail-with-body", "-X", method, `${listed}/members/${path}`);
    await edit("PUT", "infra3?url=http://10.0.1.13:2380");
    await edit("PUT", "infra0?url=http://10.0.1.20:2380");
    await edit("DELETE", "infra1");
    await Promise.all([catchUp(TOKENS, beforeEdits), catchUp(DOMAIN, beforeEdits)]);
    expect(await queryDns(lab, digBinary, at, "SRV", `_etcd-server._tcp.${DOMAIN}`)).toEqual(
      [0, 2, 3].map((i) => `0 1 2380 infra${i}.${DOMAIN}.`),
    );
    const addresses = [0, 1, 3].map((i) => queryDns(lab, digBinary, at, "A", `infra${i}.${DOMAIN}`));
    expect(await Promise.all(addresses)).toEqual([["10.0.1.20"], [], ["10.0.1.13"]]);

    expect(secondary.program.output.slice(beforeFirst)).not.toMatch(kind.receivedWholeZone);
    const answers = await queryDns(lab, digBinary, at, "SRV", srv);
    expect(answers).toHaveLength(2);
    const zone = (await queryDns(lab, digBinary, service.dns, "+noshort", "AXFR", TOKENS)).join("\n");
    expect(zone).toContain(domain);
    expect(zone).not.toContain(new URL(discovery).pathname.slice(1));
    // The secondary answers every query as the primary does.
    const names = [srv, `_etcd-client._tcp.${domain}`, domain, DOMAIN, `infra0.${DOMAIN}`];
    for (const answer of answers) names.push((answer.split(" ")[3] ?? "").replace(/\.$/, ""));
    const questions = names.flatMap((name) => ["SRV", "A", "TXT", "NS"].flatMap((type) => [name, type]));
    const queryRecords = (server: string): Promise<string[]> =>
      queryDns(lab, digBinary, server, "+noshort", "+noall", "+answer", ...questions);
    const records = await queryRecords(service.dns);
    expect(new Set(records.map((record) => record.split(/\s+/)[3]))).toEqual(
      new Set(["SRV", "A", "TXT", "NS"]),
    );
    expect(await queryRecords(at)).toEqual(records);
    expect(secondary.program.output).not.toMatch(/REFUSED|NOTAUTH|FORMERR|SERVFAIL|malformed/);
  });

  test("gets the records of a new version, although no token has changed", async (context) => {
    const [lab, [[binary, digBinary], previous]] = openLab(context, requireBoth(needed, previousNode));
    const port = await getFreePort();
    const options = {
      port: await getFreePort(),
      dns: `127.0.0.1:${await getFreePort()}`,
      flags: [
        `--dns-secondary=127.0.0.1:${port}`,
        `--dns-allow-domain=${DOMAIN}`,
        "--dns-name-server-address=127.0.0.1",
        "--follow=off",
      ],
    };
    let service = await Quorate.start(lab, { ...options, binary: previous.etcd });
    const incomplete = await service.newToken("size=2");
    await register(service, incomplete, 0);
    const srv = `_etcd-server._tcp.${await service.fetchDomain(incomplete)}`;
    const secondary = kind.start(lab, binary, port, service.dns);
    const expectSameRecords = async (): Promise<void> => {
      // The time limit is below the zone's refresh interval, so only a NOTIFY brings the new serial in time.
      for (const zone of [TOKENS, DOMAIN]) {
        const expectCurrent = async (): Promise<void> =>
          expect(secondary.output).toMatch(
            kind.serves(zone, await querySerial(lab, digBinary, service, zone)),
          );
        await vi.waitFor(expectCurrent, { interval: 250, timeout: 45_000 });
      }
      const expected = await queryDns(lab, digBinary, service.dns, "SRV", srv);
      await expect.poll(() => queryDns(lab, digBinary, `127.0.0.1:${port}`, "SRV", srv)).toEqual(expected);
    };
    await expectSameRecords();
    await service.program.stop();
    service = await Quorate.start(lab, options);
    expect(await queryDns(lab, digBinary, service.dns, "SRV", srv)).toEqual([]);
    await expectSameRecords();
  });

  test("accepts a zone with hostile tokens", async (context) => {
    const [lab, [binary, digBinary]] = openLab(context, needed);
    const port = await getFreePort();
    const domains = [TOKENS, DOMAIN, `abc.${DOMAIN}`].join(",");
    const service = await Quorate.start(lab, {
      dns: `127.0.0.1:${await getFreePort()}`,
      flags: ["--dns-secondary", `127.0.0.1:${port}`, "--dns-allow-domain", domains],
    });
    const fill = async (url: string, members: number, getHost: (n: number) => string): Promise<void> => {
      for (let i = 0; i < members; i++) {
        const urls = Array.from(
          { length: 16 },
          (_, at) => `m_${i}=http://${getHost(16 * i + at)}:${2380 + at}`,
        );
        const body = new URLSearchParams({ value: urls.join(",") });
        expect((await fetch(`${url}/${(0xabc + i).toString(16)}`, { method: "PUT", body })).status).toBe(201);
      }
    };
    const long = `${"h".repeat(60)}.`.repeat(4);
    await fill(await service.newToken("size=7"), 7, (n) => `10.0.0.${n + 1}`);
    await fill(await service.newToken("size=1"), 1, (n) => `under_score${n}`);
    await fill(await service.newToken(`size=1&domain=${DOMAIN}`), 1, (n) => `10.0.0.${n + 1}`);
    // Each of these has 96 records a set, under the same names.
    await fill(await service.newToken(`size=6&domain=same.${TOKENS}`), 6, (n) => `${long}a${n}`);
    await fill(await service.createCustomToken("same", 6), 6, (n) => `${long}b${n}`);

    const secondary = kind.start(lab, binary, port, service.dns);
    for (const zone of [TOKENS, DOMAIN]) await secondary.waitForOutput(kind.serves(zone, "\\d+"));
    const srv = (at: string) =>
      queryDns(lab, digBinary, at, "+tcp", "SRV", `_etcd-server._tcp.same.${TOKENS}`);
    const answers = await srv(service.dns);
    expect(answers.filter((answer) => /\.a\d+\.$/.test(answer))).toHaveLength(96);
    await expect.poll(() => srv(`127.0.0.1:${port}`)).toEqual(answers);
  });

  test("is refused a zone transfer when it is not allowed one", async (context) => {
    const [lab, [binary, digBinary]] = openLab(context, needed);
    const port = await getFreePort();
    const service = await Quorate.start(lab, { dns: `127.0.0.1:${await getFreePort()}` });
    const secondary = kind.start(lab, binary, port, service.dns);
    await service.program.waitForOutput(
      /refused a zone transfer.*"from":"127\.0\.0\.1".*--dns-allow-transfer/,
    );
    await secondary.waitForOutput(/REFUSED|refused/i);
    expect(await queryDns(lab, digBinary, `127.0.0.1:${port}`, "SOA", TOKENS)).toEqual([]);
  });
});
