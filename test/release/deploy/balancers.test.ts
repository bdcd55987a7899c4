/** Tests the files in deploy/ for HAProxy in front of three members, and for nginx with TLS in front of the service. */
import { expect, test } from "vitest";
import { etcd34, type Found, findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY, startMember, WAITING } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { startNginx } from "./balancers.ts";
import { copyDeployFile, MEMBERS, startMembers } from "./files.ts";

const requireNamespaces = <T>(found: Found<T>): Found<T> =>
  namespaces.type === "missing" ? namespaces : found;

test("HAProxy balances over all members in turn, and skips one that is down", async (context) => {
  const [lab, [haproxy, node]] = openLab(
    context,
    requireNamespaces(requireBoth(findProgram("haproxy"), quorateNode)),
  );
  const front = "10.0.1.5:2379";
  const place = await openNamespace(lab, { addresses: [...MEMBERS, "10.0.1.5"], nameserver: "127.0.0.1" });
  // The members share this machine, and use the same port on their own addresses.
  const changed = {
    "bind :2379": `bind ${front}`,
    "inter 2s": "inter 200ms",
    // Without this setting, the interval is also the time limit of a check.
    "timeout connect 5s": "timeout connect 5s\n    timeout check 10s",
  };
  const config = copyDeployFile(lab, "haproxy/haproxy.cfg", changed);
  expect(await lab.ok(haproxy, ["-c", "-f", config])).toBe("Configuration file is valid");

  const all = MEMBERS.map((address, i) => `infra${i}=http://${address}:2380`).join(",");
  const members = await startMembers(lab, node, place, ["--initial-cluster", all]);
  lab.start("haproxy", haproxy, ["-db", "-f", config], { place });

  const runEtcdctl = (...args: readonly string[]): Promise<string> =>
    lab.ok(node.etcdctl, [`--endpoints=${front}`, ...args], { place, env: { ETCDCTL_API: "3" } });
  /** Returns the members that serve three consecutive requests. */
  const listRespondingMembers = async (): Promise<ReadonlySet<number>> => {
    const ids = new Set<number>();
    for (let i = 0; i < 3; i++) {
      // Use `get`, because `endpoint status` opens two connections, and so can reach the same one of two members each time.
      const { header } = JSON.parse(await runEtcdctl("get", "greeting", "-w", "json")) as {
        header: { member_id: number };
      };
      ids.add(header.member_id);
    }
    return ids;
  };
  await eventually(
    "all three answer in turn",
    async () => observe(await listRespondingMembers()).size === 3 || undefined,
  );
  expect(await runEtcdctl("put", "greeting", "hello")).toBe("OK");

  await members[0]?.program.stop("SIGKILL");
  await eventually("the other two have a leader", () => runEtcdctl("get", "greeting"));
  // During the election, the remaining members failed the health check.
  await eventually(
    "the other two answer in turn",
    async () => observe(await listRespondingMembers()).size === 2 || undefined,
  );
  expect(await runEtcdctl("put", "greeting", "hello again")).toBe("OK");
});

test("nginx terminates TLS in front of the service, for v2 and v3 discovery", async (context) => {
  const [lab, [nginx, etcd]] = openLab(context, requireNamespaces(requireBoth(findProgram("nginx"), etcd34)));
  const name = "discovery.example.com";
  const place = await openNamespace(lab, { nameserver: "127.0.0.1", hosts: [`127.0.0.1 ${name}`] });
  const flags = ["--trust-proxy", "127.0.0.1", "--public-url", `https://${name}`];
  const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:8053", flags });
  const authority = await makeAuthority(lab);
  const certificate = await authority.issue("discovery", [`DNS:${name}`]);
  await startNginx(lab, nginx, "nginx/quorate.conf", certificate, place);

  const curl = (path: string, ...args: readonly string[]): Promise<string> =>
    lab.ok("curl", ["-sS", "--cacert", authority.ca, ...args, `https://${name}${path}`], { place });
  await eventually("nginx listens", () => curl("/health", "--fail"));
  const token = await curl("/new?size=2", "--fail");
  expect(token).toMatch(new RegExp(`^https://${name}/[0-9a-f]{32}$`));
  // The service treats all these spellings as the same page.
  for (const path of ["/metrics", "/metrics/", "//metrics?x", "/%6Detrics"])
    expect([path, await curl(path, "-o", "/dev/null", "-w", "%{http_code}")]).toEqual([path, "403"]);

  const start = async (i: number): ReturnType<typeof startMember> =>
    startMember(lab, etcd, {
      name: `infra${i}`,
      place,
      clientPort: 12379 + i * 10,
      peerPort: 12380 + i * 10,
      flags: ["--discovery", token],
      // etcd uses the system's trust store for discovery.
      env: { SSL_CERT_FILE: authority.ca },
    });
  const first = await start(0);
  await first.program.waitForOutput(WAITING);
  const second = await start(1);
  await Promise.all([first.program.waitForOutput(READY), second.program.waitForOutput(READY)]);
  const { members } = await service.status(`${service.url}${new URL(token).pathname}`);
  expect(members.map((member) => member.name)).toEqual(["infra0", "infra1"]);

  const size = `/_etcd/registry/${token.slice(-32)}/_config/size`;
  const v3 = [
    `--endpoints=https://${name}:443`,
    `--cacert=${authority.ca}`,
    "get",
    "--print-value-only",
    size,
  ];
  expect(await lab.ok(etcd.etcdctl, v3, { place, env: { ETCDCTL_API: "3" } })).toBe("2");
});
