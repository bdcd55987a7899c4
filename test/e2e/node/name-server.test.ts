/** With `--name-server`, nodes and real etcds bootstrap from the service's records, which the system cannot resolve. */
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  pinQuorateTo,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import {
  etcdctl,
  type Member,
  PROXY_READY,
  READY,
  startMember,
  startSingleMember,
  waitUntilHealthy,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const ALL = requireBoth(requireBoth(etcd34, etcd35), pinQuorateTo("3.4"));

/** Lists members at 127.0.0.1, which the service publishes as `mN.a.test`. */
async function createDnsToken(lab: Lab, scheme: "http" | "https", size: number, srvName?: string) {
  const service = await Quorate.start(lab, { flags: ["--dns-allow-domain=a.test"] });
  const ports = await Promise.all(Array.from({ length: size }, () => getFreePort()));
  const listed = ports.map((port, at) => `member=m${at}=${scheme}://127.0.0.1:${port}`);
  if (srvName !== undefined) listed.push(`srv-name=${srvName}`);
  const url = await service.newToken(`size=${size}&domain=a.test&${listed.join("&")}`);
  const domain = await service.fetchDomain(url);
  const nameServer = `--name-server=${service.dns}`;
  /**
   * Starts a member.
   * @param at The member's number. A member that was not listed gets a new port.
   */
  const start = async (kind: EtcdBinaries, at: number, more: readonly string[] = []): Promise<Member> => {
    const command =
      kind.command === undefined ? ["join", nameServer, "--", kind.etcd] : [...kind.command, nameServer];
    const peerPort = ports[at] ?? (await getFreePort());
    // Only the peers use TLS. The first member advertises its name, and the others their addresses.
    const peerUrl = (host: string): string => `${scheme}://${host}:${peerPort}`;
    const flags = [`--discovery-srv=${domain}`, `--listen-peer-urls=${peerUrl("127.0.0.1")}`, ...more];
    flags.push(`--initial-advertise-peer-urls=${peerUrl(at === 0 ? "m0.a.test" : "127.0.0.1")}`);
    return startMember(lab, { ...kind, etcd: QUORATE, command }, { name: `m${at}`, peerPort, flags });
  };
  /** Changes the records, so that they list only the first members. */
  const publish = (count: number): Promise<string> =>
    lab.ok("curl", ["-fsS", "-X", "PUT", `${url}/members`, "-d", listed.slice(0, count).join("&")]);
  return { service, start, publish };
}

async function peerTls(lab: Lab, ...names: readonly string[]): Promise<readonly string[]> {
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("peer", names);
  const files = [
    `--peer-cert-file=${cert}`,
    `--peer-key-file=${key}`,
    `--peer-trusted-ca-file=${authority.ca}`,
  ];
  return [...files, "--peer-client-cert-auth"];
}

test.concurrent.for(selectRows(["https"], ["http"]))(
  "etcd 3.4, etcd 3.5 and a node form one cluster from %s records, and restart without the name server",
  async (scheme, context) => {
    const [lab, [[older, newer], node]] = openLab(context, ALL);
    const { service, start } = await createDnsToken(lab, scheme, 3);
    const tls = scheme === "https" ? await peerTls(lab, "IP:127.0.0.1") : [];
    const startAll = (): Promise<Member[]> =>
      Promise.all([older, newer, node].map((kind, at) => start(kind, at, tls)));
    const first = await startAll();
    await waitUntilReady(first);
    await etcdctl(lab, newer, [first[0]?.clientUrl ?? ""], "3", "put", "greeting", "hello");
    const proxies = await Promise.all(
      [older, node].map((kind, at) => start(kind, 3 + at, [...tls, "--proxy=on"])),
    );
    for (const { program, clientUrl } of proxies) {
      await program.waitForOutput(new RegExp(`${PROXY_READY.source}|listening for client requests`));
      const listed = async (): Promise<string> => (await fetch(`${clientUrl}/v2/members`)).text();
      await context.expect.poll(listed).toContain('"m1"');
    }

    await Promise.all([service, ...first, ...proxies].map(({ program }) => program.stop("SIGKILL")));
    const again = await startAll();
    await waitUntilReady(again);
    for (const { clientUrl } of again)
      expect(await etcdctl(lab, newer, [clientUrl], "3", "get", "--print-value-only", "greeting")).toBe(
        "hello",
      );
  },
);

test.for(["a node", "etcd under quorate join"])(
  "%s asks --name-server for the records of --discovery-srv with the suffix --discovery-srv-name",
  async (program, context) => {
    const [lab, [[, etcd], node]] = openLab(context, ALL);
    const kind = program === "a node" ? node : etcd;
    const { start } = await createDnsToken(lab, "http", 1, "blue");
    // The service also publishes the records without a suffix, so only a wrong suffix shows that the flag is used.
    const { program: lost } = await start(kind, 0, ["--discovery-srv-name=green"]);
    const [outcome] = await lost.waitForOutput(new RegExp(`_etcd-server-green|${READY.source}`));
    expect(outcome).toBe("_etcd-server-green");
    await lost.stop();

    const member = await start(kind, 0, ["--discovery-srv-name=blue"]);
    await waitUntilReady([member]);
    expect(await (await fetch(`${member.clientUrl}/v2/members`)).json()).toMatchObject({
      members: [{ name: "m0", peerURLs: [member.peerUrl] }],
    });
  },
);

test.concurrent.for(selectRows(["etcd"], ["a node"]))(
  "new names in the records of a running cluster of %s found no second cluster, and can join it",
  async (founder, context) => {
    const [lab, [[etcd], node]] = openLab(context, ALL);
    const { start, publish } = await createDnsToken(lab, "https", 3);
    const tls = await peerTls(lab, "IP:127.0.0.1");
    // One request may only remove one member.
    await publish(2);
    await publish(1);
    const first = await start(founder === "etcd" ? etcd : node, 0, tls);
    await waitUntilReady([first]);
    const ctl = (...args: string[]) => etcdctl(lab, etcd, [first.clientUrl], "3", ...args);
    await ctl("put", "greeting", "hello");

    await publish(3);
    const advice = /would found a second cluster.*`etcdctl (member add [^`]+)`/s;
    const rejected = await Promise.all(
      [node, etcd].map(async (kind, at) => {
        const { program } = await start(kind, at + 1, tls);
        const [, add = ""] = await program.waitForOutput(advice);
        expect(await program.waitForExit()).toMatchObject({ code: 1 });
        return { kind, add };
      }),
    );
    for (const [at, { kind, add }] of rejected.entries()) {
      await publish(at + 2);
      // etcd adds no voter until the members have been connected for five seconds.
      await eventually("the member is added", () => ctl(...add.split(" ")));
      const joined = await start(kind, at + 1, [...tls, "--initial-cluster-state=existing"]);
      await waitUntilReady([joined]);
      expect(await etcdctl(lab, etcd, [joined.clientUrl], "3", "get", "greeting")).toBe("greeting\nhello");
    }
  },
);

test("if certificates have only host names, join fails, but nodes work even after the name server stops", async (context) => {
  const [lab, [[, etcd], node]] = openLab(context, ALL);
  const { service, start } = await createDnsToken(lab, "https", 2);
  const tls = await peerTls(lab, "DNS:m0.a.test", "DNS:m1.a.test");
  const { program: rejected } = await start(etcd, 0, tls);
  expect(await rejected.waitForExit()).toMatchObject({ code: 1 });
  expect(rejected.output).toContain("add each member's IP address to its peer certificate");

  const [stays, restarts] = await Promise.all([start(node, 0, tls), start(node, 1, tls)]);
  await waitUntilReady([stays, restarts]);
  await restarts.program.stop("SIGKILL");
  await waitUntilReady([await start(node, 1, tls)]);
  await service.program.stop("SIGKILL");
  await waitUntilHealthy([stays]);
  expect(await etcdctl(lab, etcd, [stays.clientUrl], "3", "member", "list")).toContain("https://m1.a.test:");
  await etcdctl(lab, etcd, [stays.clientUrl], "3", "put", "greeting", "hello");
});

test("ctl finds a member through the name server, for both its SRV record and its address", async (context) => {
  const [lab, node] = openLab(context, pinQuorateTo("3.4"));
  const { port } = new URL((await startSingleMember(lab, node, "m")).clientUrl);
  const service = await Quorate.start(lab);
  const token = await service.newToken(`size=1&member=m=http://127.0.0.1:2380&client-port=${port}`);
  const flags = [`--discovery-srv=${await service.fetchDomain(token)}`, `--name-server=${service.dns}`];
  expect(await lab.ok(QUORATE, ["ctl", ...flags, "put", "k", "v"])).toBe("OK");
});
