/**
 * Tests the v3 API with etcdctl: a single node across a kill, and a cluster with etcd 3.5 and 3.6 under each leader.
 * `v3-mixed.test.ts` has more on mixed clusters.
 */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd35, etcd36, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { etcdctl } from "#test/support/lab/etcd.ts";
import { callGateway } from "#test/support/lab/gateway.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const FLAGS = ["--snapshot-count=60", "--experimental-snapshot-catchup-entries=20"];

type Addressed = Pick<ClusterMember, "clientUrl">;

/** Sends v3 requests to members. */
class Client {
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;

  constructor(lab: Lab, etcd: EtcdBinaries) {
    this.#lab = lab;
    this.#etcd = etcd;
  }

  run({ clientUrl }: Addressed, ...args: readonly string[]): Promise<string> {
    return etcdctl(this.#lab, this.#etcd, [clientUrl], "3", ...args);
  }

  async fill(member: Addressed, count: number, value: string): Promise<void> {
    let next = 0;
    const write = async (): Promise<void> => {
      for (let at = next++; at < count; at = next++)
        await callGateway(member, "kv/put", { key: btoa(`fill/${at % 20}`), value: btoa(`${value}-${at}`) });
    };
    await Promise.all(Array.from({ length: 6 }, write));
  }

  async fetchHash(member: Addressed): Promise<string> {
    // After a linearizable read, the member has applied all writes.
    await this.run(member, "get", "nothing");
    return (await this.run(member, "endpoint", "hashkv")).split(", ").at(-1)?.trim() ?? "";
  }

  /** Returns the distinct hashes. */
  async fetchHashes(members: readonly Addressed[]): Promise<ReadonlySet<string>> {
    return new Set(await Promise.all(members.map((member) => this.fetchHash(member))));
  }
}

test("a single node keeps its keys, leases and compaction across a kill", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await Cluster.found(lab, [quorate], { flags: FLAGS });
  const [member] = cluster.members;
  if (member === undefined) throw new Error("no member");
  const client = new Client(lab, etcd);
  await client.fill(member, 70, "v");
  const [, lease = ""] = /lease (\S+) granted/.exec(await client.run(member, "lease", "grant", "300")) ?? [];
  await client.run(member, "put", `--lease=${lease}`, "leased", "v");
  await client.run(member, "compact", "30");
  await client.run(member, "put", "last", "word");
  const hash = await client.fetchHash(member);
  await cluster.restart(member);
  expect(await client.fetchHash(member)).toBe(hash);
  expect(await client.run(member, "get", "last")).toBe("last\nword");
  expect(await client.run(member, "lease", "timetolive", lease, "--keys")).toContain(
    "attached keys([leased])",
  );
  await expect(client.run(member, "get", "fill/0", "--rev=29")).rejects.toThrow(
    "required revision has been compacted",
  );
});

test("etcd 3.6, etcd 3.5 and a node keep equal hashes under each of them as leader", async (context) => {
  const [lab, [[older, newer], quorate]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, etcd36), quorateNode),
  );
  const bootstrap = ["--discovery", await (await Quorate.start(lab)).newToken()];
  const cluster = await Cluster.found(lab, [older, newer, quorate], { bootstrap, flags: [] });
  const { members } = cluster;
  // A v2 quorum read, such as etcd 3.5's health check, would crash etcd 3.6 permanently.
  const { clientUrl } = cluster.at(-1);
  expect(await (await fetch(`${clientUrl}/health`)).text()).toContain('"health":"true"');
  expect(await (await fetch(`${clientUrl}/v2/keys/?quorum=true`)).text()).toContain("runs etcd 3.6");
  const client = new Client(lab, older);
  for (const heir of members) {
    await cluster.makeLeader(heir);
    await Promise.all(members.map((member) => client.fill(member, 30, `${member.name}-under-${heir.name}`)));
    expect((await client.fetchHashes(members)).size).toBe(1);
  }
});
