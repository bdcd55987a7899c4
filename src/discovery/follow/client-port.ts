/** Asks a member's client port, with calls that leave no trace in etcd. Source: etcd `server/etcdserver/api/v3rpc`. */
import { type CallOptions, type CallOutcome, callOnce } from "#etcd-api/client/call-once.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { Code, RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { Reader } from "#etcd-api/proto/wire.ts";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import type { Alarm, ClientAnswer, MemberStatus } from "../rules/follow/look.ts";
import { isRefusal } from "./connect-failure.ts";

const STATUS = "/etcdserverpb.Maintenance/Status";
const HEALTH = "/grpc.health.v1.Health/Check";
/** Further alarms are dropped. This is enough for both kinds at each of eight members. */
const ALARMS_MAX = 16;
/** Protobuf's text format, which omits an ID of 0, and varies its spaces on purpose. */
const ALARM = /^(?:memberID:(\d{1,20}) +)?alarm:([A-Z\d_]{1,16}) *$/;
/** A member that starts or stops may give these for a moment. */
const PASSING_CODES = new Set<number>([Code.unavailable, Code.canceled, Code.deadlineExceeded]);

/** @throws EnvironmentError for a failure of our own. */
export async function askClientPort(
  target: DialTarget,
  wantsUser: boolean,
  options: CallOptions,
): Promise<ClientAnswer> {
  if (!wantsUser) {
    const status = await callOnce(target, STATUS, [], options);
    if (status.type === "response") return parseStatus(status.message) ?? { type: "locked" };
    if (!isUserWanted(status)) return classifyFailure(status);
  }
  // The metadata makes a member without a leader refuse the call, so any response means that it has one.
  const health = await callOnce(target, HEALTH, ["hasleader", "true"], options);
  return health.type === "response" ? { type: "health", hasLeader: true } : classifyFailure(health);
}

/** The code differs between releases, and so does the prefix of the text. */
function isUserWanted(outcome: CallOutcome): boolean {
  return outcome.type === "error" && /: (?:user name is empty|permission denied)$/.test(outcome.text);
}

function classifyFailure(outcome: Exclude<CallOutcome, { type: "response" }>): ClientAnswer {
  if (outcome.type === "mute") return outcome;
  if (outcome.type === "garbage") return { type: "locked" };
  if (outcome.type === "error") {
    if (outcome.text === RPC_ERRORS.noLeader.message) return { type: "health", hasLeader: false };
    const isPassing =
      PASSING_CODES.has(outcome.code) || outcome.text === RPC_ERRORS.learnerUnsupported.message;
    return { type: isPassing ? "unclear" : "locked" };
  }
  if (isRefusal(outcome.cause)) return { type: "refused" };
  if (!outcome.wasConnected) return { type: "unclear" };
  return { type: /^(?:ERR_SSL_|EPROTO$)/.test(getErrorCode(outcome.cause)) ? "locked" : "closed" };
}

/** Reads a `StatusResponse` by its field numbers, because the generated schemas would slow down the service's start. */
function parseStatus(message: Uint8Array): MemberStatus | undefined {
  const status = { version: "", dbBytes: 0, leader: 0n, raftIndex: 0n, clusterId: 0n, revision: 0n };
  const errors = new Set<string>();
  try {
    for (const reader = new Reader(message, "status"); reader.next();) {
      if (reader.field === 1) {
        for (const header = reader.message("header"); header.next();) {
          if (header.field === 1) status.clusterId = header.uint64();
          else if (header.field === 3) status.revision = header.uint64();
          else header.skip();
        }
      } else if (reader.field === 2) status.version = reader.latin1();
      else if (reader.field === 3) status.dbBytes = reader.uint();
      else if (reader.field === 4) status.leader = reader.uint64();
      else if (reader.field === 5) status.raftIndex = reader.uint64();
      else if (reader.field === 8) errors.add(reader.latin1());
      else reader.skip();
    }
  } catch (error) {
    if (error instanceof RefusedError) return undefined;
    throw error;
  }
  const { clusterId, leader, version, ...counts } = status;
  if (clusterId === 0n) return undefined;
  return {
    type: "status",
    clusterId: formatId(clusterId),
    leaderId: leader === 0n ? undefined : formatId(leader),
    version: checkVersion(version),
    ...counts,
    alarms: [...errors].flatMap(parseAlarm).slice(0, ALARMS_MAX),
  };
}

/** A member chooses this text, and the service stores it. Returns undefined unless it looks like a version. */
export function checkVersion(text: string): string | undefined {
  return /^\d[\w.+-]{0,31}$/.test(text) ? text : undefined;
}

function parseAlarm(text: string): Alarm[] {
  const [, id = "0", type] = ALARM.exec(text) ?? [];
  return type === undefined || BigInt(id) >= 2n ** 64n ? [] : [{ member: formatId(BigInt(id)), type }];
}
