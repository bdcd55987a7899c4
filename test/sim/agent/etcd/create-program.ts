/** Starts the simulated etcd: with its data, as a founder, or as a member that was added. */

import type { MemberProcess, MemberProgram, MemberStartOptions } from "#agent/machine.ts";
import { parseMinor } from "#etcd-core/cluster/check-version.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkNotTooNew } from "../checkers/agent-stays.ts";
import { checkFounder } from "../checkers/founding-is-safe.ts";
import { checkStart } from "../checkers/frozen-stays-down.ts";
import { checkProtectionKept } from "../checkers/protection-is-kept.ts";
import type { Host } from "../host.ts";
import type { Process } from "../process.ts";
import { Cluster, createData, type Data } from "./cluster.ts";
import { EtcdMember } from "./etcd-member.ts";
import { NO_ENTRY } from "./log.ts";

type Initial = NonNullable<MemberStartOptions["initial"]>["cluster"];

export function createProgram(host: Host, process: Process): MemberProgram {
  const { world, volume } = host;
  const getVersion = () => (host.has("hidesVersion") ? undefined : { own: host.version });
  return {
    async tryStart(signal) {
      await process.sleep(200, signal);
      if (host.has("brokenProgram")) throw new EnvironmentError("job_failed", "cannot run etcd");
      return getVersion();
    },
    readVersion: (signal) => process.sleep(30, signal).then(getVersion),
    holdPeerPorts(work) {
      if (process.isAlive) host.portHolder = process;
      return work().finally(() => {
        if (host.portHolder === process) host.portHolder = undefined;
      });
    },
    findProxyVariable: () => (host.has("proxied") ? "HTTP_PROXY" : undefined),
    findRevocationGap: () => undefined,
    async start({ initial, liftsQuota }) {
      world.check(
        host.portHolder !== process,
        "port-is-free",
        `the agent of ${host.name} holds the peer port`,
      );
      if (process.isAlive) checkStart(host, initial !== undefined);
      if (process.isAlive && initial === undefined) checkNotTooNew(host);
      if (process.isAlive && initial?.type === "existing") checkProtectionKept(host);
      const { version } = host;
      const founded =
        initial?.type === "new" && process.isAlive ? startAsFounder(host, initial.cluster) : undefined;
      const freezes = countFreezes(host);
      await process.sleep(world.random.between(5, 100));
      if (host.has("crashLoop") || host.has("diskFull")) return failToStart(process, "cannot open the log");
      if (initial !== undefined)
        host.writeDurably(process, () => host.setData(founded ?? join(host, initial.cluster)));
      const { data } = volume;
      if (data === undefined || data.damage !== undefined || !process.isAlive)
        return failToStart(process, "no usable data");
      if (data.crashesEtcd) return failToStart(process, "panic: tocommit is out of range");
      const minor = parseMinor(version) ?? 0;
      if (initial?.type === "new")
        data.cluster.minorVersion = Math.min(data.cluster.minorVersion ?? minor, minor);
      data.cluster.minorVersion ??= minor;
      if (minor < data.cluster.minorVersion) return failToStart(process, "cluster cannot be downgraded");
      host.note(`etcd starts as ${data.memberId} of ${data.cluster.id}`);
      data.cluster.hasRunCopy ||= data.isCopy;
      const member = new EtcdMember(host, process, data, version);
      host.member = member;
      if (countFreezes(host) > freezes) member.killDueAtMs = world.time.now;
      if (liftsQuota) member.quotaBytes = undefined;
      member.isNew = initial?.type === "existing";
      member.hasForeignKeys = initial?.type === "existing" && world.shouldInject("foreignKeys", 400);
      if (member.hasForeignKeys) world.time.after(5000, () => (member.hasForeignKeys = false));
      return member;
    },
  };
}

function countFreezes({ world, volume }: Host): number {
  return [...world.recoveries.values()].filter(({ frozen }) => frozen.has(volume)).length;
}

function startAsFounder(host: Host, { members, token }: Initial): Data {
  const { clusters, time, states } = host.world;
  const created = new Cluster(foundCluster(members, token));
  const cluster = clusters.find(({ id }) => id === created.id) ?? created;
  const memberId = cluster.first.members.find(({ peerUrls }) => peerUrls.includes(host.url))?.id ?? "";
  checkFounder(host, cluster, memberId);
  if (cluster === created) {
    clusters.push(cluster);
    states.add("founded");
  }
  return createData(cluster, memberId, cluster.first, time.now);
}

/** etcd takes its ID from the first peer that lists its URL, unless that member has run before. */
function join(host: Host, { members }: Initial): Data | undefined {
  const { network, time } = host.world;
  for (const url of [...members.values()].flat()) {
    const { cluster, applied } = network.findMember(host, url)?.data ?? {};
    const own = applied?.members.find(({ peerUrls }) => peerUrls.includes(host.url));
    if (cluster !== undefined && own?.name === "") return createData(cluster, own.id, NO_ENTRY, time.now);
  }
  return undefined;
}

function failToStart(process: Process, error: string): MemberProcess {
  const exited = process.sleep(100).then(() => ({ code: 1, error }));
  return {
    exited,
    readStatus: () => Promise.resolve({ role: "starting" }),
    shutDown: () => exited,
    kill: () => process.sleep(1),
  };
}
