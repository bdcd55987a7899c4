/** The contenders that several groups share. Each starts when the first selected row needs it. */
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createServerFolder } from "../run.ts";
import { type Certificate, createCertificate } from "../servers/certificate.ts";
import { type Checkout, listCheckouts, THIS_CHECKOUT } from "../servers/checkout.ts";
import { type Etcd, startEtcd } from "../servers/etcd.ts";
import { type EtcdProxy, startEtcdProxy } from "../servers/etcd-proxies.ts";
import { findNewestEtcd, type Node, type NodeKind, startCluster, startProxy } from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { findRivals, startRival } from "../servers/rivals.ts";
import { type Contender, type Group, lazily } from "./group.ts";
import type { Server } from "./measures.ts";

type Api = "v2" | "v3";
export type Store = "SQLite" | "etcd";
export type LazyCertificate = () => Promise<Certificate>;

/** These lookups start programs, so each is done only once. */
const checkouts = new WeakMap<Group, readonly Checkout[]>();
const etcds = new Map<Api, NodeKind | undefined>();

/** Returns this checkout, and the baseline if there is one. */
export function listOurs<T>(group: Group, start: (checkout: Checkout) => Promise<T>): Contender<T>[] {
  return checkouts
    .getOrInsertComputed(group, () => listCheckouts(group.run))
    .map((checkout) => ({
      role: checkout === THIS_CHECKOUT ? "ours" : "baseline",
      name: checkout.name,
      start: lazily(() => start(checkout)),
    }));
}

export function createPeer<T>(name: string, start: () => Promise<T>): Contender<T> {
  return { role: "peer", name, start: lazily(start) };
}

/** Returns the same contenders with one more step after their start. */
export function prepare<T, U>(
  contenders: readonly Contender<T>[],
  step: (target: T) => Promise<U>,
): Contender<U>[] {
  return contenders.map((contender) => ({
    ...contender,
    start: lazily(async () => step(await contender.start())),
  }));
}

const findEtcd = (api: Api): NodeKind | undefined => etcds.getOrInsertComputed(api, findNewestEtcd);

/** Returns the newest etcd with this API. @throws EnvironmentError `program_missing` */
export function requireEtcd(api: Api): NodeKind {
  const etcd = findEtcd(api);
  if (etcd !== undefined) return etcd;
  const advice = api === "v3" ? "set ETCD_37 to its program" : "run scripts/fetch-etcd.sh";
  throw new EnvironmentError("program_missing", `no etcd with the ${api} API is installed`, { advice });
}

/** @param tool The name of the peer, if it is not etcd's server. */
export function createEtcdPeer<T>(
  api: Api,
  start: (etcd: NodeKind) => Promise<T>,
  tool = "etcd",
): Contender<T> {
  const name = findEtcd(api)?.name.replace("etcd", tool) ?? tool;
  return createPeer(name, () => start(requireEtcd(api)));
}

export function toNodeKind({ name, program }: Checkout, api: Api = "v3"): NodeKind {
  return { name, program, command: api === "v2" ? ["node", "--enable-v2"] : ["node"] };
}

/** Returns quorate's node, beside the newest etcd with this API. */
export function listNodes<T>(group: Group, api: Api, start: (kind: NodeKind) => Promise<T>): Contender<T>[] {
  return [...listOurs(group, (checkout) => start(toNodeKind(checkout, api))), createEtcdPeer(api, start)];
}

export function prepareCertificate(group: Group): LazyCertificate {
  return lazily(() => createCertificate(createServerFolder(group.run, group.createName())));
}

/** Starts a cluster of one, with TLS for its clients if it gets a certificate. */
export async function startMember(
  group: Group,
  kind: NodeKind,
  certificate?: LazyCertificate,
): Promise<Node & Server> {
  const flags = Object.entries((await certificate?.())?.flags ?? {}).flat();
  const [first] = await startCluster(group.run, kind, group.createName(), 1, flags);
  const node = must(first, () => "a cluster of one has no node");
  return { ...node, pids: [node.pid] };
}

/** Each service has an etcd of its own, so that it does not pay for another's watches and history. */
function startStore(group: Group): Promise<Etcd> {
  requireEtcd("v2");
  return startEtcd(group.run, group.createName());
}

/** Returns quorate's services. The cost of the store's etcd counts too. */
export function listServices(group: Group, store: Store, certificate?: LazyCertificate): Contender<Server>[] {
  return listOurs(group, async (checkout) => {
    const etcd = store === "etcd" ? await startStore(group) : undefined;
    const flags = (await certificate?.())?.flags;
    const { url, pids } = await startQuorate(group.run, group.createName(), etcd, checkout, flags);
    return { url, pids: etcd === undefined ? pids : [...pids, etcd.pid] };
  });
}

/** Returns Debian's etcd-discovery with its etcd. It is faster than its successor, discoveryserver. */
export function createRivalService(group: Group): Contender<Server> {
  const key = "etcd-discovery";
  return createPeer(key, async () => {
    const rival = findRivals(key).rivals.find((each) => each.key === key);
    if (rival === undefined)
      throw new EnvironmentError("program_missing", `install the Debian packages ${key} and etcd-server`);
    const etcd = await startStore(group);
    const { url, pids } = await startRival(group.run, rival, etcd);
    return { url, pids: [...pids, etcd.pid] };
  });
}

/**
 * Returns quorate's proxy beside some of etcd's, all in front of one member. Only the proxy's own cost counts.
 * @param certificate The proxies use it for their clients, and trust its CA for the member.
 */
export function listProxies(
  group: Group,
  getMember: () => Promise<Node>,
  peers: readonly (EtcdProxy | "v2 proxy")[],
  certificate?: LazyCertificate,
): Contender<Server>[] {
  const startAsNode = async (kind: NodeKind) => {
    const tls = await certificate?.();
    const flags = Object.entries(tls?.flags ?? {}).flat();
    // --trusted-ca-file would also demand certificates from the clients.
    const trust = tls === undefined ? {} : { SSL_CERT_FILE: tls.caFile };
    return startProxy(
      group.run,
      { ...kind, environment: trust },
      group.createName(),
      await getMember(),
      flags,
    );
  };
  const createProxyPeer = (type: EtcdProxy | "v2 proxy"): Contender<{ url: string; pid: number }> => {
    if (type === "v2 proxy") return createEtcdPeer("v2", startAsNode, type);
    const start = async (etcd: NodeKind) =>
      startEtcdProxy(group.run, etcd, type, await getMember(), await certificate?.());
    return createEtcdPeer("v3", start, type);
  };
  const proxies = [
    ...listOurs(group, (checkout) => startAsNode(toNodeKind(checkout))),
    ...peers.map(createProxyPeer),
  ];
  return prepare(proxies, ({ url, pid }) => Promise.resolve({ url, pids: [pid] }));
}
