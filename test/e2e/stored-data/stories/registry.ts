/** A registry with every kind of token, in each store, and the backups of a registry. */
import { randomBytes } from "node:crypto";
import type { Answers, Fixture } from "../fixture.ts";
import { ADMIN_KEY, SERVICE, type Site, withKey } from "../site.ts";
import { startSignedMember } from "./agent.ts";
import { askRegistry, type StoredToken } from "./ask-registry.ts";
import { ETCD, SQLITE, type Store } from "./stores.ts";
import type { Keep, Story } from "./story.ts";

interface RegistryFixture extends Fixture {
  readonly tokens: readonly StoredToken[];
  /** The secret of an encrypted backup. */
  readonly secret?: string;
}

export const registryInSqlite: Story<RegistryFixture> = {
  async record(site, keep) {
    const secret = randomBytes(32).toString("hex");
    await recordRegistry(site, keep, SQLITE, async (fixture) => {
      const backUp = ["registry", "backup", ...SQLITE.flags];
      await site.runQuorate([...backUp, "backup.db"]);
      await keep("registry-backup", ["backup.db"], fixture);
      await site.runQuorate([...backUp, "--to=backups"], { QUORATE_SECRET: secret });
      const encrypted: RegistryFixture = { secret, ...fixture };
      await keep("registry-backup-encrypted", ["backups"], encrypted);
    });
  },
  open: {
    "registry-sqlite": (site, fixture) => openRegistry(site, SQLITE, fixture),
    "registry-backup": openBackup,
    "registry-backup-encrypted": async (site, fixture) => {
      const env = { QUORATE_SECRET: fixture.secret ?? "" };
      await site.runQuorate(["registry", "backup", "--backup-from=backups", "backup.db"], env);
      return openBackup(site, fixture);
    },
  },
};

export const registryInEtcd: Story<RegistryFixture> = {
  record: (site, keep) => recordRegistry(site, keep, ETCD),
  open: { "registry-etcd": (site, fixture) => openRegistry(site, ETCD, fixture) },
};

async function openRegistry(site: Site, store: Store, { tokens }: RegistryFixture): Promise<Answers> {
  await store.restore(site);
  await site.startService(store.flags);
  return askRegistry(site, tokens);
}

/** Nothing was registered after the backup, so this is a move, and the waiting tokens must go on as they would have. */
async function openBackup(site: Site, fixture: RegistryFixture): Promise<Answers> {
  await site.runQuorate(["registry", "copy", "--from=backup.db", "--to=registry", "--reopen"]);
  return openRegistry(site, SQLITE, fixture);
}

/** @param keepBackups Is called while the service runs. */
async function recordRegistry(
  site: Site,
  keep: Keep,
  store: Store,
  keepBackups?: (fixture: RegistryFixture) => Promise<void>,
): Promise<void> {
  await store.create(site);
  const service = await site.startService(store.flags);
  const fixture: RegistryFixture = { tokens: await createTokens(site), answers: {} };
  await keepBackups?.(fixture);
  await service.stop();
  await keep(`registry-${store.name}`, [await store.save(site)], fixture);
  // The answers come from a new process, so that they depend on nothing but the stored data.
  await site.startService(store.flags);
  Object.assign(fixture.answers, await askRegistry(site, fixture.tokens));
}

async function createTokens(site: Site): Promise<StoredToken[]> {
  const tokens: StoredToken[] = [];
  const add = async (name: string, url: string, more: Partial<StoredToken> = {}): Promise<string> => {
    const origins = [(await site.requestOk("GET", `${url}?domain`)).body];
    tokens.push({ name, path: new URL(url).pathname, origins, ...more });
    return url;
  };
  const create = async (name: string, query: string): Promise<string> => {
    const idempotencyKey = randomBytes(16).toString("hex");
    const options = { headers: { "idempotency-key": idempotencyKey } };
    const { body, headers } = await site.requestOk("POST", `${SERVICE}/new?${query}`, options);
    const ownerKey = String(headers["x-quorate-owner-key"]);
    return add(name, body, { query, ownerKey, ...(name !== "deleted" && { idempotencyKey }) });
  };
  const register = (url: string, id: string, value: string): Promise<unknown> =>
    site.requestOk("PUT", `${url}/${id}?prevExist=false`, { form: { value } });

  const waiting = await create("waiting", "size=3");
  await register(waiting, "a1", "infra1=http://10.0.1.1:2380");
  await register(waiting, "a2", "wrong=http://10.0.1.2:2380");
  await site.requestOk("DELETE", `${waiting}/a2`, withKey(ADMIN_KEY));
  // The service rejects the second use of a name, and stores that it did.
  await site.request("PUT", `${waiting}/a3`, { form: { value: "infra1=http://10.0.1.3:2380" } });

  const complete = await create("complete", "size=3&label=payments&client-port=12379");
  for (const [n, host] of ["10.0.1.1", "[2001:db8::2]", "etcd3.lan.test", "10.0.1.4", "10.0.1.5"].entries())
    await register(complete, `b${n}`, `${n < 3 ? "infra" : "proxy"}${n}=https://${host}:2380`);

  const key = `/_etcd/registry${new URL(await create("v3", "size=1")).pathname}/members/c1`;
  await site.etcdctl(`--endpoints=${SERVICE}`, "put", key, "infra1=http://10.0.1.1:2380");

  const custom = `${SERVICE}/v2/keys/discovery/blue`;
  await site.requestOk("PUT", `${custom}/_config/size`, { form: { value: "2" } });
  await add("custom", custom);
  const domain = await create("domain", "size=2&domain=green.example.com");
  for (const n of [1, 2]) {
    await register(custom, `d${n}`, `infra${n}=http://10.0.1.${n}:2380`);
    await register(domain, `e${n}`, `infra${n}=http://10.0.1.${n}:2380`);
  }

  const members = [1, 2, 3].map((n) => `&member=infra${n}=http://10.0.2.${n}:2380`).join("");
  await create("listed", `size=3${members}`);
  await create("listed with domain", `size=3&domain=red.example.com&srv-name=blue${members}`);

  // The tombstone of a complete token keeps its contents.
  const deleted = await create("deleted", "size=1");
  await register(deleted, "f1", "infra1=http://10.0.1.1:2380");
  await site.requestOk("DELETE", deleted, withKey(ADMIN_KEY));

  const signed = await startSignedMember(site, []);
  await signed.agent.stop();
  await add("signed", signed.tokenUrl);
  return tokens;
}
