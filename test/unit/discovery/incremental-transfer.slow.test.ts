/** IXFR over a real registry: a secondary ends up with exactly what a full transfer would give. It runs with both stores. */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type CopyTarget, copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import { EtcdLocation, EtcdTarget } from "#discovery/registry/copy/etcd-copy.ts";
import { openSqliteSource, SqliteTarget } from "#discovery/registry/copy/sqlite-copy.ts";
import { SERIAL_CYCLE } from "#discovery/registry/journal.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { editMemberList, requireEditable } from "#discovery/rules/dns/dns-token.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import type { CreateRequest } from "#discovery/rules/requests.ts";
import type { TokenSettings } from "#discovery/rules/settings.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "#test/support/seed.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { openSingleMemberKeyspace } from "#test/support/single-member-keyspace.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { ENDPOINT, openTestRegistry, STORE } from "#test/support/test-store.ts";
import { ALLOWED_DOMAINS, createPrimary, StrictSecondary, ZONES } from "./dns/support/strict-secondary.ts";
import {
  buildLongValue,
  getNodeId,
  getNodeUrl,
  HOUR_MS,
  listMembers,
  request,
  rules,
} from "./support/make.ts";
import {
  descriptor,
  member,
  registration,
  report,
  reportWithHealth,
  withUnreachable,
} from "./support/signed-messages.ts";

interface Settings {
  readonly clientPort?: number;
  readonly hasSecondaries?: boolean;
  readonly clock?: { now: number };
}

async function start(folder = createTemporaryFolder(), settings: Settings = {}) {
  const { clientPort = 2379, hasSecondaries = true, clock } = settings;
  const registry = await openTestRegistry(
    folder,
    {},
    silentLogger,
    hasSecondaries ? `port-${clientPort}` : undefined,
  );
  const discovery = await createDiscovery({
    registry,
    ...(clock && { now: () => clock.now, monotonicNow: () => clock.now }),
    allowedDomains: ALLOWED_DOMAINS,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 0,
  });
  onTestFinished(() => discovery.close());
  const primary = createPrimary(discovery, clientPort);
  /** Waits until this front end has heard of every change, as a secondary waits for its NOTIFY. */
  const catchUp = async (): Promise<void> => {
    const { index } = await discovery.tokens.readVersion(assert.ifError);
    await vi.waitUntil(() => discovery.tokens.index >= index, { interval: 2, timeout: 45_000 });
  };
  /** Refreshes a secondary, checks the result, and returns the type of the transfer. */
  const serve = async (secondary: StrictSecondary): Promise<string> => {
    await catchUp();
    const type = await secondary.refresh(primary);
    await secondary.checkAgainst(primary);
    return type;
  };
  return { folder, registry, discovery, primary, catchUp, serve };
}

function openCopyTarget(folder: string): Promise<CopyTarget> {
  if (STORE === "sqlite") return SqliteTarget.open(join(folder, "registry.db"), "registry");
  const keyspace = openSingleMemberKeyspace(ENDPOINT);
  onTestFinished(() => keyspace.close());
  return EtcdTarget.open(new EtcdLocation(keyspace, `${folder}/`, ENDPOINT));
}

/** Creates a token for three members, and registers the first of them. */
async function createToken(discovery: Discovery): Promise<Token> {
  const { token } = await discovery.create({ size: 3 });
  await discovery.register(request(1, { token }));
  return token;
}

async function createTokens(discovery: Discovery, count: number): Promise<Token[]> {
  const tokens: Token[] = [];
  while (tokens.length < count) {
    const length = Math.min(100, count - tokens.length);
    tokens.push(...(await Promise.all(Array.from({ length }, () => createToken(discovery)))));
  }
  return tokens;
}

async function send(discovery: Discovery, key: TokenKey, message: Unsigned) {
  const from = "10.0.0.1";
  const signed = verifyMessage(key.token, await signFor(discovery, key, message));
  return discovery.accept(key.token as Token, { ...signed, from, creator: () => ({ from }) });
}

/** Makes random requests of every kind. There are few names, so that tokens and domains meet and come back. */
class RandomClients {
  readonly clock = { now: Date.now() };
  /** The kinds of edit that have succeeded. */
  readonly edits = new Set<string>();
  readonly #random: Random;
  readonly #tokens = ["discovery/a", "discovery/b", "no/label"] as Token[];
  readonly #keys = [new TokenKey(), new TokenKey()];
  #dnsToken: Token | undefined;
  #sequence = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  async sendRequest(discovery: Discovery): Promise<void> {
    const random = this.#random;
    const token = random.pick([...this.#tokens.slice(0, 3), ...this.#tokens.slice(3).slice(-5)]);
    const key = random.pick(this.#keys);
    const n = random.pick([1, 2, 3]);
    const domain = random.pick(["a.example.com", "b.example.com", "m1.a.example.com", "example.org"]);
    const now = ++this.clock.now;
    const create = async (more: Partial<CreateRequest>): Promise<unknown> =>
      this.#tokens.push((await discovery.create({ size: n, ...more })).token);
    const v3Id = computeDiscoveryMemberId([getNodeUrl(n)], token);
    const requests: (() => Promise<unknown>)[] = [
      () =>
        create({ settings: { srvName: random.pick(["", "blue"]), clientPort: n === 1 ? 4001 : undefined } }),
      () => create({ settings: { domain } }),
      () => create({ settings: { clientScheme: "https" } }),
      () => this.#replaceList(discovery, n),
      () => create({ size: 1, members: listMembers(1) }),
      () => this.#editDnsToken(discovery, domain, `10.0.0.${n}`),
      () => this.#editDnsToken(discovery, domain, n === 1 ? "host.test" : `[fd00::${n}]`),
      () => this.#editDnsToken(discovery, domain, undefined),
      () => discovery.createCustom(random.pick(this.#tokens.slice(0, 3)), { size: n }),
      () => discovery.register(request(n, { token })),
      () => discovery.register(request(n, { token, value: `M${n}=https://under_score${n}:2380` })),
      () => discovery.register(request(n, { token, protocol: "v3", id: v3Id, discoveryUrls: [] })),
      () => discovery.deleteMember(token, getNodeId(n)),
      () => discovery.deleteToken(token),
      async () => discovery.deleteToken((await discovery.tokens.findByDomain(domain))?.token ?? token),
      () => discovery.extend(token, HOUR_MS),
      () => send(discovery, key, descriptor(now, { size: 2, ...(n === 1 && { domain }) })),
      () => send(discovery, key, registration(now, n)),
      () => send(discovery, key, reportWithHealth(now, ++this.#sequence, withUnreachable(n))),
      () => send(discovery, key, report(now, ++this.#sequence, { members: [member(1), member(n + 1)] })),
      () => discovery.deleteToken(key.token as Token),
      () => Promise.resolve((this.clock.now += HOUR_MS / 3)),
      () => discovery.collectExpired(),
    ];
    try {
      await random.pick(requests)();
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
    }
  }

  /** Replaces the members of the current DNS token, and changes the settings that its records depend on. */
  async #replaceList(discovery: Discovery, first: number): Promise<void> {
    if (this.#dnsToken === undefined) return;
    const settings = this.#random.pick<TokenSettings>([
      { clientScheme: "https" },
      { clientScheme: undefined, srvName: "blue" },
      { srvName: undefined },
    ]);
    await discovery.edits.replaceMembers(this.#dnsToken, {
      size: 2,
      members: listMembers(first, first + 1),
      settings,
    });
  }

  /**
   * Edits the current DNS token, and first creates one if it is gone.
   * @param host The member's new host. Undefined removes the member.
   */
  async #editDnsToken(discovery: Discovery, domain: string, host: string | undefined): Promise<void> {
    const random = this.#random;
    const edit = {
      name: random.pick(["m1", "m2", "M3"]),
      peerUrl: host && `http://${host}:${random.pick([2380, 7001])}`,
    };
    const wanted = {
      size: 2,
      members: listMembers(1, 2),
      ...(random.chance(500) && { settings: { domain } }),
    };
    if (this.#dnsToken === undefined || (await discovery.tokens.find(this.#dnsToken)).type !== "live") {
      this.#dnsToken = (await discovery.create(wanted)).token;
      this.#tokens.push(this.#dnsToken);
    }
    this.edits.add((await discovery.edits.editMember(this.#dnsToken, edit)).change);
  }
}

test.for([0, 1])("after random changes, the old zone plus an IXFR equals an AXFR (%i)", async (run) => {
  const random = new Random(SEED + run);
  const clients = new RandomClients(random);
  const { clock } = clients;
  const folder = createTemporaryFolder();
  const frontEnds = [await start(folder, { clock })];
  if (STORE === "etcd") frontEnds.push(await start(folder, { clock }));
  const secondaries = [...ZONES, ZONES[0]].map((zone) => new StrictSecondary(zone));
  for (const secondary of secondaries) await random.pick(frontEnds).serve(secondary);
  const types = new Set<string>();
  for (let step = 0; step < 150; step++) {
    const length = random.pick([1, 2, 6]);
    await Promise.all(Array.from({ length }, () => clients.sendRequest(random.pick(frontEnds).discovery)));
    if (random.chance(20)) {
      await frontEnds[0]?.discovery.close();
      frontEnds[0] = await start(folder, { clock });
    }
    types.add(await random.pick(frontEnds).serve(random.pick(secondaries)));
  }
  expect([...clients.edits]).toEqual(expect.arrayContaining(["added", "moved", "removed"]));
  expect(types).toContain("ixfr");
  expect(types).not.toContain("axfr");
});

test("one registration costs a few hundred bytes, however many tokens there are", async () => {
  const { discovery, serve } = await start();
  const [token] = await createTokens(discovery, 200);
  const secondary = new StrictSecondary();
  await serve(secondary);
  await discovery.register(request(2, { token: token as Token }));
  expect(await serve(secondary)).toBe("ixfr");
  expect(secondary.bytes).toBeLessThan(1000);
});

test("a change of client-scheme reaches a secondary by IXFR, and the same list again leaves the serial alone", async () => {
  const { discovery, serve } = await start();
  const list = { size: 2, members: listMembers(1, 2) };
  const { token } = await discovery.create(list);
  const secondary = new StrictSecondary();
  await serve(secondary);
  await discovery.edits.replaceMembers(token, { ...list, settings: { clientScheme: "https" } });
  expect(await serve(secondary)).toBe("ixfr");
  expect(secondary.records.join()).toContain("_etcd-client-ssl._tcp");
  expect(secondary.records.join()).not.toContain("_etcd-client._tcp");

  const serial = discovery.tokens.index;
  await discovery.edits.replaceMembers(token, {
    size: 2,
    members: listMembers(2, 1),
    settings: { clientScheme: "https" },
  });
  expect(discovery.tokens.index).toBe(serial);
});

test("a change of the records raises the serial, even if it is no event", async () => {
  const { registry, discovery, serve } = await start();
  const created = await discovery.create({ size: 1, members: listMembers(1) });
  const secondary = new StrictSecondary();
  await serve(secondary);
  const edit = { name: "m1", peerUrl: "http://10.0.0.1:7001" };
  await registry.update(created.token, () => {
    const { cluster } = editMemberList(rules(), requireEditable(created), edit);
    return { result: undefined, states: [cluster], events: 0 };
  });
  expect(await serve(secondary)).toBe("ixfr");
  expect(secondary.records.join()).toMatch(/\b7001\b/);
});

test("a proxy changes no record", async () => {
  const { discovery, serve } = await start();
  const token = await createToken(discovery);
  for (const n of [2, 3]) await discovery.register(request(n, { token }));
  const secondary = new StrictSecondary();
  await serve(secondary);
  await discovery.register(request(4, { token }));
  expect(await serve(secondary)).toBe("ixfr");
  expect(secondary.bytes).toBeLessThan(300);
});

test.for(["axfr", "ixfr"])("the changes during an %s are left to the next transfer", async (type) => {
  const { discovery, primary, catchUp, serve } = await start();
  const secondary = new StrictSecondary();
  if (type === "ixfr") await serve(secondary);
  const tokens = await createTokens(discovery, 600);
  // The domain hides the custom token, until both are replaced during the transfer.
  const custom = "discovery/a" as Token;
  await discovery.createCustom(custom, { size: 1 });
  const owner = await discovery.create({ size: 2, settings: { domain: "a.example.com" } });
  const reference = new StrictSecondary();
  await serve(reference);
  const change = vi.fn<() => Promise<void>>().mockImplementationOnce(async () => {
    await Promise.all(
      tokens.map((token, at) =>
        at % 2 === 0 ? discovery.deleteToken(token) : discovery.register(request(2, { token })),
      ),
    );
    await Promise.all([discovery.deleteToken(owner.token), discovery.deleteToken(custom)]);
    await discovery.createCustom(custom, { size: 3 });
  });
  await catchUp();
  expect(await secondary.refresh(primary, change)).toBe(type);
  expect(change.mock.calls.length).toBeGreaterThan(2);
  expect([secondary.serial, secondary.records]).toEqual([reference.serial, reference.records]);
  expect(await serve(secondary)).toBe("ixfr");
});

test("an expired token stays in the zone until it is deleted, and a mass expiry sends the small zone instead", async () => {
  const clock = { now: Date.now() };
  const { discovery, serve } = await start(undefined, { clock });
  await createTokens(discovery, 1100);
  const secondary = new StrictSecondary();
  await serve(secondary);
  clock.now += 2 * HOUR_MS;
  expect(await serve(secondary)).toBe("current");
  await discovery.collectExpired();
  expect(await serve(secondary)).toBe("axfr");
  expect(secondary.records).toHaveLength(3);
});

test.for(["axfr", "ixfr"])(
  "a long %s lets others in between, and a shutdown ends it without a bug report",
  async (type) => {
    const { discovery, primary, catchUp, serve } = await start();
    const secondary = new StrictSecondary();
    if (type === "ixfr") await serve(secondary);
    await createTokens(discovery, 600);
    await catchUp();
    const transfer = secondary.refresh(primary).catch((error: unknown) => error);
    // A transfer that never yields would have finished by now.
    await nextTurn();
    await discovery.close();
    expect(await transfer).toMatchObject({ code: "stopping" });
  },
);

test("a secondary that is ahead gets the SOA record, and one with an unknown serial the whole zone", async () => {
  const { discovery, primary, serve } = await start();
  const secondary = new StrictSecondary();
  await createToken(discovery);
  await serve(secondary);
  secondary.serial = discovery.tokens.index + 1000;
  expect(await secondary.refresh(primary)).toBe("current");
  for (const serial of [0, 2 ** 32 - 5, discovery.tokens.index + 2 ** 31 + 1]) {
    secondary.serial = serial;
    expect(await serve(secondary)).toBe("axfr");
  }
});

test("a restart with other DNS settings raises the serial and sends the whole zone once", async () => {
  const first = await start();
  await createToken(first.discovery);
  const secondary = new StrictSecondary();
  await first.serve(secondary);
  await first.discovery.close();
  const second = await start(first.folder, { clientPort: 4001 });
  expect(await second.serve(secondary)).toBe("axfr");
  await createToken(second.discovery);
  expect(await second.serve(secondary)).toBe("ixfr");
});

test("the changes of a run without secondaries are not missed", async () => {
  const first = await start();
  const secondary = new StrictSecondary();
  await first.serve(secondary);
  await first.discovery.close();
  const second = await start(first.folder, { hasSecondaries: false });
  await createToken(second.discovery);
  await second.discovery.close();
  expect(await (await start(first.folder)).serve(secondary)).toBe(STORE === "etcd" ? "ixfr" : "axfr");
});

if (STORE === "etcd")
  test("front ends with different settings never mix their records", async () => {
    const one = await start();
    const other = await start(one.folder, { clientPort: 4001 });
    const secondary = new StrictSecondary();
    const types: string[] = [];
    for (const frontEnd of [one, other, one, one, one]) {
      await createToken(one.discovery);
      types.push(await frontEnd.serve(secondary));
    }
    expect(types).toEqual(["axfr", "axfr", "axfr", "axfr", "ixfr"]);
  });

test.for([
  { what: "the same backup twice", order: [0, 0], ageHours: 0 },
  { what: "a backup of a year ago twice", order: [0, 0], ageHours: 365 * 24 },
  { what: "an older and then a newer backup", order: [0, 1], ageHours: 0 },
  { what: "a newer and then an older backup", order: [1, 0], ageHours: 0 },
])("a secondary follows a registry that is copied from $what", async ({ order, ageHours }) => {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.UTC(2026, 5) });
  onTestFinished(() => void vi.useRealTimers());
  const original = join(createTemporaryFolder(), "registry.db");
  const store = await openSqliteRegistry(original);
  await store.startJournal("port-2379");
  await store.close();
  for (const backup of [0, 1]) {
    const used = await openSqliteRegistry(original);
    await used.saveTime(Date.now());
    await used.close();
    await backUpSqlite(original, `${original}.${backup}`);
    vi.setSystemTime(Date.now() + HOUR_MS);
  }
  vi.setSystemTime(Date.now() + ageHours * HOUR_MS);
  const secondary = new StrictSecondary();
  for (const backup of order) {
    vi.setSystemTime(Date.now() + 60_000);
    const folder = createTemporaryFolder();
    await copyRegistry({
      isLive: false,
      openSource: () => openSqliteSource(`${original}.${backup}`),
      openTarget: () => openCopyTarget(folder),
    });
    const { discovery, serve } = await start(folder);
    await createToken(discovery);
    expect(await serve(secondary)).toBe("axfr");
    await discovery.close();
  }
});

if (STORE === "sqlite")
  describe("with SQLite,", () => {
    const useFile = <T>(folder: string, work: (db: Database.Database) => T): T => {
      const db = new Database(join(folder, "registry.db"));
      try {
        return work(db);
      } finally {
        db.close();
      }
    };

    test("a service without secondaries keeps no journal", async () => {
      const { folder, discovery } = await start(undefined, { hasSecondaries: false });
      await createToken(discovery);
      await discovery.close();
      expect(useFile(folder, (db) => db.prepare("SELECT count(*) FROM journal").pluck().get())).toBe(0);
    });

    test("a difference can span the wrap-around of the serial", async () => {
      const first = await start();
      await first.discovery.close();
      useFile(first.folder, (db) => db.prepare("UPDATE registry SET last_index = ?").run(2 ** 32 - 5));
      // At this time, the clock that serials follow shows that index, so the start skips only one serial.
      vi.useFakeTimers({ toFake: ["Date"], now: (2 ** 32 - 5 + 200 * SERIAL_CYCLE) * 10 });
      onTestFinished(() => void vi.useRealTimers());
      const { discovery, serve } = await start(first.folder);
      const secondary = new StrictSecondary();
      await serve(secondary);
      await createTokens(discovery, 5);
      expect(await serve(secondary)).toBe("ixfr");
      expect(secondary.serial).toBe(6);
    });

    test.for(["a backup", "a copy of the file"])(
      "%s that is restored twice never repeats a serial",
      async (kind) => {
        vi.useFakeTimers({ toFake: ["Date"], now: Date.UTC(2026, 5) });
        onTestFinished(() => void vi.useRealTimers());
        const original = await start();
        await createToken(original.discovery);
        await original.discovery.close();
        const file = join(original.folder, "registry.db");
        const saved = join(createTemporaryFolder(), "registry.db");
        if (kind === "a backup") await backUpSqlite(file, saved);
        else cpSync(file, saved);
        const secondary = new StrictSecondary();
        for (const count of [2, 4]) {
          vi.setSystemTime(Date.now() + 60_000);
          const folder = createTemporaryFolder();
          cpSync(saved, join(folder, "registry.db"));
          const { discovery, serve } = await start(folder);
          for (let n = 0; n < count; n++) await createToken(discovery);
          expect(await serve(secondary)).toBe("axfr");
        }
      },
    );

    test("the journal stays bounded, and a transfer that it overtakes is aborted", async () => {
      const { folder, discovery, primary, serve } = await start();
      const secondary = new StrictSecondary();
      await serve(secondary);
      await createTokens(discovery, 600);
      const flood = vi.fn<() => Promise<void>>().mockImplementationOnce(async () => {
        // Each token adds about 13 KB to the journal.
        for (let round = 0; round < 20; round++) {
          const changes = Array.from({ length: 100 }, async () => {
            const { token: own } = await discovery.create({ size: 3 });
            for (const n of [1, 2])
              await discovery.register(request(n, { token: own, value: buildLongValue(n) }));
            await discovery.deleteToken(own);
          });
          await Promise.all(changes);
        }
      });
      await expect(secondary.refresh(primary, flood)).rejects.toMatchObject({ code: "transfer_too_slow" });
      await discovery.close();
      const sum = "SELECT sum(length(published)) FROM journal";
      expect(useFile(folder, (db) => db.prepare(sum).pluck().get())).toBeLessThan(18 * 2 ** 20);
      expect(await (await start(folder)).serve(secondary)).toBe("axfr");
    });
  });
