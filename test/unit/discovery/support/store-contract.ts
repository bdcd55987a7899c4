/** The contract of every store. Each test has its own location, and reopening that location simulates a restart. */

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import type { StoreChange } from "#discovery/registry/store.ts";
import type { OpenCluster, Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { createCluster, createCustomCluster } from "#discovery/rules/create-cluster.ts";
import { editMemberList } from "#discovery/rules/dns/dns-token.ts";
import { confirmFounder } from "#discovery/rules/registration/confirm-founder.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { removeMember } from "#discovery/rules/registration/remove-member.ts";
import type { RegisterRequest } from "#discovery/rules/requests.ts";
import { acceptMessage } from "#discovery/rules/signed/accept-message.ts";
import { requireOpen, toTombstoneAt } from "#discovery/rules/token-state.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import {
  getNodeId,
  getNodeUrl,
  HOUR_MS,
  listMembers,
  NOW,
  newCluster,
  newDnsCluster,
  request,
  rules,
  withRegistrations,
} from "./make.ts";
import { save } from "./numbered.ts";
import { announcement, descriptor, registration, report } from "./signed-messages.ts";

/** A location for a registry, which is empty at first. */
export interface StoreLocation {
  readonly open: () => Promise<SqliteRegistry>;
  readonly destroy: () => Promise<void>;
}

export function describeStoreContract(name: string, createLocation: () => Promise<StoreLocation>): void {
  describe(`the ${name} store`, () => {
    let place: StoreLocation;
    let store: SqliteRegistry;

    beforeEach(async () => {
      place = await createLocation();
      store = await place.open();
    });

    afterEach(async () => {
      await store.close();
      await place.destroy();
    });

    const restart = async (): Promise<void> => {
      await store.close();
      store = await place.open();
    };
    const deletion = (cluster: TokenCluster, now: number): StoreChange =>
      save(toTombstoneAt(rules(), cluster, now), cluster);
    const token = (n: number): Token => n.toString(16).padStart(32, "0") as Token;
    const make = (n: number, createdIndex: number, now = NOW): OpenCluster =>
      requireOpen(createCluster(rules(), token(n), { size: 3 }, { now, nextIndex: createdIndex }));
    const listAll = async (): Promise<TokenCluster[]> => {
      const all: TokenCluster[] = [];
      for (let cursor: string | undefined = "0"; cursor !== undefined;) {
        const { clusters, next } = await store.readPage({ cursor });
        all.push(...clusters);
        cursor = next;
      }
      return all;
    };

    test("starts with the last index 1, so that members get 2 or more", async () => {
      expect(store.index).toBe(1);
      expect(store.load(token(1))).toBeUndefined();
      expect(await listAll()).toEqual([]);
      expect(await store.stats()).toMatchObject({ clusters: 0, members: 0 });
    });

    test("loads a cluster unchanged, before and after a restart", async () => {
      const first = withRegistrations(newCluster(3), request(1), request(2, { from: "", discoveryUrls: [] }));
      const confirmed = confirmFounder(first, getNodeId(1), 3)?.cluster ?? first;
      const { cluster: two } = removeMember(confirmed, getNodeId(2), { now: NOW, nextIndex: 5 });
      const cluster = withRegistrations(two, request(3), request(4), request(5));
      expect(cluster).toMatchObject({ sealedIndex: 7, removed: [{ removedIndex: 5 }] });
      store.commit([save(cluster)], 8);
      expect(store.load(cluster.token)).toEqual(cluster);
      await restart();
      expect(store.load(cluster.token)).toEqual(cluster);
      expect(store.index).toBe(8);
    });

    test("keeps a member's protocol and connection", async () => {
      const empty = newCluster(2);
      store.commit([save(empty)], 2);
      const v3 = (n: number): RegisterRequest =>
        request(n, {
          protocol: "v3",
          id: computeDiscoveryMemberId([getNodeUrl(n)], empty.token),
          discoveryUrls: [],
          connection: `c${n}`,
        });
      const complete = withRegistrations(empty, v3(1), v3(2));
      expect(complete.members.map(({ protocol }) => protocol)).toEqual(["v3", "v3"]);
      store.commit([save(complete, empty)], 4);
      expect(store.load(empty.token)).toEqual(complete);
      await restart();
      expect(store.load(empty.token)).toEqual(complete);
    });

    test("keeps each edit of a DNS token after a restart", async () => {
      let before = newDnsCluster(listMembers(1, 2));
      store.commit([save(before)], 4);
      const edits = [
        { name: "m3", peerUrl: getNodeUrl(3) },
        { name: "m1", peerUrl: getNodeUrl(4) },
        { name: "m2", peerUrl: undefined },
        { name: "m2", peerUrl: getNodeUrl(1) },
        { name: "m1", peerUrl: undefined },
      ];
      for (const [at, edit] of edits.entries()) {
        const nextIndex = 5 + at;
        const { cluster } = editMemberList(rules(), before, edit);
        store.commit([save(cluster, before)], nextIndex);
        expect(await store.stats()).toMatchObject({ clusters: 1, members: cluster.members.length });
        await restart();
        expect(store.load(cluster.token)).toEqual(cluster);
        before = cluster;
      }
    });

    test("keeps registrations, confirmations, retries, deletions, completion and proxies", async () => {
      const steps: ((cluster: OpenCluster) => OpenCluster)[] = [
        (cluster) => withRegistrations(cluster, request(1)),
        (cluster) => withRegistrations(cluster, request(2)),
        (cluster) => confirmFounder(cluster, getNodeId(1), 3)?.cluster ?? cluster,
        (cluster) => withRegistrations(cluster, request(1)),
        (cluster) => removeMember(cluster, getNodeId(1), { now: NOW, nextIndex: 5 }).cluster,
        (cluster) => withRegistrations(cluster, request(1), request(3)),
        (cluster) => withRegistrations(cluster, request(9)),
      ];
      let cluster = newCluster(3);
      store.commit([save(cluster)], 2);
      for (const [at, step] of steps.entries()) {
        const after = step(cluster);
        store.commit([save(after, cluster)], 10 + at);
        cluster = after;
        expect(store.load(cluster.token)).toEqual(cluster);
      }
      await restart();
      expect(store.load(cluster.token)).toEqual(cluster);
      expect(await store.stats()).toMatchObject({ clusters: 1, members: 4 });
    });

    test("keeps every message of a signed token across restarts", async () => {
      const key = new TokenKey();
      const caller = { from: "10.0.0.1" };
      const messages = [
        descriptor(NOW),
        registration(NOW, 1),
        registration(NOW + 1, 1),
        announcement(NOW, 1, "cannot-report"),
        report(NOW, 1),
      ];
      let cluster: TokenCluster | undefined;
      for (const [at, message] of messages.entries()) {
        const signed = { ...verifyMessage(key.token, key.sign(message)), ...caller, creator: () => caller };
        const moment = { now: NOW, systemNow: NOW, nextIndex: 2 + at };
        const after = acceptMessage(rules(), cluster, signed, moment).state as TokenCluster;
        store.commit([save(after, cluster)], 2 + at);
        await restart();
        expect(store.load(after.token)).toEqual(after);
        cluster = after;
      }
      expect(await store.stats()).toMatchObject({ clusters: 1, complete: 1, members: 1 });
    });

    test("applies several changes to one cluster in one batch in order", () => {
      const one = newCluster(3);
      const two = withRegistrations(newCluster(3), request(1));
      const three = undefined;
      const last = withRegistrations(two, request(2));
      store.commit([save(one, three), save(two, one), save(last, two)], 4);
      expect(store.load(one.token)).toEqual(last);
    });

    test("rolls a failed batch back completely, and accepts the next one", async () => {
      const a = make(1, 2);
      const b = make(2, 2);
      // Two clusters with the same index make the commit fail. The rules never produce that, but the store must roll
      // back both.
      expect(() => store.commit([save(a), save(b)], 2)).toThrow("the store rejected a change");
      expect(store.load(a.token)).toBeUndefined();
      expect(store.index).toBe(1);
      expect(await store.stats()).toMatchObject({ clusters: 0 });
      store.commit([save(a)], 2);
      expect(store.load(a.token)).toEqual(a);
    });

    test("keeps its last index even when all tokens are gone", async () => {
      const cluster = make(1, 2);
      store.commit([save(cluster)], 2);
      store.commit([deletion(cluster, NOW)], 3);
      await store.forget(NOW + HOUR_MS, 10);
      await restart();
      expect(store.index).toBe(3);
      expect(await listAll()).toEqual([]);
    });

    test("keeps a deleted cluster's tombstone until it is due for removal", async () => {
      const cluster = withRegistrations(newCluster(3), request(1));
      store.commit([save(cluster)], 3);
      store.commit([deletion(cluster, NOW + 5)], 4);
      const tombstone = {
        kind: "tombstone",
        token: cluster.token,
        reason: "deleted",
        at: NOW + 5,
        forgetAt: NOW + 5 + HOUR_MS,
      };
      expect(store.load(cluster.token)).toEqual(tombstone);
      expect(await store.stats()).toMatchObject({ clusters: 0, members: 0 });
      await restart();
      expect(store.load(cluster.token)).toEqual(tombstone);
      expect(await store.forget(NOW + 4 + HOUR_MS, 10)).toBe(0);
      expect(await store.forget(NOW + 5 + HOUR_MS, 10)).toBe(1);
      expect(store.load(cluster.token)).toBeUndefined();
      await restart();
      expect(store.load(cluster.token)).toBeUndefined();
    });

    test("keeps a recreated custom token when its old tombstone is removed", async () => {
      const chosen = "discovery/a" as Token;
      const custom = (createdIndex: number): TokenCluster =>
        createCustomCluster(rules(), chosen, { size: 3 }, undefined, { now: NOW, nextIndex: createdIndex });
      store.commit([save(custom(2))], 2);
      store.commit([deletion(custom(2), NOW), save(custom(4))], 4);
      expect(store.load(chosen)).toEqual(custom(4));
      expect(await store.forget(NOW + HOUR_MS, 10)).toBeLessThanOrEqual(1);
      expect(store.load(chosen)).toEqual(custom(4));
      await restart();
      expect(store.load(chosen)).toEqual(custom(4));
      expect(await listAll()).toEqual([custom(4)]);
    });

    test("lists expired clusters oldest first, up to the limit", async () => {
      const clusters = [
        make(1, 2, NOW + 30),
        make(2, 3, NOW + 10),
        make(3, 4, NOW + 20),
        make(4, 5, NOW + 40),
      ];
      const forEver: TokenCluster = {
        ...make(5, 6),
        settings: { domain: "example.com" },
        expiresAt: undefined,
      };
      store.commit(
        [...clusters, forEver].map((cluster) => save(cluster)),
        6,
      );
      const at = async (now: number, limit: number): Promise<Token[]> =>
        (await store.listExpired(now, limit)).map((cluster) => cluster.token);
      expect(await at(NOW + HOUR_MS + 9, 10)).toEqual([]);
      expect(await at(NOW + HOUR_MS + 30, 10)).toEqual([token(2), token(3), token(1)]);
      expect(await at(NOW + 9 * HOUR_MS, 2)).toEqual([token(2), token(3)]);
      store.commit([deletion(clusters[1] ?? forEver, NOW + HOUR_MS + 10)], 6);
      expect(await at(NOW + HOUR_MS + 30, 10)).toEqual([token(3), token(1)]);
    });

    test("removes at most the requested number of tombstones at once", async () => {
      const clusters = [1, 2, 3].map((n) => make(n, n + 1));
      store.commit(
        clusters.map((cluster) => save(cluster)),
        4,
      );
      store.commit(
        clusters.map((cluster) => deletion(cluster, NOW)),
        4,
      );
      expect(await store.forget(NOW + HOUR_MS, 2)).toBe(2);
      expect(await store.forget(NOW + HOUR_MS, 2)).toBe(1);
      expect(await store.forget(NOW + HOUR_MS, 2)).toBe(0);
    });

    test("pages through all clusters in creation order, without tombstones", async () => {
      const clusters = [5, 4, 3, 2, 1].map((n, at) => make(n, at + 2));
      store.commit(
        clusters.map((cluster) => save(cluster)),
        6,
      );
      store.commit([deletion(clusters[2] ?? newCluster(3), NOW)], 7);
      expect((await listAll()).map(({ createdIndex }) => createdIndex)).toEqual([2, 3, 5, 6]);
    });

    test("leaves out the clusters that lack any word of a search, so that the caller need not parse them", async () => {
      const clusters = ["common-one", "common-two"].map((label, at) => ({
        ...make(at + 1, at + 2),
        settings: { label },
      }));
      store.commit(
        clusters.map((each) => save(each)),
        4,
      );
      const page = await store.readPage({ limit: 2, words: ["common", "two"] });
      expect(page.clusters).toEqual(clusters.slice(1));
    });

    test("ends a page inside a long run of tombstones, and continues after it", async () => {
      const clusters = Array.from({ length: 500 }, (_, at) => make(at + 1, at + 2));
      const changes = [
        ...clusters.map((each) => save(each)),
        ...clusters.slice(0, -1).map((each) => deletion(each, NOW)),
      ];
      store.commit(changes, 1000);
      expect(await store.readPage({ limit: 1 })).toEqual({ clusters: [], next: "201" });
      expect(await store.readPage({})).toEqual({ clusters: [], next: "51" });
      expect(await listAll()).toEqual(clusters.slice(-1));
    });

    test("omits no cluster when paging through large ones", async () => {
      const nodes = Array.from({ length: 1000 }, (_node, at) => request(at + 1, { discoveryUrls: [] }));
      const full = withRegistrations({ ...newCluster(1) }, ...nodes);
      // The same thousand nodes under three tokens, each with indexes of its own.
      const clusters = [1, 2, 3].map((n): TokenCluster => {
        const shift = n * 2000;
        const members = full.members.map((member) => ({
          ...member,
          createdIndex: member.createdIndex + shift,
        }));
        const createdIndex = full.createdIndex + shift;
        const sealedIndex = members[0]?.createdIndex;
        return { ...full, token: token(n), createdIndex, members, sealedIndex, expiresAt: NOW + HOUR_MS };
      });
      store.commit(
        clusters.map((cluster) => save(cluster)),
        9000,
      );
      expect(await listAll()).toEqual(clusters);
      expect((await store.listExpired(NOW + HOUR_MS, 100)).length).toBeGreaterThan(0);
    });

    test("finds a cluster by its domain, and reports whether one exists below a domain", async () => {
      const own = (n: number, domain: string): TokenCluster => ({
        ...make(n, n + 1),
        settings: { domain },
        expiresAt: undefined,
      });
      const upper = own(1, "example.com");
      const lower = own(2, "a.b.example.com");
      store.commit([save(upper), save(lower)], 3);
      expect(await store.findDomainOwner("example.com")).toBe(upper.token);
      expect(await store.findDomainOwner("a.b.example.com")).toBe(lower.token);
      expect(await store.findDomainOwner("b.example.com")).toBeUndefined();
      const below = (domain: string): Promise<boolean> => store.hasDomainBelow(domain);
      expect(await below("b.example.com")).toBe(true);
      expect(await below("example.com")).toBe(true);
      expect(await below("com")).toBe(true);
      expect(await below("a.b.example.com")).toBe(false);
      expect(await below("xample.com")).toBe(false);
      expect(await below("example")).toBe(false);
      store.commit([deletion(lower, NOW)], 4);
      expect(await store.findDomainOwner("a.b.example.com")).toBeUndefined();
      expect(await below("example.com")).toBe(false);
      await restart();
      expect(await store.findDomainOwner("example.com")).toBe(upper.token);
    });

    test("changes nothing visible in checkWritable", async () => {
      const cluster = make(1, 2);
      store.commit([save(cluster)], 2);
      await store.checkWritable();
      expect(store.index).toBe(2);
      expect(await listAll()).toEqual([cluster]);
      expect(await store.stats()).toMatchObject({ clusters: 1, members: 0 });
    });

    test("preserves unusual characters in names and values", async () => {
      const value = "ä'\"\\ 🚀;--=http://10.0.0.1:2380";
      const cluster = withRegistrations(newCluster(3), request(1, { value }));
      store.commit([save(cluster)], 3);
      await restart();
      expect(store.load(cluster.token)).toEqual(cluster);
    });
  });
}
