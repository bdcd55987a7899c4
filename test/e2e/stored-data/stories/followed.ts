/**
 * What a registry knows about clusters besides their founders. The members are gone when it is opened, so the answers can
 * only come from the stored data.
 */
import { READY } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Answers, Fixture } from "../fixture.ts";
import { ADMIN_KEY, QUICK_ELECTION, SERVICE, type Site, withKey } from "../site.ts";
import { ETCD, SQLITE, type Store } from "./stores.ts";
import type { Story } from "./story.ts";

interface FollowedFixture extends Fixture {
  readonly urls: Readonly<Record<"grown" | "listed" | "unfollowed" | "unseen" | "deleted", string>>;
}

interface Status {
  readonly cluster_id?: string;
  readonly observed?: { members: { name: string; peer_urls: string[]; client_urls: string[] }[] };
}

/** No convention leads from these peer ports to the client ports. */
const getPeerUrl = (n: number): string => `http://127.0.0.${n}:7001`;
const getClientUrl = (n: number): string => `http://127.0.0.${n}:4001`;

export const followedInSqlite = createStory(SQLITE);
export const followedInEtcd = createStory(ETCD);

function createStory(store: Store): Story<FollowedFixture> {
  const kind = `followed-${store.name}`;
  return {
    async record(site, keep) {
      await store.create(site);
      const service = await site.startService(store.flags);
      const { urls, members } = await createClusters(site);
      await service.stop();
      await Promise.all(members.map((member) => member.stop("SIGKILL")));
      const fixture: FollowedFixture = { urls, answers: {} };
      await keep(kind, [await store.save(site)], fixture);
      await site.startService(store.flags);
      Object.assign(fixture.answers, await askTokens(site, fixture));
    },
    open: {
      async [kind](site, fixture) {
        await store.restore(site);
        await site.startService(store.flags);
        return askTokens(site, fixture);
      },
    },
  };
}

async function createClusters(site: Site): Promise<Pick<FollowedFixture, "urls"> & { members: Program[] }> {
  const create = async (query: string): Promise<string> =>
    (await site.requestOk("POST", `${SERVICE}/new?size=1${query}`)).body;
  const members: Program[] = [];
  const start = async (n: number, ...flags: string[]): Promise<void> => {
    const member = site.start(`m${n}`, "etcd", [
      `--name=m${n}`,
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${getPeerUrl(n)}`),
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${getClientUrl(n)}`),
      ...QUICK_ELECTION,
      ...flags,
    ]);
    members.push(member);
    await member.waitForOutput(READY);
  };
  const urls = {
    grown: await create(""),
    listed: await create(`&member=m4=${getPeerUrl(4)}`),
    unfollowed: await create("&follow=false&client-port=5001"),
    unseen: await create(""),
    deleted: await create(""),
  };

  await start(2, `--discovery=${urls.grown}`);
  await site.etcdctl(`--endpoints=${getClientUrl(2)}`, "member", "add", "m3", `--peer-urls=${getPeerUrl(3)}`);
  await start(
    3,
    `--initial-cluster=m2=${getPeerUrl(2)},m3=${getPeerUrl(3)}`,
    "--initial-cluster-state=existing",
  );
  await start(4, `--initial-cluster=m4=${getPeerUrl(4)}`);
  await start(5, `--discovery=${urls.unfollowed}`);
  await site.requestOk("PUT", `${urls.unseen}/a1`, { form: { value: `m6=${getPeerUrl(6)}` } });
  await start(7, `--discovery=${urls.deleted}`);
  for (const [url, count] of Object.entries({ [urls.grown]: 2, [urls.listed]: 1, [urls.deleted]: 1 }))
    await eventually(
      `${url} has ${count} client records`,
      async () => observe(await resolveClients(site, url)).length === count || undefined,
    );
  await site.requestOk("DELETE", urls.deleted, withKey(ADMIN_KEY));
  return { urls, members };
}

async function resolveClients(site: Site, url: string): Promise<string[]> {
  const { body: domain } = await site.requestOk("GET", `${url}?domain`);
  return site.resolve(`_etcd-client._tcp.${domain}`, "SRV");
}

async function askTokens(site: Site, { urls }: FollowedFixture): Promise<Answers> {
  await site.runQuorate([
    "token",
    "restore",
    urls.deleted,
    `--server=${SERVICE}`,
    "--access-key-file=admin.keys",
  ]);
  const answers: Answers = {};
  for (const [name, url] of Object.entries(urls)) {
    const targets = await resolveClients(site, url);
    answers[`${name}: client records`] = targets;
    for (const host of targets.map((target) => target.replace(/:\d+$/, "")))
      answers[`${name}: addresses of ${host}`] = await site.resolve(host, "A");
    const { cluster_id, observed } = JSON.parse(
      (await site.requestOk("GET", `${url}?status`)).body,
    ) as Status;
    answers[`${name}: cluster ID`] = cluster_id ?? "none";
    answers[`${name}: last seen members`] =
      observed?.members.map((each) => `${each.name} ${each.peer_urls.join()} ${each.client_urls.join()}`) ??
      "none";
  }
  return answers;
}
