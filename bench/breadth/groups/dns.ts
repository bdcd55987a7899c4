/** DNS answers and zone transfers, beside a Knot that has loaded the same records. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type DnsLoad, runDnsperf } from "#bench/dnsperf.ts";
import { KeepAliveClient, runInParallel } from "#bench/keep-alive-client.ts";
import { checkAtLeast, checkEqual } from "#bench/load/check.ts";
import { countRecords, decodeRecords, formatRecords, requestTransfer } from "#bench/load/zone-transfer.ts";
import type { Checkout } from "#bench/servers/checkout.ts";
import { DNS_PEERS, startDnsPeer } from "#bench/servers/dns.ts";
import { startQuorate } from "#bench/servers/quorate.ts";
import { MEMBERS } from "#bench/zone.ts";
import { must } from "#lib/assert.ts";
import { createPeer, listOurs } from "../contenders.ts";
import type { Contender, Group, Measure, Row } from "../group.ts";
import { type Charged, timeClients } from "../measures.ts";
import { formatCount } from "../requests.ts";

const CLUSTERS = 3000;
const SMALL_ZONE_CLUSTERS = 10;
const SERVICE = "_etcd-server._tcp.";
/** The number of names that the cached rows ask for. */
const POPULAR_NAMES = 20;
/** More than a server answers in a round, so that a name that must be new is not repeated. */
const NEW_NAMES_PER_MS = 200;
const OUTSTANDING = 20;
/** An SRV record with two compressed names. */
const SRV_BYTES_MIN = 20;

interface NameServer extends Charged {
  readonly port: number;
  readonly origin: string;
  /** The domains of the clusters. */
  readonly domains: readonly string[];
  /** The same, without those that have been asked for. */
  readonly unasked: string[];
  readonly file: string;
  readonly records: number;
  /** Changes the zone, so that no earlier transfer can be sent again. */
  readonly change?: () => Promise<unknown>;
}

export async function compareDns(group: Group): Promise<void> {
  const clusters = Math.max(group.scale(CLUSTERS), POPULAR_NAMES);
  const servers = listNameServers(group, clusters);
  const ask = (
    row: Row,
    listQueries: (server: NameServer, ms: number) => string[],
    load: Partial<DnsLoad> & { isOnce?: boolean } = {},
  ) =>
    group.compare(row, servers, async (server, ms) => {
      const queryFile = join(group.run.folder, "breadth-queries");
      writeFileSync(queryFile, `${listQueries(server, ms).join("\n")}\n`);
      const whole = {
        port: server.port,
        queryFile,
        outstanding: OUTSTANDING,
        recordBytesMin: load.code === "NXDOMAIN" ? 0 : MEMBERS * SRV_BYTES_MIN,
        ...(load.isOnce !== true && { seconds: ms / 1000 }),
        ...load,
      };
      const measured = await runDnsperf(group.run.processes, whole, server.pids);
      return { ...measured, value: 1000 / measured.value };
    });
  const listNew = (create: (server: NameServer, at: number) => string) => (server: NameServer, ms: number) =>
    Array.from({ length: ms * NEW_NAMES_PER_MS }, (_, at) => create(server, at));
  const pickPopular = ({ domains }: NameServer, at: number): string => domains[at % POPULAR_NAMES] ?? "";
  const listPopular = ({ domains }: NameServer): string[] => domains.slice(0, POPULAR_NAMES).map(toSrvQuery);

  // This row comes first, because the others fill the caches. The warm-up and each round get their own names.
  const share = Math.max(1, Math.floor(clusters / (group.run.rounds + 1)));
  const listUnasked = ({ unasked }: NameServer): string[] => unasked.splice(0, share).map(toSrvQuery);
  await ask({ title: "uncached SRV", aim: 5 }, listUnasked, { isOnce: true });
  await ask({ title: "cached SRV" }, listPopular);
  await ask({ title: "cached SRV, TCP" }, listPopular, { transport: "tcp" });
  const mixedCase = listNew((server, at) => toSrvQuery(mixCase(pickPopular(server, at))));
  await ask({ title: "cached SRV, mixed case" }, mixedCase);
  const unknownTokens = listNew((server) => toSrvQuery(replaceHash(pickPopular(server, 0))));
  await ask({ title: "NXDOMAIN, unknown token", aim: 2 }, unknownTokens, { code: "NXDOMAIN" });
  const unknownHosts = listNew((server, at) => `x${createHex(8)}.${pickPopular(server, at)} A`);
  await ask({ title: "NXDOMAIN, in a token", aim: 2 }, unknownHosts, { code: "NXDOMAIN" });

  await group.compare(
    { title: `zone transfer of ${formatCount(clusters)} clusters`, aim: 8 },
    servers,
    transfer,
  );
  const small = listNameServers(group, SMALL_ZONE_CLUSTERS);
  await group.compare({ title: `zone transfer of ${SMALL_ZONE_CLUSTERS} clusters` }, small, transfer);
}

const toSrvQuery = (domain: string): string => `${SERVICE}${domain} SRV`;
const createHex = (digits: number): string => randomBytes(digits).toString("hex").slice(0, digits);
const replaceHash = (domain: string): string =>
  domain.replace(/(?<=^dns)\w+/, ({ length }) => createHex(length));

/** Resolvers do this to make forged answers harder. */
function mixCase(name: string): string {
  return name.replaceAll(/[a-z]/g, (letter) => (Math.random() < 0.5 ? letter.toUpperCase() : letter));
}

/** Times a single transfer. */
const transfer: Measure<NameServer> = async (server) => {
  await server.change?.();
  return timeClients(server, 0, [server], async ({ port, origin, records }) =>
    checkAtLeast("records of a transfer", countRecords(await requestTransfer(port, origin)), records),
  );
};

function listNameServers(group: Group, clusters: number): Contender<NameServer>[] {
  const ours = listOurs(group, (checkout) => startFilled(group, checkout, clusters));
  const knot = createPeer(`Knot ${DNS_PEERS.knot.version()}`, async (): Promise<NameServer> => {
    const { origin, domains, file, records } = await must(ours[0], () => "no checkout").start();
    const zone = { origin, file, services: [{ name: `${SERVICE}${domains[0]}`, targets: [] }] };
    const { port, pid } = await startDnsPeer(group.run, DNS_PEERS.knot, zone, group.createName());
    return { port, pids: [pid], origin, domains, unasked: [...domains], file, records };
  });
  return [...ours, knot];
}

/** Registers the clusters, reads the zone, and restarts the service to empty its caches. */
async function startFilled(group: Group, checkout: Checkout, clusters: number): Promise<NameServer> {
  const name = group.createName();
  const start = () =>
    startQuorate(group.run, name, undefined, checkout, { "--dns-allow-transfer": "127.0.0.1" });
  const first = await start();
  await runInParallel(clusters, async (client, at) => {
    const url = await client.createToken(first.url);
    for (let member = 0; member < MEMBERS; member++)
      await client.registerAt(url, member, `http://10.${at >> 8}.${at & 255}.${10 + member}:2380`);
  });
  const records = decodeRecords(await requestTransfer(first.dnsPort, first.zone));
  const services = new Set(records.map((record) => record.name).filter((each) => each.startsWith(SERVICE)));
  const domains = [...services].map((service) => service.slice(SERVICE.length));
  checkEqual("clusters in the zone", domains.length, clusters);
  await first.stop();

  const { url, dnsPort: port, zone: origin, pids } = await start();
  const change = async (): Promise<string> => {
    using client = new KeepAliveClient();
    return await client.createToken(url);
  };
  const file = formatRecords(records);
  return { port, pids, origin, domains, unasked: [...domains], file, records: records.length, change };
}
