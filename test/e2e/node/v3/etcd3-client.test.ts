/**
 * Tests the v3 API with the npm client `etcd3`: keys, ranges, conditions, leases, locks, elections, software
 * transactions, watches across a restart, namespaces and users. The whole matrix also runs them against etcd 3.5,
 * which validates the tests themselves.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import {
  Etcd3,
  EtcdAuthenticationFailedError,
  EtcdLeaseInvalidError,
  EtcdLockFailedError,
  EtcdPermissionDeniedError,
  EtcdRoleExistsError,
  EtcdUserNotFoundError,
  type IKeyValue,
  type IOptions,
  type Watcher,
} from "etcd3";
import { describe, expect, type TestContext, test } from "vitest";
import { type EtcdBinaries, type Found } from "#test/support/lab/binaries.ts";
import { type Member, startAgain, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";

interface Fixture {
  readonly lab: Lab;
  readonly kind: EtcdBinaries;
  readonly member: Member;
  readonly client: Etcd3;
  /** Another client of the same member. */
  readonly connect: (options?: Partial<IOptions>) => Etcd3;
}

/** @param getShared Provides the member. Without it, the test gets its own. */
async function setUp(
  context: TestContext,
  found: Found<EtcdBinaries>,
  getShared?: (lab: Lab) => Promise<Member>,
): Promise<Fixture> {
  const [lab, kind] = openLab(context, found);
  const member = await (getShared?.(lab) ?? startSingleMember(lab, kind, "alone"));
  const connect = (options: Partial<IOptions> = {}): Etcd3 => {
    const client = new Etcd3({ hosts: member.clientUrl, ...options });
    lab.onClose(() => client.close());
    return client;
  };
  return { lab, kind, member, connect, client: connect() };
}

/** Collects `count` puts and deletes from a watcher, as text. */
async function collectEvents(watcher: Watcher, count: number): Promise<readonly string[]> {
  const received: string[] = [];
  return new Promise((resolve) => {
    const record = (what: string, { key, value }: IKeyValue): void => {
      received.push(`${what} ${key.toString()} ${value.toString()}`.trim());
      if (received.length === count) resolve(received);
    };
    watcher.on("put", (kv) => record("put", kv));
    watcher.on("delete", (kv) => record("delete", kv));
  });
}

describe.concurrent.each(selectPrograms("quorate node", "etcd 3.5"))(
  "the etcd3 npm client with %s",
  (_name, found) => {
    const sharedMember = shareAcrossTests((lab) => {
      assert(found.type === "found");
      return startSingleMember(lab, found.value, "shared");
    });

    test("reads and writes keys and ranges, with conditions and namespaces", async (context) => {
      const { client } = await setUp(context, found);
      for (const key of ["b/2", "b/1", "a", "c"]) await client.put(key).value(`of ${key}`);
      expect(await client.get("a").string()).toBe("of a");
      expect(await client.get("absent").string()).toBeNull();
      expect(await client.getAll().prefix("b/").strings()).toEqual({ "b/1": "of b/1", "b/2": "of b/2" });
      expect(await client.getAll().sort("Key", "Descend").limit(2).keys()).toEqual(["c", "b/2"]);
      expect(await client.getAll().prefix("b/").count()).toBe(2);
      expect(await client.put("a").value("new").getPrevious()).toMatchObject({ version: "1" });

      const within = client.namespace("b/");
      expect(await within.getAll().strings()).toEqual({ 1: "of b/1", 2: "of b/2" });
      await within.put("3").value("of the namespace");
      expect(await client.get("b/3").string()).toBe("of the namespace");
      expect(await within.delete().all()).toMatchObject({ deleted: "3" });
      expect(await client.getAll().keys()).toEqual(["a", "c"]);

      const swap = (expected: string): Promise<unknown> =>
        client
          .if("a", "Value", "==", expected)
          .and("c", "Version", "==", 1)
          .then(client.put("a").value("swapped"), client.get("c"))
          .else(client.get("a"))
          .commit();
      expect(await swap("old")).toMatchObject({ succeeded: false });
      expect(await swap("new")).toMatchObject({ succeeded: true });
      expect(await client.get("a").string()).toBe("swapped");
    });

    test("renews and revokes leases, and notices expired and lost ones", async (context) => {
      const { client } = await setUp(context, found, sharedMember);
      const lease = client.lease(60);
      await lease.put("leased").value("x");
      const id = await lease.grant();
      expect(await client.leaseClient.leaseTimeToLive({ ID: id, keys: true })).toMatchObject({
        grantedTTL: "60",
        keys: [Buffer.from("leased")],
      });
      expect(await lease.keepaliveOnce()).toMatchObject({ ID: id, TTL: "60" });
      await lease.revoke();
      expect(await client.get("leased").string()).toBeNull();

      const watcher = await client.watch().key("short").create();
      const events = collectEvents(watcher, 2);
      const short = client.lease(4, { autoKeepAlive: false });
      await short.put("short").value("x");
      expect(await events).toEqual(["put short x", "delete short"]);
      await expect(short.put("short").value("y")).rejects.toThrow(EtcdLeaseInvalidError);

      const lost = client.lease(60);
      const gone = once(lost, "lost");
      await client.leaseClient.leaseRevoke({ ID: await lost.grant() });
      // The client would notice only after a third of the TTL, so renew now.
      await expect(lost.keepaliveOnce()).rejects.toThrow(EtcdLeaseInvalidError);
      const [why] = (await gone) as [unknown];
      expect(why).toBeInstanceOf(EtcdLeaseInvalidError);
    });

    test("holds a lock exclusively until it is released", async (context) => {
      const { client, connect } = await setUp(context, found, sharedMember);
      const other = connect();
      const lock = await client.lock("mutex").ttl(10).acquire();
      await expect(other.lock("mutex").acquire()).rejects.toThrow(EtcdLockFailedError);
      await lock.release();
      expect(await other.lock("mutex").do(() => "done")).toBe("done");
      expect(await client.getAll().prefix("mutex").count()).toBe(0);
    });

    test("elects candidates in order, and observes each leader", async (context) => {
      const { client, connect } = await setUp(context, found, sharedMember);
      const election = client.election("singers", 60);
      const first = await election.campaign("ann").wait();
      const observer = await connect().election("singers").observe();
      const seen: unknown[] = [observer.leader()];
      const sawBob = new Promise<void>((resolve) => {
        observer.on("change", (leader) => {
          seen.push(leader);
          if (leader === "bob") resolve();
        });
      });
      await first.proclaim("ann the second");
      const second = connect().election("singers", 60).campaign("bob");
      const elected = second.wait();
      expect(await election.leader()).toBe("ann the second");
      await first.resign();
      await elected;
      expect(await election.leader()).toBe("bob");
      await sawBob;
      expect(seen[0]).toBe("ann");
      expect(seen).toContain("ann the second");
      await observer.cancel();
      await second.resign();
    });

    test("loses none of forty concurrent increments in software transactions", async (context) => {
      const { client } = await setUp(context, found, sharedMember);
      await client.put("counter").value(0);
      const increment = (): Promise<void> =>
        client.stm({ retries: 100 }).transact(async (tx) => {
          const count = await tx.get("counter").number();
          await tx.put("counter").value((count ?? 0) + 1);
        });
      await Promise.all(Array.from({ length: 40 }, increment));
      expect(await client.get("counter").number()).toBe(40);
    });

    test("resumes a watch after the server is killed and restarted", async (context) => {
      const { lab, kind, member, client } = await setUp(context, found);
      const watcher = await client.watch().prefix("w/").create();
      const events = collectEvents(watcher, 5);
      await client.put("w/1").value("before");
      await client.put("w/2").value("before");
      await client.delete().key("w/1");
      const broken = once(watcher, "disconnected");
      await member.program.stop("SIGKILL");
      await broken;
      const back = await startAgain(lab, kind, member, { flags: [] });
      await back.program.waitForOutput(/ready to serve client requests/);
      const fresh = new Etcd3({ hosts: back.clientUrl });
      lab.onClose(() => fresh.close());
      await fresh.put("w/3").value("after");
      await fresh.put("other").value("not seen");
      await fresh.put("w/2").value("after");
      expect(await events).toEqual([
        "put w/1 before",
        "put w/2 before",
        "delete w/1",
        "put w/3 after",
        "put w/2 after",
      ]);
      await watcher.cancel();
    });

    test("manages users and roles, whose permissions are enforced", async (context) => {
      const { client, connect } = await setUp(context, found);
      await client.put("r/a").value("readable");
      await client.role("root").create();
      await client.user("root").create("root's");
      await client.user("root").addRole("root");
      const reader = await client.role("reader").create();
      await reader.grant({ permission: "Read", range: client.range({ prefix: "r/" }) });
      await expect(client.role("reader").create()).rejects.toThrow(EtcdRoleExistsError);
      await expect(client.user("nobody").addRole("reader")).rejects.toThrow(EtcdUserNotFoundError);
      await client.user("ann").create("ann's");
      await client.user("ann").addRole("reader");
      await client.auth.authEnable();

      const ann = connect({ auth: { username: "ann", password: "ann's" } });
      expect(await ann.get("r/a").string()).toBe("readable");
      await expect(ann.put("r/a").value("x")).rejects.toThrow(EtcdPermissionDeniedError);
      await expect(ann.get("q").string()).rejects.toThrow(EtcdPermissionDeniedError);
      const wrong = connect({ auth: { username: "ann", password: "root's" } });
      await expect(wrong.get("r/a").string()).rejects.toThrow(EtcdAuthenticationFailedError);

      const root = connect({ auth: { username: "root", password: "root's" } });
      expect((await root.getUsers()).map(({ name }) => name).toSorted()).toEqual(["ann", "root"]);
      const [permission] = await root.role("reader").permissions();
      expect(permission).toMatchObject({ permission: "Read" });
      await root.user("ann").removeRole("reader");
      await expect(ann.get("r/a").string()).rejects.toThrow(EtcdPermissionDeniedError);
      await root.auth.authDisable();
      expect(await client.get("r/a").string()).toBe("readable");
    });
  },
);
