/** Lets the previous release fill an empty registry with every kind of token. */
import { expect } from "vitest";
import { startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Quorate, QuorateOptions } from "#test/support/lab/quorate.ts";
import { AS_ADMIN, PUBLIC_URL, type Site } from "./site.ts";
import type { Store } from "./stores.ts";

export const ADDRESSES = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
const MEMBERS = ADDRESSES.map((address, at) => `member=infra${at}=http://${address}:2380`).join("&");
const SETTINGS = "client-port=4001&srv-name=Blue";
const SHORT_TTL_MS = 1000;

/** The arguments of curl for the requests that have an idempotency key. */
export const REPEATABLE = {
  defaults: withKey("defaults", ""),
  open: withKey("open", `label=keyed-open&size=5&domain=Open.Example.COM.&${SETTINGS}`),
  dns: withKey("dns", `label=keyed-dns&domain=DNS.Example.com&${SETTINGS}&${MEMBERS}`),
  deleted: withKey("deleted", "label=keyed-deleted"),
  owned: [AS_ADMIN, ...withKey("owned", `label=owned&${MEMBERS}`)],
  conflicting: withKey("defaults", "size=7"),
};

function withKey(name: string, query: string): readonly string[] {
  return ["-H", `Idempotency-Key: ${name}-5d1c9e07b3a84f62c07e91ab48d3f625`, `/new?${query}`];
}

/** Returns the previous release, which is still running. */
export async function fillRegistry(site: Site, store: Store, options: QuorateOptions = {}): Promise<Quorate> {
  site.clock.set(Date.now());
  const strict = await site.serve("previous", store, {
    flags: ["--require-owner-key", `--new-key=${site.keyFile}`, `--token-ttl=${SHORT_TTL_MS}ms`],
  });
  const early = new Writer(site, strict);
  await early.create(...REPEATABLE.owned);
  await early.send("-XPUT", AS_ADMIN, "-dvalue=2", "/v2/keys/custom/expired/_config/size");
  site.clock.advance(2 * SHORT_TTL_MS);
  await strict.program.waitForOutput(/deleted expired tokens/);
  await strict.program.stop();

  const service = await site.serve("previous", store, options);
  const writer = new Writer(site, service);
  await addOpenTokens(writer, service);
  await addCustomTokens(writer);
  await addDnsTokens(writer);
  await addSignedTokens(site, service);
  for (const request of [REPEATABLE.defaults, REPEATABLE.open, REPEATABLE.dns])
    await writer.create(...request);
  await writer.send("-XDELETE", await writer.create(...REPEATABLE.deleted));
  return service;
}

async function addOpenTokens(writer: Writer, service: Quorate): Promise<void> {
  const create = async (query: string, registrations: number): Promise<string> => {
    const path = await writer.create(`/new?${query}`);
    for (let n = 0; n < registrations; n++) await writer.register(path, n);
    return path;
  };
  await create("label=proxies&size=1", 3);
  await create(`label=domain&size=2&domain=own.example.com&${SETTINGS}`, 2);

  const waiting = await create("label=waiting&size=3", 2);
  await writer.send("-XPATCH", AS_ADMIN, `/admin/tokens${waiting}?extend=24h`);

  // A founder confirms its registration by watching its own key. The other founder stays unconfirmed.
  const complete = await create("label=complete&size=2", 2);
  await writer.send(`${complete}/a0?wait=true&waitIndex=1`);

  const removed = await create("label=removed&size=3", 2);
  await writer.send("-XDELETE", `${removed}/a0`);

  const refusals = await create("label=refusals&size=3", 1);
  for (const value of ["bad=nonsense", "m0=http://10.0.9.9:2380"])
    expect(await service.curl("-XPUT", `-dvalue=${value}`, `${refusals}/b0`)).toContain("errorCode");

  const v3 = await create("label=v3&size=2", 0);
  await writer.putV3(`${v3}/members/c0`, "m0=http://10.0.2.10:2380");
}

/** None completes, because only this version then takes its expiry away. clusters.test.ts has a complete one. */
async function addCustomTokens(writer: Writer): Promise<void> {
  for (const name of ["live", "deleted", "again"]) {
    await writer.send("-XPUT", "-dvalue=4", `/v2/keys/custom/${name}/_config/size`);
    await writer.register(`/v2/keys/custom/${name}`, 0);
  }
  for (const name of ["deleted", "again"])
    await writer.send("-XDELETE", `/v2/keys/custom/${name}?recursive=true`);
  await writer.send("-XPUT", "-dvalue=3", "/v2/keys/custom/again/_config/size");
  await writer.putV3("/custom-v3/_config/size", "3");
  await writer.putV3("/custom-v3/members/c0", "m0=http://10.0.2.10:2380");
}

async function addDnsTokens(writer: Writer): Promise<void> {
  await writer.create(`/new?label=dns&${MEMBERS}`);
  // The last name looks like a member ID.
  await writer.create(
    "/new?label=dns-names&member=Upper=https://%5Bfd00::1%5D:2380&member=named=https://etcd.example.net:2380&member=abc123=https://10.0.1.12:7001",
  );

  const edited = await writer.create(`/new?label=dns-edited&${MEMBERS}`);
  await writer.send("-XPUT", "-durl=http://10.0.3.10:2380", `${edited}/members/infra0`);
  await writer.send("-XPUT", "-durl=http://10.0.3.13:2380", `${edited}/members/Infra3`);
  await writer.send("-XDELETE", `${edited}/members/infra1`);

  const replaced = await writer.create(`/new?label=dns-replaced&${MEMBERS}`);
  const list = `-d${MEMBERS}&member=infra3=http://10.0.3.13:2380&client-scheme=https`;
  await writer.send("-XPUT", list, `${replaced}/members`);

  const restored = await writer.create(`/new?${MEMBERS}`);
  await writer.send("-XDELETE", restored);
  await writer.send("-XPUT", AS_ADMIN, `-dlabel=dns-restored&${MEMBERS}`, `/admin/tokens${restored}`);
}

async function addSignedTokens(site: Site, service: Quorate): Promise<void> {
  const server = `--server=${service.url}`;
  const printed = await site.quorate("previous", "new", "--signed", server, "--label=signed");
  await registerFounder(site, service, /^quorate\+http:\S+$/m.exec(printed)?.[0] ?? "");
  const settings = [
    "--label=reported",
    "--domain=signed.example.com",
    "--srv-name=blue",
    "--client-port=4001",
  ];
  await site.quorate("previous", "adopt", server, `--endpoints=${site.etcdUrl}`, ...settings);
}

/** Runs an agent until it has registered. Its cluster stays incomplete. */
async function registerFounder(site: Site, service: Quorate, joinUrl: string): Promise<void> {
  const { lab, etcd, binaries, clock, place } = site;
  const agent = { ...etcd, etcd: binaries.previous, command: ["join", "--", etcd.etcd], hasAgent: true };
  const reachableUrl = joinUrl.replace(new URL(PUBLIC_URL).host, new URL(service.url).host);
  const env = { ...clock.env, QUORATE_JOIN_URL: reachableUrl };
  const { program } = await startMember(lab, agent, { name: "founder", flags: [], env, place });
  await eventually("the founder has registered", async () => (await service.status(reachableUrl)).members[0]);
  await program.stop("SIGKILL");
}

/** Sends requests that must succeed. Each gets its own time, so that a conversion cannot mix up two times unnoticed. */
class Writer {
  readonly #site: Site;
  readonly #service: Quorate;

  constructor(site: Site, service: Quorate) {
    this.#site = site;
    this.#service = service;
  }

  send(...args: readonly string[]): Promise<string> {
    this.#site.clock.advance(10);
    return this.#service.curl("--fail-with-body", ...args);
  }

  /** Returns the new token's path. */
  async create(...args: readonly string[]): Promise<string> {
    return (await this.send(...args)).replace(PUBLIC_URL, "");
  }

  async register(path: string, n: number): Promise<void> {
    const value = `m${n}=http://10.0.2.1${n}:2380,m${n}=http://10.0.4.1${n}:2380`;
    await this.send("-XPUT", `-dvalue=${value}`, `${path}/a${n}?prevExist=false`);
  }

  async putV3(key: string, value: string): Promise<void> {
    this.#site.clock.advance(10);
    await this.#site.etcdctl(this.#service.url, "put", `/_etcd/registry${key}`, value);
  }
}
