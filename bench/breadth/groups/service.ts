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
import type { Contender, Group, Measure, Row } from "../group.ts";
import { repeat, repeatRequests, type Server, timeClients } from "../measures.ts";
import { checkHealthOnNewConnections, scrapeMetrics } from "../requests.ts";

const LARGE_CLUSTER = 9;
const BUSY_V3 = `v3 discovery of ${MEMBERS}, 8 at once`;

type Service = Server & { readonly isPlainEtcd?: boolean };

export async function compareService(group: Group): Promise<void> {
  const rival = createRivalService(group);
  const etcd = createPlainEtcd(group);
  for (const store of ["SQLite", "etcd"] as const) {
    const ours = listServices(group, store);
    const aim = store === "SQLite" ? 1 : undefined;
    const withV2 = (row: Row, measure: Measure<Server>) =>
      group.compare({ ...row, title: `${row.title}, ${store} store` }, [...ours, rival], measure);
    const withV3 = (row: Row, measure: Measure<Service>) =>
      group.compare({ ...row, title: `${row.title}, ${store} store` }, [...ours, etcd], measure);
    // The load of each protocol's first row also warms up the code for its other rows, which send few requests.
    await withV2({ title: "v2 bootstraps, 32 at once", needsLongWarmUp: true }, repeatV2Bootstraps(32));
    await withV2({ title: "lone v2 bootstrap", aim }, repeatV2Bootstraps(1));
    await withV2({ title: "/new, 1 client" }, createTokens);
    await withV3({ title: BUSY_V3, aim, needsLongWarmUp: true }, repeatV3Bootstraps(8, MEMBERS));
    await withV3({ title: `lone v3 discovery of ${MEMBERS}`, aim }, repeatV3Bootstraps(1, MEMBERS));
    if (store === "etcd") continue;
    await withV3({ title: `lone v3 discovery of ${LARGE_CLUSTER}` }, repeatV3Bootstraps(1, LARGE_CLUSTER));
    await withV3({ title: "/metrics" }, scrapeMetrics);
  }

  const certificate = prepareCertificate(group);
  const secure = [...listServices(group, "SQLite", certificate), createPlainEtcd(group, certificate)];
  await group.compare({ title: "TLS handshake" }, secure, checkHealthOnNewConnections);
  const row = { title: `${BUSY_V3}, TLS`, aim: 1, needsLongWarmUp: true };
  await group.compare(row, secure, repeatV3Bootstraps(8, MEMBERS));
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
