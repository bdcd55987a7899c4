/** `quorate registry copy` and `quorate registry backup` between SQLite and a real etcd. */

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import {
  type CopiedToken,
  type CopySource,
  type CopyTarget,
  copyRegistry,
} from "#discovery/registry/copy/copy-registry.ts";
import { EtcdLocation, EtcdTarget, openEtcdSource } from "#discovery/registry/copy/etcd-copy.ts";
import { SqliteTarget } from "#discovery/registry/copy/sqlite-copy.ts";
import { EtcdRegistry } from "#discovery/registry/etcd/etcd-registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { etcd35, findProgram, previousNode, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import {
  listMemberNames,
  type Member,
  startMember,
  startSingleMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";
import { getTokenDomain } from "#test/unit/discovery/support/token-label.ts";

const storeUrl = shareAcrossTests(async (lab) =>
  etcd35.type === "found" ? (await startSingleMember(lab, etcd35.value, "store")).clientUrl : "",
);

test("a registry copy carries labels, key names, owner keys, idempotency keys and refusals both ways", async (context) => {
  const [lab] = openLab(context, etcd35);
  const store = await storeUrl(lab);
  const key = "0123456789abcdef";
  await lab.ok("sh", ["-c", `echo team-a ${key} > keys`]);
  const serve = (...flags: string[]) => Quorate.start(lab, { flags: ["--admin-key=keys", ...flags] });
  let service = await serve("--new-key=keys", "--require-owner-key");
  const create = (secret: string) =>
    fetch(`${service.url}/new?size=1&label=blue`, {
      headers: {
        Authorization: `Bearer ${key}`,
        "Idempotency-Key": `${secret}5d1c9e07b3a84f62c07e91ab48d3f625`,
      },
    });
  await service.curl("--fail", "-XDELETE", "-u", `:${key}`, await (await create("d")).text());
  const created = await create("k");
  const { pathname } = new URL(await created.text());
  for (const value of ["a=http://10.0.0.1:2380", "b=nonsense"])
    await service.curl("-XPUT", "-d", `value=${value}`, `${service.url}${pathname}/a`);
  const list = () => service.curl("-u", `:${key}`, `${service.url}/admin/tokens`);
  const before = await list();
  expect(before).toMatch(/blue.*team-a.*rejected b/);
  const inEtcd = ["--store=etcd", `--store-endpoints=${store}`, "--store-prefix=/access/"];
  for (const [from, to, flags] of [
    ["registry", store, inEtcd],
    [store, "back", ["--data-dir=back"]],
  ] as const) {
    await service.program.stop();
    await lab.ok(QUORATE, ["registry", "copy", "--from", from, "--to", to, "--store-prefix=/access/"]);
    service = await serve("--new-key=keys", ...flags);
    expect(await (await create("k")).text()).toContain(pathname);
    expect((await create("d")).status).toBe(410);
    expect(await list()).toBe(before);
    expect(await service.curl(`${service.url}/metrics`)).toContain('quorate_tokens{state="complete"} 1');
    expect(await service.curl("-XDELETE", service.url + pathname)).toContain("needs the owner key");
  }
  await service.curl(
    "--fail",
    "-XDELETE",
    "-u",
    `:${created.headers.get("x-quorate-owner-key")}`,
    service.url + pathname,
  );
});

test("the tokens of the previous release keep their DNS names in both stores", async (context) => {
  const [lab, [[, previous], dig]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, previousNode), findProgram("dig")),
  );
  const store = await storeUrl(lab);
  const query = "size=1&member=a=http://10.0.0.1:2380";
  const create = async () => new URL(await service.newToken(query)).pathname.slice(1);
  const resolves = async (domain: string) => {
    const port = service.dns.replace(/.*:/, "");
    return (
      (await lab.ok(dig, ["+short", "@127.0.0.1", "-p", port, `_etcd-server._tcp.${domain}`, "SRV"])) !== ""
    );
  };
  let service = await Quorate.start(lab, { binary: previous.etcd, dns: `127.0.0.1:${await getFreePort()}` });
  const created = [await create()];
  for (const [from, to, flags] of [
    [undefined, "registry", []],
    ["registry", store, ["--store=etcd", `--store-endpoints=${store}`, "--store-prefix=/names/"]],
    [store, "back", ["--data-dir=back"]],
  ] as const) {
    await service.program.stop();
    if (from !== undefined)
      await lab.ok(QUORATE, ["registry", "copy", "--from", from, "--to", to, "--store-prefix=/names/"]);
    service = await Quorate.start(lab, { flags });
    created.push(await create());
    for (const token of created) {
      const names = [`${token}.discovery.internal`, getTokenDomain(token)];
      expect(await Promise.all(names.map(resolves))).toEqual([false, true]);
      expect(await service.fetchDomain(`/${token}`)).toBe(getTokenDomain(token));
    }
  }
});

test("real members keep waiting while the registry moves to etcd and back, and a backup restores", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, requireBoth(etcd35, findProgram("dig")));
  const store = await storeUrl(lab);
  const port = await getFreePort();
  const inEtcd = ["--store=etcd", `--store-endpoints=${store}`];
  const serve = (...flags: string[]) =>
    Quorate.start(lab, { port, flags: ["--dns-allow-domain=example.test", ...flags] });
  const copy = (from: string, to: string, ...flags: string[]) =>
    lab.ok(QUORATE, ["registry", "copy", "--from", from, "--to", to, ...flags]);
  let service = await serve();
  const lookUp = (...query: string[]) =>
    lab.ok(dig, ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), ...query]);
  const serial = async () => Number((await lookUp("discovery.internal", "SOA")).split(" ")[2]);
  const register = (token: string) =>
    service.curl("--fail", "-XPUT", "-d", "value=x=http://10.0.0.1:2380", `${token}/a?prevExist=false`);

  const url = await service.newToken("size=3&domain=a.example.test");
  const deleted = await service.newToken();
  for (const token of [deleted, await service.createCustomToken("again", 1)])
    await service.curl("--fail", "-XDELETE", `${token}?recursive=true`);
  await service.createCustomToken("again", 2);
  const members: Member[] = [];
  const add = async (name: string) => {
    const member = await startMember(lab, etcd, { name, flags: ["--discovery", url] });
    if (members.push(member) < 3) await member.program.waitForOutput(WAITING);
  };
  const move = async (from: string, to: string, flags: readonly string[]) => {
    const before = await serial();
    await service.program.stop();
    const output = await copy(from, to);
    service = await serve(...flags);
    expect(await serial()).toBeGreaterThan(before);
    expect(await service.curl(deleted)).toContain("deleted");
    await expect(service.newToken("size=1&domain=a.example.test")).rejects.toThrow("409");
    return output;
  };

  await add("a");
  await expect(copy("registry", store)).rejects.toThrow("is still in use");
  expect(await move("registry", store, inEtcd)).toContain("verified: 2 tokens, 1 member, 1 tombstone");
  await add("b");
  // In etcd, the members of these two tokens get the same index.
  const twins = [await service.newToken(), await service.newToken()] as const;
  for (const twin of twins) await register(twin);
  expect(await lab.ok(QUORATE, ["registry", "backup", ...inEtcd, "backup.db"])).toContain(
    "4 tokens, 4 members",
  );
  await move(store, "back", ["--data-dir=back"]);
  await service.curl("--fail", "-XDELETE", `${twins[0]}/a`);
  await add("c");
  await waitUntilReady(members);
  for (const member of members) expect(await listMemberNames(lab, etcd, member)).toEqual(["a", "b", "c"]);
  expect((await lookUp("_etcd-server._tcp.a.example.test", "SRV")).split("\n")).toHaveLength(3);
  const printed = await lab.ok(QUORATE, [
    "adopt",
    `--server=${service.url}`,
    `--endpoints=${members[0]?.clientUrl}`,
  ]);
  const signedUrl = /(?<=no secret: )\S+/.exec(printed)?.[0] ?? "";
  const show = () => Promise.all([service.status(signedUrl), service.curl("--fail", `${signedUrl}?signed`)]);
  const reported = await show();
  expect(await copy("back", "live", "--live")).toContain("5 tokens, 4 members");

  await expect(copy("backup.db", "back")).rejects.toThrow("the target is not empty");
  await expect(copy("backup.db", store)).rejects.toThrow("the target is not empty");
  await lab.ok(etcd.etcdctl, ["--endpoints", store, "del", "--prefix", "/quorate/"]);
  await move("backup.db", store, inEtcd);
  expect((await service.status(url)).members).toHaveLength(2);

  await copy("live", store, "--store-prefix=/reported/");
  await lab.ok(QUORATE, ["registry", "backup", ...inEtcd, "--store-prefix=/reported/", "reported.db"]);
  await copy("reported.db", "reported");
  await service.program.stop();
  service = await serve("--data-dir=reported");
  expect(await show()).toEqual(reported);
});

/**
 * Returns a source with `count` deleted tokens.
 * @param halfway Runs when the target has received some of the tokens.
 */
function createTombstoneSource(count: number, halfway?: () => Promise<unknown>): CopySource {
  async function* tokens(): AsyncGenerator<CopiedToken> {
    for (let n = 0; n < count; n++) {
      if (n === count / 2) await halfway?.();
      yield {
        index: 5,
        state: { kind: "tombstone", token: `token-${n}` as Token, reason: "deleted", at: 1, forgetAt: 2 },
      };
    }
  }
  return {
    location: "test",
    count,
    serial: 7,
    indexFloor: 6,
    tokens,
    readRecord: () => Promise.resolve(undefined),
    isChanging: () => Promise.resolve(false),
    hasOldFormat: () => false,
  };
}

function transfer(source: CopySource, target: CopyTarget, isLive = false) {
  return copyRegistry({
    openSource: () => Promise.resolve(source),
    openTarget: () => Promise.resolve(target),
    isLive,
  });
}

async function openEtcdStore(context: TestContext) {
  const [lab] = openLab(context, etcd35);
  const prefix = `/${context.task.id}/`;
  const keyspace = new EtcdKeyspace(new EtcdClient({ endpoints: [await storeUrl(lab)], probeKey: prefix }));
  lab.onClose(() => keyspace.close());
  const place = new EtcdLocation(keyspace, prefix, "store");
  const fill = async (source: CopySource) => transfer(source, await EtcdTarget.open(place));
  const put = (key: string, value = "") => place.txn({ compare: [], success: [{ type: "put", key, value }] });
  return { lab, keyspace, prefix, place, fill, put };
}

test("an interrupted registry copy is neither served nor copied, and can be repeated", async (context) => {
  const { keyspace, prefix, place, fill } = await openEtcdStore(context);
  await expect(openEtcdSource(place)).rejects.toThrow("there is no registry");
  await expect(fill(createTombstoneSource(400, () => Promise.reject(new Error("killed"))))).rejects.toThrow(
    "killed",
  );
  await expect(openEtcdSource(place)).rejects.toThrow("has not finished");
  await expect(EtcdRegistry.open({ keyspace, prefix })).rejects.toThrow("has not finished");
  const again = await openEtcdStore(context);
  await again.fill(createTombstoneSource(3));
  expect((await again.place.range({ key: `${prefix}forget/`, end: `${prefix}forget0` })).count).toBe(3);
});

test("a registry copy stops when a front end or a second copy writes to its target", async (context) => {
  const { place, fill, put } = await openEtcdStore(context);
  await expect(fill(createTombstoneSource(400, () => put(place.layout.updated)))).rejects.toThrow(
    "wrote to the target",
  );
  await expect(fill(createTombstoneSource(400, () => fill(createTombstoneSource(3))))).rejects.toThrow(
    "wrote to the target",
  );
  expect((await openEtcdSource(place)).count).toBe(3);
});

test("a registry copy's verification finds a changed field", async (context) => {
  const { prefix, place, fill, put } = await openEtcdStore(context);
  const key = `${prefix}tokens/token-0`;
  const damage = async () =>
    put(key, (await place.range({ key })).pairs[0]?.value.replace("deleted", "expired"));
  await expect(fill(createTombstoneSource(400, damage))).rejects.toThrow("differs from its source");
});

test("a registry copy survives the loss of each write's first response", async (context) => {
  const { keyspace, place, fill } = await openEtcdStore(context);
  const send = keyspace.txn.bind(keyspace);
  const sent = new Set();
  keyspace.txn = async (txn, timeoutMs) => {
    const result = await send(txn, timeoutMs);
    if (sent.has(txn)) return result;
    sent.add(txn);
    throw new EtcdError("unknown", RPC_ERRORS.timeout);
  };
  await fill(createTombstoneSource(400));
  expect(await openEtcdSource(place)).toMatchObject({ count: 400, indexFloor: 6 });
});

test("a registry copy rejects a changing source, or with --live copies it as it was", async (context) => {
  const { lab, prefix, place, fill, put } = await openEtcdStore(context);
  await fill(createTombstoneSource(3));
  const source = await openEtcdSource(place);
  const file = join(lab.dir, "registry.db");
  async function* tokens(): AsyncGenerator<CopiedToken> {
    await Promise.all([put(`${prefix}tokens/late`), put(place.layout.updated)]);
    yield* source.tokens();
  }
  await expect(transfer({ ...source, tokens }, await SqliteTarget.open(file, "registry"))).rejects.toThrow(
    "still in use",
  );
  expect(readdirSync(lab.dir)).toEqual([]);
  expect((await transfer(source, await SqliteTarget.open(file, "registry"), true)).inventory.count).toBe(3);
  expect(existsSync(file)).toBe(true);
});
