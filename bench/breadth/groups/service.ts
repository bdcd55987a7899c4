/** The service's own job with both protocols and both stores, beside etcd-discovery for v2 and a plain etcd for v3. */
import { bootstrap } from "#bench/load/bootstraps.ts";
import { checkContains } from "#bench/load/check.ts";
import { GrpcConnection } from "#bench/load/grpc-connection.ts";
import { Http1Connection } from "#bench/load/http1-connection.ts";
import { discoverWithV3, requestToken, writeToken } from "#bench/load/v3-discovery.ts";
import { MEMBERS } from "#bench/zone.ts";
import {
  createEtcdPeer,
  createRivalService,
  type LazyCertificate,
  listServices,
  prepareCertificate,
  startMember,
} from "../contenders.ts";
import type { Contender, Group, Measure } from "../group.ts";
import { repeat, repeatRequests, type Server, timeClients } from "../measures.ts";
import { checkHealthOnNewConnections, scrapeMetrics } from "../requests.ts";

const LARGE_CLUSTER = 9;

type Service = Server & { readonly isPlainEtcd?: boolean };

export async function compareService(group: Group): Promise<void> {
  const rival = createRivalService(group);
  const etcd = createPlainEtcd(group);
  for (const store of ["SQLite", "etcd"] as const) {
    const ours = listServices(group, store);
    const aim = store === "SQLite" ? 1 : undefined;
    const withV2 = (title: string, measure: Measure<Server>, ownAim?: number) =>
      group.compare({ title: `${title}, ${store} store`, aim: ownAim }, [...ours, rival], measure);
    const withV3 = (title: string, measure: Measure<Service>, ownAim?: number) =>
      group.compare({ title: `${title}, ${store} store`, aim: ownAim }, [...ours, etcd], measure);
    // The load of the first row also warms up the code for the second, which sends few requests.
    await withV2("v2 bootstraps, 32 at once", repeatV2Bootstraps(32));
    await withV2("lone v2 bootstrap", repeatV2Bootstraps(1), aim);
    await withV2("/new, 1 client", createTokens);
    await withV3(`v3 discovery of ${MEMBERS}, 8 at once`, repeatV3Bootstraps(8, MEMBERS), aim);
    await withV3(`lone v3 discovery of ${MEMBERS}`, repeatV3Bootstraps(1, MEMBERS), aim);
    if (store === "etcd") continue;
    await withV3(`lone v3 discovery of ${LARGE_CLUSTER}`, repeatV3Bootstraps(1, LARGE_CLUSTER));
    await withV3("/metrics", scrapeMetrics);
  }

  const certificate = prepareCertificate(group);
  const secure = [...listServices(group, "SQLite", certificate), createPlainEtcd(group, certificate)];
  await group.compare({ title: "TLS handshake" }, secure, checkHealthOnNewConnections);
  const title = `v3 discovery of ${MEMBERS}, 8 at once, TLS`;
  await group.compare({ title, aim: 1 }, secure, repeatV3Bootstraps(8, MEMBERS));
}

function createPlainEtcd(group: Group, certificate?: LazyCertificate): Contender<Service> {
  return createEtcdPeer("v3", async (kind) => ({
    ...(await startMember(group, kind, certificate)),
    isPlainEtcd: true,
  }));
}

const createTokens = repeatRequests(1, async (connection, { url }) =>
  checkContains((await connection.get(`/new?size=${MEMBERS}`)).body, `${url}/`),
);

function repeatV2Bootstraps(atOnce: number): Measure<Server> {
  return repeat(atOnce, ({ url }) => bootstrap([new URL(url)], 0));
}

/** The creator of the tokens keeps its connection. */
function repeatV3Bootstraps(atOnce: number, size: number): Measure<Service> {
  return async (service, ms) => {
    using stack = new DisposableStack();
    const connectCreator = async (): Promise<() => Promise<string>> => {
      if (service.isPlainEtcd === true) {
        const grpc = stack.use(await GrpcConnection.open(service.url));
        return () => writeToken(grpc, size);
      }
      const http = stack.use(new Http1Connection(new URL(service.url)));
      return () => requestToken(http, size);
    };
    const creators = await Array.fromAsync({ length: atOnce }, connectCreator);
    return await timeClients(service, ms, creators, async (create) =>
      discoverWithV3(service.url, await create(), size),
    );
  };
}
