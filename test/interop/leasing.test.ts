/** Proxies that lease keys from each other, ours and etcd's with one prefix: who reads through them sees one copy of the data. */
import { expect, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import {
  CompareTarget,
  type DeleteRangeResponse,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type PutResponse,
  type RangeResponse,
  type TxnResponse,
} from "../../src/wire/proto/gen/rpc.ts";
import { decoded } from "../../src/wire/proto/wire.ts";
import { type Random, seededRandom } from "../discovery/torture/random.ts";
import { checkHistory } from "../linearizability/history.ts";
import { Recorder } from "../linearizability/recorder.ts";
import type { Call, Outcome } from "../linearizability/register.ts";
import { both, type EtcdBinaries, etcd35, quorateNode } from "./support/binaries.ts";
import { etcdctl, startLoner } from "./support/etcd.ts";
import { eventually } from "./support/eventually.ts";
import { startGrpcProxy } from "./support/grpc-proxy.ts";
import { openLab } from "./support/lab.ts";
import { type Ask, ask } from "./v3-differential/rpcs.ts";
import { Server } from "./v3-differential/server.ts";

const FLAGS = ["--experimental-leasing-prefix=leases/"];
/** So many that most are read often before they are written again. */
const KEYS = 30;
const CALLS = 120;

interface Client {
  readonly name: string;
  readonly proxy: Server;
  readonly random: Random;
  readonly recorder: Recorder;
  /**
   * Writes by transactions only. etcd's leasing does a put or a delete twice where it does not own the key, and answers
   * for the second time.
   */
  readonly isEtcd: boolean;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function found(message: object): Outcome {
  const kv = decoded((message as RangeResponse).kvs[0]);
  if (kv === undefined) return { type: "absent" };
  return { type: "read", value: new TextDecoder().decode(kv.value), index: kv.modRevision };
}

function done(message: object): Outcome {
  return { type: "done", index: (message as PutResponse).header?.revision ?? 0 };
}

function swapped(message: object): Outcome {
  const { succeeded, responses } = message as TxnResponse;
  const there = succeeded
    ? done(message)
    : found(must(responses[0]?.responseRange, () => "it reads the key"));
  return there.type === "read" ? { ...there, type: "refused" } : there;
}

function deleted(message: object): Outcome {
  return (message as DeleteRangeResponse).deleted === 0 ? { type: "absent" } : done(message);
}

async function work({ name, proxy, random, recorder, isEtcd }: Client): Promise<void> {
  /** When it saw a key last. */
  const seen = new Map<string, number>();
  for (let at = 0; at < CALLS; at++) {
    const path = `k${random.below(KEYS)}`;
    const key = bytes(path);
    const value = `${name}-${at}`;
    const record = (call: Call, request: Ask, outcomeOf: (message: object) => Outcome): Promise<unknown> =>
      recorder.record(name, path, call, async () => {
        const answer = await proxy.ask(request);
        if (answer.type === "refused") throw new Error(`${name}: ${request.text}: ${answer.text}`);
        const outcome = outcomeOf(answer.message);
        if (outcome.type === "read") seen.set(path, outcome.index);
        return outcome;
      });
    const get = newRangeRequest({ key });
    const put = newPutRequest({ key, value: bytes(value) });
    const success = [newRequestOp({ requestPut: put })];
    const kind = random.below(isEtcd ? 18 : 20);
    if (kind < 16) {
      await record({ type: "read" }, ask("range", encodeRangeRequest, get), found);
    } else if (kind === 16) {
      await record({ type: "write", value }, ask("txn", encodeTxnRequest, newTxnRequest({ success })), done);
    } else if (kind === 17) {
      const prevIndex = seen.get(path) ?? 1;
      const compare = [newCompare({ key, target: CompareTarget.mod, modRevision: prevIndex })];
      const failure = [newRequestOp({ requestRange: get })];
      const swap = { type: "compareAndSwap", prevValue: undefined, prevIndex, value } as const;
      await record(swap, ask("txn", encodeTxnRequest, newTxnRequest({ compare, success, failure })), swapped);
    } else if (kind === 18) {
      await record({ type: "write", value }, ask("put", encodePutRequest, put), done);
    } else {
      const request = ask("deleteRange", encodeDeleteRangeRequest, newDeleteRangeRequest({ key }));
      await record({ type: "delete" }, request, deleted);
    }
  }
}

test("clients of four proxies see one copy of the keys", async (context) => {
  const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
  const { clientUrl } = await startLoner(lab, etcd, "a");
  const kinds: readonly EtcdBinaries[] = [ours, ours, etcd, etcd];
  const proxies = await Promise.all(kinds.map(async (kind) => startGrpcProxy(lab, kind, [clientUrl], FLAGS)));
  const recorder = new Recorder();
  const clients = proxies.flatMap(({ address }, at) => {
    const proxy = new Server(address);
    lab.onClose(() => proxy.close());
    const isEtcd = kinds[at] === etcd;
    return [1, 2].map((number): Client => {
      const random = seededRandom(at * 10 + number);
      return { name: `${at}.${number}`, proxy, random, recorder, isEtcd };
    });
  });
  await Promise.all(clients.map(work));
  expect(checkHistory(recorder.history)).toEqual({
    type: "linearizable",
    operations: CALLS * clients.length,
  });
});

test.for([
  ["an etcd", etcd35],
  ["a quorate node", quorateNode],
] as const)(
  "what is leased is read without %s, and given back when others write",
  async ([, before], context) => {
    const [lab, [etcd, [member, ours]]] = openLab(context, both(etcd35, both(before, quorateNode)));
    const { clientUrl, program } = await startLoner(lab, member, "a");
    const [one, other] = [
      await startGrpcProxy(lab, ours, [clientUrl], FLAGS),
      await startGrpcProxy(lab, etcd, [clientUrl], FLAGS),
    ];
    const run = (url: string, ...command: string[]): Promise<string> =>
      etcdctl(lab, etcd, [url], "3", ...command);
    const owned = (): Promise<string> => run(clientUrl, "get", "leases/", "--prefix", "--keys-only");
    await run(one.url, "put", "k", "1");
    await eventually("the key is leased", async () => {
      await run(one.url, "get", "k");
      return (await owned()) === "leases/k" || undefined;
    });
    program.kill("SIGSTOP");
    expect(await run(one.url, "get", "k")).toBe("k\n1");
    program.kill("SIGCONT");
    expect(await run(other.url, "put", "k", "2")).toBe("OK");
    expect(await run(one.url, "get", "k")).toBe("k\n2");

    // Of a proxy that has died, the lease has to end before others may write.
    await eventually("the key is leased again", async () => {
      await run(one.url, "get", "k");
      return (await owned()) === "leases/k" || undefined;
    });
    await one.program.stop("SIGKILL");
    const written = run(other.url, "put", "k", "3");
    await eventually(
      "the writer asks for the key",
      async () => (await run(clientUrl, "get", "leases/k", "--print-value-only")) === "REVOKE" || undefined,
    );
    expect(await run(clientUrl, "get", "k", "--print-value-only")).toBe("2");
    const [, lease = ""] = /"lease":(\d+)/.exec(await run(clientUrl, "get", "leases/k", "-w", "json")) ?? [];
    await run(clientUrl, "lease", "revoke", BigInt(lease).toString(16));
    expect(await written).toBe("OK");
  },
);

test("a proxy that is stopped gives back all that it has leased", async (context) => {
  const [lab, [etcd, ours]] = openLab(context, both(etcd35, quorateNode));
  const { clientUrl } = await startLoner(lab, etcd, "a");
  const { url, program } = await startGrpcProxy(lab, ours, [clientUrl], FLAGS);
  const leased = (): Promise<string> =>
    etcdctl(lab, etcd, [clientUrl], "3", "get", "leases/", "--prefix", "--keys-only");
  await eventually("a key is leased", async () => {
    await etcdctl(lab, etcd, [url], "3", "get", "k");
    return (await leased()) === "leases/k" || undefined;
  });
  await program.stop();
  expect(await leased()).toBe("");
});
