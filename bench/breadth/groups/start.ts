/** From the start of a program to its first useful response, beside etcd. */
import { KeepAliveClient } from "#bench/keep-alive-client.ts";
import { kill, listDescendants, type Running } from "#bench/processes.ts";
import type { Measured } from "#bench/rounds.ts";
import { type Checkout, importApi } from "#bench/servers/checkout.ts";
import { startEtcdProxy } from "#bench/servers/etcd-proxies.ts";
import {
  type Node,
  type NodeKind,
  post,
  startByToken,
  startCluster,
  startProxy,
} from "#bench/servers/nodes.ts";
import { startQuorate } from "#bench/servers/quorate.ts";
import { MEMBERS } from "#bench/zone.ts";
import { createEtcdPeer, listNodes, listOurs, requireEtcd, startMember, toNodeKind } from "../contenders.ts";
import { type Contender, type Group, lazily, type Row } from "../group.ts";
import { timeStart } from "../measures.ts";

/** Starts some processes, stops them again, and returns what the start has cost. */
type Attempt = () => Promise<Measured>;

export async function compareStarts(group: Group): Promise<void> {
  const { run } = group;
  // Elections take a random time, so these rows need more rounds. The median also drops the first start, which fills caches.
  const compare = (row: Row, contenders: readonly Contender<Attempt>[]): Promise<void> =>
    group.compare({ ...row, rounds: run.rounds + 2 }, contenders, (attempt) => attempt());
  const formCluster = (size: number) => (kind: NodeKind) =>
    prepareAttempt(async () => write(await startCluster(run, kind, group.createName(), size)));

  await compare({ title: "one node to the first write" }, listNodes(group, "v3", formCluster(1)));
  const startService = (checkout: Checkout) =>
    prepareAttempt(async () => {
      const { pids, stop } = await startQuorate(run, group.createName(), undefined, checkout);
      return pids.map((pid) => ({ pid, stop }));
    });
  await compare({ title: "service" }, [
    ...listOurs(group, startService),
    createEtcdPeer("v3", formCluster(1)),
  ]);

  const getMember = lazily(() => startMember(group, requireEtcd("v3")));
  const startOurProxy = async (checkout: Checkout): Promise<Attempt> => {
    const member = await getMember();
    return prepareAttempt(async () => [
      await startProxy(run, toNodeKind(checkout), group.createName(), member),
    ]);
  };
  const startGateway = async (etcd: NodeKind): Promise<Attempt> => {
    const member = await getMember();
    return prepareAttempt(async () => [await startEtcdProxy(run, etcd, "gateway", member)]);
  };
  await compare({ title: "proxy" }, [
    ...listOurs(group, startOurProxy),
    createEtcdPeer("v3", startGateway, "gateway"),
  ]);

  const getService = lazily(() => startQuorate(run, group.createName()));
  const formByToken = async (kind: NodeKind): Promise<Attempt> => {
    const { url } = await getService();
    return prepareAttempt(async () => {
      using client = new KeepAliveClient();
      const discoveryUrl = await client.createToken(url);
      const join = (): Promise<Node> => startByToken(run, kind, group.createName(), discoveryUrl, "v3");
      return await write(await Promise.all(Array.from({ length: MEMBERS }, join)));
    });
  };
  await compare(
    { title: `${MEMBERS} members from a token to the first write`, aim: 1.5 },
    listNodes(group, "v3", formByToken),
  );

  // Without the library, a test would start etcd with its default timing.
  for (const size of [1, MEMBERS]) {
    await compare({ title: `startCluster() of ${size}`, aim: size === MEMBERS ? 1.5 : undefined }, [
      ...listOurs(group, (checkout) => prepareLibraryAttempt(checkout, size)),
      createEtcdPeer("v3", formCluster(size)),
    ]);
  }
}

async function write<T extends { readonly url: string }>(nodes: readonly T[]): Promise<readonly T[]> {
  await post(nodes[0]?.url ?? "", "/v3/kv/put", { key: btoa("bench") });
  return nodes;
}

function prepareAttempt(start: () => Promise<readonly Running[]>): Promise<Attempt> {
  return Promise.resolve(async () => {
    await using stack = new AsyncDisposableStack();
    return await timeStart(async () => (await start()).map((running) => stack.adopt(running, kill).pid));
  });
}

async function prepareLibraryAttempt(checkout: Checkout, size: number): Promise<Attempt> {
  const api = await importApi(checkout);
  return async () => {
    await using stack = new AsyncDisposableStack();
    const others = new Set(listDescendants(process.pid));
    return await timeStart(async () => {
      const { endpoints } = stack.adopt(await api.startCluster({ size }), (cluster) => cluster.stop());
      await write(endpoints.map((url) => ({ url })));
      return listDescendants(process.pid).filter((pid) => !others.has(pid));
    });
  };
}
