/**
 * Sends well-formed random calls of every v3 method to a real member in this process. Any status is fine, except for an
 * unexpected exception. The member must keep running, and must have the same keys after a restart.
 */

import { deepStrictEqual } from "node:assert";
import { create } from "@bufbuild/protobuf";
import { Registry } from "@prometheus-io/client";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { RangeResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmRequestSchema,
  RangeRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { awaitWholeMessage, type Methods } from "#etcd-api/server/service.ts";
import { SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createV3Api } from "#node/api/v3/api.ts";
import { formatJsonResponse } from "#node/api/v3/gateway/json-response.ts";
import type { RunningNode } from "#node/member/start.ts";
import { Random } from "#test/sim/random.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { TestCall, TestStream } from "#test/unit/node/api/v3/support/calls.ts";
import { failIfBootstrapped, Lab, newCluster } from "#test/unit/node/member/running.ts";
import { drawMessage } from "./random-message.ts";

const CALLS = 800;
/** The oldest stream or waiting call is cancelled when more than this many are open. */
const OPEN_CALLS_MAX = 8;
const FLAGS = ["--unsafe-no-fsync", "--bcrypt-cost=4"];

/** These calls may wait for another call, so the fuzzer does not wait for them. */
const BLOCKING = /\/(?:Lock|Campaign)$/;

/** Calls that start a thread are rare, because each costs as much as a hundred others. */
function getWeight(path: string): number {
  if (/\/(?:Hash|HashKV|Snapshot|Defragment|Compact)$/.test(path)) return 1;
  return /\.KV\/|Watch$|LeaseGrant$/.test(path) ? 120 : 20;
}

export async function fuzzV3Calls(seed: number): Promise<number> {
  const lab = new Lab();
  try {
    const place = await lab.reserveSlot("fuzzed");
    const node = await lab.start(place, newCluster([place]), FLAGS);
    await whileRunning(node, node.ready);
    await whileRunning(node, sendCalls(new Random(seed), node));
    const { revision } = node.v3.node.machine.kv;
    const before = readKeysAt(node, revision);
    await node.stop();
    const restarted = await lab.start(place, failIfBootstrapped, FLAGS);
    await whileRunning(restarted, restarted.ready);
    deepStrictEqual(readKeysAt(restarted, revision), before);
    return CALLS;
  } finally {
    await lab.end();
  }
}

async function whileRunning(node: RunningNode, work: Promise<void>): Promise<void> {
  const cause = await Promise.race([work, node.stopped]);
  if (cause !== undefined) throw new Error("the member stopped", { cause });
}

function readKeysAt({ v3 }: RunningNode, revision: number): Uint8Array {
  const everything = create(RangeRequestSchema, {
    key: Uint8Array.of(0),
    rangeEnd: Uint8Array.of(0),
    revision: BigInt(revision),
  });
  return encodeMessage(RangeResultSchema, { ...v3.node.machine.kv.range(everything), header: undefined });
}

async function sendCalls(random: Random, { v3: operations }: RunningNode): Promise<void> {
  const { node } = operations;
  const findings: unknown[] = [];
  const api = createV3Api({
    operations,
    tokens: { simple: new SimpleTokens(300_000), jwt: undefined },
    // Calls name their user by certificate, so they still get through once a random call has enabled auth.
    clientCertAuth: true,
    bcryptCost: 4,
    maxTxnOps: 128,
    maxRequestBytes: 1_572_864,
    watchProgressMs: 600_000,
    quotaBytes: Number.POSITIVE_INFINITY,
    stopGrpcOnDefrag: false,
    slowCallMs: 300,
    isExtensive: false,
    registry: new Registry(),
    logger: createLogger("error", (line) => findings.push(line)),
  });
  const paths = METHODS.map(getMethodPath).flatMap((path) =>
    Array.from({ length: getWeight(path) }, () => path),
  );
  const open: TestCall[] = [];
  for (let count = 0; count < CALLS && findings.length === 0; count += 1) {
    const path = random.pick(paths);
    const call = new TestCall(path, {}, random.chance(850) ? "root" : random.pick(["u", ""]));
    const done = sendCall(random, api.methods, call).catch((error: unknown) => {
      if (!(error instanceof RpcError)) findings.push(error);
    });
    if (api.methods.get(path)?.type === "unary" && !BLOCKING.test(path)) await done;
    else if (open.push(call) > OPEN_CALLS_MAX) open.shift()?.cancel();
    // If an alarm stayed raised, the member would reject most of the remaining calls.
    if (random.chance(100)) await disarmAlarms(node);
  }
  for (const call of open) call.cancel();
  api.close();
  deepStrictEqual(findings, []);
}

async function disarmAlarms(node: RunningNode["v3"]["node"]): Promise<void> {
  const { alarms } = await node.propose("alarm", create(AlarmRequestSchema));
  for (const { memberID, alarm } of alarms)
    await node.propose(
      "alarm",
      create(AlarmRequestSchema, { action: AlarmRequest_AlarmAction.DEACTIVATE, memberID, alarm }),
    );
}

async function sendCall(random: Random, methods: Methods, call: TestCall): Promise<void> {
  const method = must(methods.get(call.path), () => `${call.path} is not served`);
  const { input, output } = must(
    METHODS.find((each) => getMethodPath(each) === call.path),
    () => `${call.path} is unknown`,
  );
  // A second voting member would never start, and the cluster would lose its quorum.
  const nextRequest = (): Uint8Array =>
    encodeMessage(input, { ...drawMessage(random, input), isLearner: true });
  const stream = new TestStream(call);
  stream.room = random.pick([1, Number.POSITIVE_INFINITY]);
  if (method.type === "unary")
    formatJsonResponse(output, await awaitWholeMessage(method.handle(nextRequest(), call), call));
  else if (method.type === "server_stream") method.open(nextRequest(), stream);
  else {
    const requests = Array.from({ length: random.between(1, 5) }, nextRequest);
    method.open(stream);
    for (const message of requests) stream.send(message);
  }
}
