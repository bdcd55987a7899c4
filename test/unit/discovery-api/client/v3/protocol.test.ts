/** The order of calls and the handling of responses, with an in-memory registry that fails on demand. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import { ClusterFullError } from "#discovery-api/client/registration/rules.ts";
import { registerV3 } from "#discovery-api/client/v3/protocol.ts";
import { type DiscoveryRpc, type RegistryEvent, type RegistryPair } from "#discovery-api/client/v3/rpc.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { type Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { RefusedError } from "#lib/errors.ts";

const TOKEN = "UPPER/TOKEN";
const FOLDER = "/_etcd/registry/UPPER/TOKEN";
const UNAVAILABLE = 14;

const getPeerUrl = (n: number): string => `http://10.0.0.${n}:2380`;
const getMemberKey = (n: number): string =>
  `${FOLDER}/members/${formatId(computeMemberId([getPeerUrl(n)], TOKEN))}`;
const getMemberValue = (n: number): string => `m${n}=${getPeerUrl(n)}`;

/** A fake registry that records calls and injects failures. */
class Registry implements DiscoveryRpc {
  readonly calls: string[] = [];
  /** The errors that the next calls fail with, by the text of the call. */
  readonly failures = new Map<string, RpcError[]>();
  /** The events that each watch delivers. A watch fails after its last event. */
  readonly watches: RegistryEvent[][] = [];
  pairs: RegistryPair[] = [];
  revision = 1;

  constructor(size: string | undefined = "3") {
    if (size !== undefined) this.store(`${FOLDER}/_config/size`, size);
  }

  store(key: string, value: string): RegistryEvent {
    this.revision++;
    const before = this.pairs.find((pair) => pair.key === key);
    const pair = { key, value, createRevision: before?.createRevision ?? this.revision };
    this.pairs = [...this.pairs.filter((other) => other !== before), pair];
    return { ...pair, type: "put" };
  }

  async range(key: string, rangeEnd = ""): ReturnType<DiscoveryRpc["range"]> {
    await this.#recordCall(rangeEnd === "" ? "size" : "members");
    const found = this.pairs.filter((pair) =>
      rangeEnd === "" ? pair.key === key : pair.key >= key && pair.key < rangeEnd,
    );
    return { revision: this.revision, pairs: found };
  }

  async put(key: string, value: string): Promise<void> {
    await this.#recordCall("put");
    this.store(key, value);
  }

  async *watch(
    _key: string,
    _rangeEnd: string,
    startRevision: number,
  ): AsyncGenerator<readonly RegistryEvent[]> {
    await this.#recordCall(`watch ${startRevision}`);
    for (const event of this.watches.shift() ?? []) yield [event];
    throw new RpcError(UNAVAILABLE, "the watch has ended");
  }

  close(): void {}

  async #recordCall(call: string): Promise<void> {
    this.calls.push(call);
    const failure = this.failures.get(call)?.shift();
    if (failure !== undefined) throw failure;
    await Promise.resolve();
  }
}

interface Registration {
  readonly cluster: Promise<InitialCluster>;
  readonly waited: number[];
  readonly marks: string[];
}

function register(
  registry: Registry,
  options: { readonly marked?: boolean; readonly abortAfter?: number } = {},
): Registration {
  const waited: number[] = [];
  const marks: string[] = [];
  const controller = new AbortController();
  const cluster = registerV3(
    { token: TOKEN, name: "m1", peerUrls: [getPeerUrl(1)] },
    {
      rpc: registry,
      mark: { exists: () => options.marked ?? false, put: () => void marks.push("put") },
      signal: controller.signal,
      sleep: async (ms) => {
        waited.push(ms);
        if (waited.length === options.abortAfter) controller.abort(new Error("told to stop"));
        controller.signal.throwIfAborted();
        // Yield to a test that is waiting for calls.
        await nextTurn();
      },
      progress() {},
      retry() {},
    },
  );
  return { cluster, waited, marks };
}

async function catchRejection({ cluster }: Registration): Promise<RefusedError> {
  const error: unknown = await cluster.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  if (error instanceof RefusedError) return error;
  throw new Error(`it was not refused: ${String(error)}`);
}

describe("a v3 registration", () => {
  test("of the first member reads, registers, reads again, and watches from the next revision", async () => {
    const registry = new Registry();
    registry.watches.push([
      { type: "put", key: getMemberKey(2), value: getMemberValue(2), createRevision: 4 },
      { type: "put", key: getMemberKey(2), value: getMemberValue(2), createRevision: 4 },
      { type: "delete", key: `${FOLDER}/members/77`, value: "", createRevision: 0 },
      { type: "put", key: `${FOLDER}/membersX`, value: "x=y", createRevision: 5 },
      { type: "put", key: `${FOLDER}/members/78`, value: "nothing", createRevision: 6 },
      { type: "put", key: getMemberKey(3), value: getMemberValue(3), createRevision: 7 },
    ]);
    const registration = register(registry);
    expect(await registration.cluster).toMatchObject({
      text: [1, 2, 3].map(getMemberValue).join(","),
      token: TOKEN,
    });
    expect(registry.calls).toEqual(["size", "members", "put", "size", "members", "watch 4"]);
    expect(registration.marks).toEqual(["put"]);
  });

  test("of the last member needs no watch, and orders the members by creation", async () => {
    const registry = new Registry("+2");
    registry.store(getMemberKey(2), getMemberValue(2));
    registry.failures.set("put", []);
    const registration = register(registry);
    expect((await registration.cluster).text).toBe([2, 1].map(getMemberValue).join(","));
    expect(registry.calls).toEqual(["size", "members", "put", "size", "members"]);
  });

  test("leaves out the members that registered after the cluster was full", async () => {
    const registry = new Registry("2");
    const put = registry.put.bind(registry);
    registry.put = async (key, value) => {
      await put(key, value);
      for (const n of [2, 3]) registry.store(getMemberKey(n), getMemberValue(n));
    };
    expect((await register(registry).cluster).text).toBe([1, 2].map(getMemberValue).join(","));
  });
});

describe("a v3 registration retries", () => {
  const failures = (count: number, code: Code = UNAVAILABLE, text = "down"): RpcError[] =>
    Array.from({ length: count }, () => new RpcError(code, text));

  test("reads from the start and puts alone, backing off from 2 s to 256 s, with a reset after a success", async () => {
    const registry = new Registry("1");
    registry.failures.set("size", failures(9));
    registry.failures.set("members", failures(1));
    registry.failures.set("put", failures(2, 3, "etcdserver: user name is empty"));
    const registration = register(registry);
    await registration.cluster;
    expect(registration.waited).toEqual([2, 4, 8, 16, 32, 64, 128, 256, 256, 256, 2, 4].map((s) => s * 1000));
    expect(registry.calls.slice(9)).toEqual([
      "size",
      "members",
      "size",
      "members",
      "put",
      "put",
      "put",
      "size",
      "members",
    ]);
  });

  test("a broken watch by reading the list again, without missing or repeating a member", async () => {
    const registry = new Registry("2");
    const registration = register(registry);
    registry.watches.push([]);
    registry.failures.set("watch 4", [new RpcError(1, "the watch was cancelled: history is compacted")]);
    const { cluster } = registration;
    await expect.poll(() => registry.calls).toContain("watch 4");
    registry.store(getMemberKey(2), getMemberValue(2));
    expect((await cluster).text).toBe([1, 2].map(getMemberValue).join(","));
  });

  test("by reading the list again after a member is deleted", async () => {
    const registry = new Registry("3");
    registry.store(getMemberKey(2), getMemberValue(2));
    registry.watches.push([{ type: "delete", key: getMemberKey(2), value: "", createRevision: 0 }]);
    const registration = register(registry, { abortAfter: 1 });
    await expect(registration.cluster).rejects.toThrow("told to stop");
    expect(registry.calls).toEqual([
      "size",
      "members",
      "put",
      "size",
      "members",
      "watch 5",
      "size",
      "members",
      "watch 5",
    ]);
  });

  test("until it is canceled", async () => {
    const registry = new Registry();
    registry.failures.set("size", failures(9));
    await expect(register(registry, { abortAfter: 3 }).cluster).rejects.toThrow("told to stop");
  });
});

describe("a v3 registration fails", () => {
  test.each(["0", "-1", "abc", "1.5", "0x2", "", "99999999999"])("for the invalid size %j", async (size) => {
    expect((await catchRejection(register(new Registry(size)))).message).toMatch(
      /^discovery: size key is bad/,
    );
  });

  test("when the token has no size key", async () => {
    const registry = new Registry();
    registry.pairs = [];
    expect((await catchRejection(register(registry))).message).toMatch(
      /^discovery: size key not found: .*etcdctl put/,
    );
  });

  test("when the discovery service reports the token as not found", async () => {
    const registry = new Registry();
    registry.failures.set("size", [new RpcError(5, "this token expired")]);
    expect(await catchRejection(register(registry))).toMatchObject({
      code: "refused_by_service",
      message: "discovery: this token expired",
    });
  });

  test("without registering when the cluster is full", async () => {
    const registry = new Registry("1");
    registry.store(getMemberKey(2), getMemberValue(2));
    expect(await catchRejection(register(registry))).toBeInstanceOf(ClusterFullError);
    expect(registry.calls).toEqual(["size", "members"]);
  });

  test("when it loses the race for the last slot", async () => {
    const registry = new Registry("1");
    const put = registry.put.bind(registry);
    registry.put = async (key, value) => {
      registry.store(getMemberKey(2), getMemberValue(2));
      await put(key, value);
    };
    expect((await catchRejection(register(registry))).message).toMatch(/^discovery: cluster is full/);
  });

  test("when another member has the same name or URL", async () => {
    const sameName = new Registry();
    sameName.store(getMemberKey(2), `m1=${getPeerUrl(2)}`);
    expect((await catchRejection(register(sameName))).code).toBe("duplicate_name");
    const sameUrl = new Registry();
    sameUrl.store(getMemberKey(2), `m2=${getPeerUrl(1)}`);
    expect((await catchRejection(register(sameUrl))).code).toBe("duplicate_url");
    expect(sameUrl.calls).not.toContain("put");
  });

  test("when the discovery service rejects the registration", async () => {
    const registry = new Registry();
    registry.failures.set("put", [new RpcError(9, 'member "m9" used a discovery URL (v2)')]);
    expect(await catchRejection(register(registry))).toMatchObject({
      code: "refused_by_service",
      message: 'discovery: member "m9" used a discovery URL (v2)',
    });
  });
});

describe("a member whose ID is already registered with a v3 token", () => {
  const registered = (size: string): Registry => {
    const registry = new Registry(size);
    registry.store(getMemberKey(1), getMemberValue(1));
    return registry;
  };

  test("resumes if its data directory has the registration mark", async () => {
    const registry = registered("1");
    const registration = register(registry, { marked: true });
    expect((await registration.cluster).text).toBe(getMemberValue(1));
    expect(registry.calls).toEqual(["size", "members"]);
  });

  test("registers again if the cluster is incomplete, and is rejected once it is complete", async () => {
    const waiting = registered("2");
    const registration = register(waiting, { abortAfter: 1 });
    await expect(registration.cluster).rejects.toThrow("told to stop");
    expect(waiting.calls).toContain("put");
    expect((await catchRejection(register(registered("1")))).message).toMatch(
      /^discovery: found duplicate id/,
    );
  });

  test("fails with duplicate_url if the registered name differs", async () => {
    const registry = new Registry();
    registry.store(getMemberKey(1), `other=${getPeerUrl(1)}`);
    expect((await catchRejection(register(registry))).code).toBe("duplicate_url");
  });

  test("fails with member_removed if the registration is then deleted", async () => {
    const registry = new Registry();
    const put = registry.put.bind(registry);
    registry.put = async (key, value) => {
      await put(key, value);
      registry.pairs = registry.pairs.filter((pair) => pair.key !== key);
    };
    expect((await catchRejection(register(registry))).code).toBe("member_removed");
  });
});
