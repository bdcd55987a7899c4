/**
 * Clusters of real etcd that have booted with `--discovery-srv`, and the registry that they booted from. Their members
 * have stored the service's host names as each other's peer URLs, so they only find each other while those resolve.
 */
import { READY } from "#test/support/lab/etcd.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Answers, Fixture } from "../fixture.ts";
import { SERVICE, type Site } from "../site.ts";
import { askAll, askKeys } from "./ask-keys.ts";
import { ETCD, SQLITE, type Store } from "./stores.ts";
import type { Story } from "./story.ts";

interface DnsCluster {
  readonly name: string;
  readonly domain: string;
  readonly addresses: readonly string[];
}

interface DnsFixture extends Fixture {
  readonly clusters: readonly DnsCluster[];
}

export const dnsClustersInSqlite = createStory(SQLITE);
export const dnsClustersInEtcd = createStory(ETCD);

function createStory(store: Store): Story<DnsFixture> {
  const kind = `dns-clusters-${store.name}`;
  return {
    async record(site, keep) {
      await store.create(site);
      const service = await site.startService(store.flags);
      const clusters = await createTokens(site);
      const members = await startClusters(site, clusters);
      for (const cluster of clusters) await put(site, cluster, "/app/greeting");
      const fixture: DnsFixture = { clusters, answers: await askClusters(site, clusters) };
      await Promise.all(members.map((member) => member.stop("SIGKILL")));
      await service.stop();
      await keep(kind, [await store.save(site), ...clusters.map(({ name }) => name)], fixture);
    },
    open: {
      async [kind](site, { clusters }) {
        await store.restore(site);
        await site.startService(store.flags);
        await startClusters(site, clusters);
        const answers = await askClusters(site, clusters);
        for (const cluster of clusters) await put(site, cluster, "/app/upgraded");
        return answers;
      },
    },
  };
}

/** Creates a token for each way in which the service names hosts. */
async function createTokens(site: Site): Promise<DnsCluster[]> {
  const create = async (name: string, network: number, query: string): Promise<DnsCluster> => {
    const addresses = [1, 2, 3].map((n) => `10.0.${network}.${n}`);
    const members = addresses.map((address, at) => `infra${at}=http://${address}:2380`);
    const isListed = name !== "registered";
    const list = isListed ? members.map((member) => `&member=${member}`).join("") : "";
    const { body: url } = await site.requestOk("POST", `${SERVICE}/new?size=3${query}${list}`);
    if (!isListed)
      for (const [at, value] of members.entries())
        await site.requestOk("PUT", `${url}/a${at}?prevExist=false`, { form: { value } });
    return { name, addresses, domain: (await site.requestOk("GET", `${url}?domain`)).body };
  };
  return [
    await create("listed", 1, ""),
    await create("listed-with-domain", 2, "&domain=red.example.com"),
    await create("registered", 3, ""),
  ];
}

/** Starts all members, with the same flags at every start. Each is only ready once it has reached a leader. */
async function startClusters(site: Site, clusters: readonly DnsCluster[]): Promise<Program[]> {
  const script = 'for address; do ip address add "$address/32" dev lo; done';
  const all = clusters.flatMap(({ addresses }) => addresses);
  await site.lab.ok("sh", ["-ec", script, "sh", ...all], { place: site.place });
  const members = clusters.flatMap(({ name, domain, addresses }) =>
    addresses.map((address, at) =>
      site.start(`${name} infra${at}`, "etcd", [
        `--name=infra${at}`,
        `--data-dir=${name}/infra${at}`,
        `--discovery-srv=${domain}`,
        `--listen-peer-urls=http://${address}:2380`,
        `--initial-advertise-peer-urls=http://${address}:2380`,
        `--listen-client-urls=http://${address}:2379`,
        `--advertise-client-urls=http://${address}:2379`,
      ]),
    ),
  );
  await Promise.all(members.map((member) => member.waitForOutput(READY)));
  return members;
}

/** Writes as a client that knows only the domain. */
async function put(site: Site, { domain }: DnsCluster, key: string): Promise<void> {
  await site.etcdctl(`--discovery-srv=${domain}`, "put", key, domain);
}

async function askClusters(site: Site, clusters: readonly DnsCluster[]): Promise<Answers> {
  const answers: Answers = {};
  for (const { name, addresses } of clusters) {
    answers[`${name}: keys`] = await askAll(addresses, (address) =>
      askKeys(site, `--endpoints=${address}:2379`),
    );
    const members = await site.etcdctl(`--endpoints=${addresses[0]}:2379`, "member", "list");
    answers[`${name}: members`] = members.split("\n");
    // A cluster still has a quorum if one of its names is lost.
    for (const [, host = ""] of members.matchAll(/\/\/(\S+):2380/g))
      answers[`${name}: addresses of ${host}`] = await site.resolve(host, "A");
  }
  return answers;
}
