/** The jobs that compare a backup's keys with the running cluster, and write them back with ordinary transactions. */

import { setTimeout as sleep } from "node:timers/promises";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { createOwnConnector } from "#agent/member/own-connector.ts";
import type { AgentSettings } from "#agent/member/settings/agent-settings.ts";
import { type KeyState, type KeySummary, listWrittenStates } from "#agent/rules/backups/restored-keys.ts";
import type { MemberIds } from "#agent/rules/machine-status.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { EnvironmentError, hasCode, toProblem } from "#lib/errors.ts";
import { useNameServers } from "#lib/resolver.ts";
import { type KeyRow, KeyTable } from "./key-table.ts";

export interface MemberJobInput {
  readonly settings: AgentSettings;
  /** The job fails if another member answers, for example after a restore of the whole cluster. */
  readonly member: MemberIds;
  readonly tableFile: string;
}

type Operation = MessageInitShape<typeof rpc.RequestOpSchema>;

/**
 * The limits of one transaction. By default, etcd accepts 128 operations and 1.5 MiB, but the cluster's other clients
 * wait while it applies them.
 */
const BATCH = { count: 64, bytes: 256 * 1024 };
/** After this time, a job returns, so that the operator sees its progress. */
const WORK_MS = 3000;
const CALL_TIMEOUT_MS = 10_000;
/** A transaction is repeated for long enough to outlast an election, or a restart of the member. */
const RETRY = { pauseMs: 500, limitMs: 30_000 };

/** Compares some more keys with the cluster. @throws EnvironmentError not_restored */
export function compareKeys(input: MemberJobInput): Promise<KeySummary> {
  return processKeys(input, ["unread"], toRead, (row, response) => {
    const current = getPair(response);
    return { state: compareKey(row, current), seenRevision: toNumber(current?.modRevision ?? 0n) };
  });
}

function compareKey({ value }: KeyRow, current: KeyValue | undefined): KeyState {
  if (current === undefined) return "missing";
  if (current.lease !== 0n) return "leased";
  return Buffer.compare(current.value, value) === 0 ? "equal" : "changed";
}

/** Writes some more keys, each only if it is still as the comparison has found it. @throws EnvironmentError not_restored */
export function writeKeys(input: MemberJobInput & { readonly overwrites: boolean }): Promise<KeySummary> {
  return processKeys(input, listWrittenStates(input.overwrites), toWrite, (row, { response }) => {
    const txn = response.case === "responseTxn" ? response.value : undefined;
    // If the response to a transaction is lost, its repetition finds the key changed, but with the right value.
    const isRestored = txn?.succeeded || compareKey(row, getPair(txn?.responses[0])) === "equal";
    return { state: isRestored ? "restored" : "conflict", seenRevision: row.seenRevision };
  });
}

function toRead({ key }: KeyRow): Operation {
  return { request: { case: "requestRange", value: { key } } };
}

/** Each key gets a nested transaction, so that one conflict does not fail the whole batch. */
function toWrite(row: KeyRow): Operation {
  const { key, value, seenRevision } = row;
  const isUnchanged = {
    key,
    target: rpc.Compare_CompareTarget.MOD,
    result: rpc.Compare_CompareResult.EQUAL,
    targetUnion: { case: "modRevision", value: BigInt(seenRevision) },
  } as const;
  const put: Operation = { request: { case: "requestPut", value: { key, value } } };
  return {
    request: {
      case: "requestTxn",
      value: { compare: [isUnchanged], success: [put], failure: [toRead(row)] },
    },
  };
}

function getPair(result: rpc.ResponseOp | undefined): KeyValue | undefined {
  return result?.response.case === "responseRange" ? result.response.value.kvs[0] : undefined;
}

/** Sends one operation for each key with one of these states, a batch at a time, and records the key's next state. */
async function processKeys(
  input: MemberJobInput,
  states: readonly KeyState[],
  toOperation: (row: KeyRow) => Operation,
  judge: (row: KeyRow, response: rpc.ResponseOp) => Pick<KeyRow, "state" | "seenRevision">,
): Promise<KeySummary> {
  using table = new KeyTable(input.tableFile);
  using member = new RetryingMember(input);
  for (const untilMs = performance.now() + WORK_MS; performance.now() < untilMs;) {
    const rows = table.takeBatch(states, BATCH);
    if (rows.length === 0) break;
    const responses = await sendInParts(member, rows.map(toOperation));
    table.inTransaction(() => {
      for (const [at, row] of rows.entries()) {
        const response = responses[at];
        table.update({
          ...row,
          ...(response === undefined ? { state: "oversized" } : judge(row, response)),
        });
      }
    });
  }
  return table.summarize();
}

/**
 * Halves a transaction until it is within the member's limits, which may be lower than etcd's defaults.
 * @returns undefined for an operation that is too large by itself, so that one key does not hold up all the later ones.
 */
async function sendInParts(
  member: RetryingMember,
  operations: readonly Operation[],
): Promise<readonly (rpc.ResponseOp | undefined)[]> {
  const responses = await member.send(operations);
  if (responses !== undefined || operations.length === 1) return responses ?? [undefined];
  const half = Math.ceil(operations.length / 2);
  const first = await sendInParts(member, operations.slice(0, half));
  return [...first, ...(await sendInParts(member, operations.slice(half)))];
}

/** Repeats a transaction even if its outcome is unknown, which is safe because each of its writes is conditional. */
class RetryingMember {
  readonly #connect: () => Promise<MemberConnection>;
  #connection: MemberConnection | undefined;

  constructor({ settings, member }: MemberJobInput) {
    useNameServers(settings.nameServers);
    this.#connect = createOwnConnector(settings, member, new AbortController().signal);
  }

  /** Returns one response for each operation, or undefined if the transaction is too large. */
  async send(operations: readonly Operation[]): Promise<readonly rpc.ResponseOp[] | undefined> {
    const request = { success: [...operations] };
    for (const untilMs = performance.now() + RETRY.limitMs; ; await sleep(RETRY.pauseMs)) {
      try {
        this.#connection ??= await this.#connect();
        const { responses } = await this.#connection.call(
          rpc.KV.method.txn,
          request,
          performance.now() + CALL_TIMEOUT_MS,
        );
        if (responses.length === operations.length) return responses;
        throw new EnvironmentError("not_restored", "the member's response to a transaction is incomplete");
      } catch (error) {
        if (isTooLarge(error)) return undefined;
        this.close();
        if (!isTemporary(error) || performance.now() >= untilMs) throw explainFailure(error);
      }
    }
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function isTooLarge(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  // Far above etcd's own limit, gRPC rejects the message first.
  return error.is("tooManyOps") || error.is("requestTooLarge") || error.message.includes("larger than max");
}

function isTemporary(error: unknown): boolean {
  if (error instanceof EtcdError) return error.outcome !== "rejected" && !error.is("noSpace");
  return hasCode(error, "cluster_unavailable");
}

function explainFailure(cause: unknown): unknown {
  if (!(cause instanceof EtcdError)) return cause;
  const problem = `the member has failed a transaction: ${toProblem(cause).problem}`;
  return new EnvironmentError("not_restored", problem, { advice: adviseOn(cause), cause });
}

function adviseOn(error: EtcdError): string {
  if (error.is("permissionDenied") || error.is("userEmpty") || error.is("authFailed"))
    return "give `quorate join` an ETCDCTL_USER or ETCDCTL_CERT with the root role";
  return "see `quorate status`";
}
