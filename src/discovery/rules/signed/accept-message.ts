/** Decides what a verified message does to its token. Like cluster-rules.ts, it throws a RefusedError or returns the new state. */
import { formatDuration } from "#lib/flags/flags.ts";
import { REPORT_INTERVAL_MS, unhealthyMembers } from "#wire/signed/judge-health.ts";
import {
  CLOCK_SKEW_MAX_MS,
  type Deletion,
  type Descriptor,
  isNewer,
  type Message,
  RECOVERY_MESSAGES_MAX,
  RECOVERY_VALID_MS,
  type RecoveryMessage,
  type Report,
  type SignedRegistration,
  sameMembers,
} from "#wire/signed/messages.ts";
import { type Cluster, isSealed, type SignedMessages, type Token, type Tombstone } from "../cluster.ts";
import {
  checkSize,
  createCluster,
  deletionOf,
  isCluster,
  type Moment,
  type Outcome,
  type Rules,
  refuseGone,
  registerMember,
  type TokenState,
  VALUES_LENGTH_MAX,
} from "../cluster-rules.ts";
import { memberIdOf } from "../member-id.ts";
import { parsePeerUrl } from "../peer-url.ts";
import { refuse } from "../refusal.ts";
import type { RegisterRequest, SignedRequest } from "../requests.ts";
import { placesOf, usePrepaidMessage } from "../stored-size.ts";
import { wantedSizeOf } from "./current-members.ts";
import { anyMessageIn, descriptorOf, messageIn, reportOf } from "./stored-messages.ts";

/** A report after this pause is free. Where the store keeps old versions, the sender pays for more frequent ones. */
const FREE_REPORT_MS = 3_600_000;
/** A report may exceed `--max-size` by this many members, because a replacement can join before the old member leaves. */
const SPARE_MEMBERS = 2;

export interface SignedMoment extends Moment {
  /** The system's clock in milliseconds since 1970, as in the Date header. `now` ignores a correction for an hour. */
  readonly systemNow: number;
}

type Live = Cluster & { readonly signed: SignedMessages };

/** Returns false for a custom token that took this name before signed tokens existed. */
export function isSignedCluster(state: TokenState): state is Live {
  return isCluster(state) && state.signed !== undefined;
}

/** Whether the cluster should report although nothing has changed. */
export function isReportDue(cluster: Cluster, now: number): boolean {
  return hasPaused(cluster, now, REPORT_INTERVAL_MS);
}

/** Half of the token's remaining life also counts as a pause. */
function hasPaused(
  { signed, expiresAt = Number.POSITIVE_INFINITY }: Cluster,
  now: number,
  pauseMs: number,
): boolean {
  const at = signed?.reportedAt;
  return at !== undefined && Math.abs(now - at) >= Math.min(pauseMs, (expiresAt - at) / 2);
}

/** @param state The token's state, with expiry applied. */
export function acceptMessage(
  rules: Rules,
  state: TokenState,
  request: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const { message } = request;
  if (!isSignedCluster(state)) return create(rules, isCluster(state) ? undefined : state, request, moment);
  switch (message.purpose) {
    case "descriptor":
      return { state };
    case "registration":
      return register(state, message, request, moment);
    case "report":
      return follow(rules, state, message, request, moment);
    case "deletion":
      return retire(rules, state, message, moment);
    case "rollCall":
    case "offer":
    case "order":
      return relay(state, message, request, moment);
    default:
      return message satisfies never;
  }
}

function create(
  rules: Rules,
  tombstone: Tombstone | undefined,
  request: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const { message, envelope } = request;
  if (message.purpose !== "descriptor" && message.purpose !== "report") return refuseGone(tombstone);
  if (tombstone?.reason === "deleted" && (message.purpose === "report" || message.time <= tombstone.at))
    refuseGone(tombstone);
  if (message.purpose === "report" || message.time > moment.systemNow) checkClock(message, moment);
  else if (moment.systemNow - message.time > CLOCK_SKEW_MAX_MS) {
    // A descriptor without a window is valid only while its time is current.
    if (message.foundUntil === 0) checkClock(message, moment);
    checkWindow(message, moment);
  }
  const { token, size, label, domain, clientPort, srvName } = message;
  const settings = { size, label, clientPort, srvName, domain };
  const cluster: Live = {
    ...createCluster(rules, token as Token, { ...settings, caller: request.creator(), baseUrl: "" }, moment),
    kind: "signed",
    signed: { registrations: [], ...(message.purpose === "descriptor" && { descriptor: envelope }) },
  };
  if (message.purpose === "descriptor") return { state: cluster, events: 1 };
  const { state } = follow(rules, { ...cluster, expiresAt: undefined }, message, request, moment);
  return { state, events: 1 };
}

/** Returns the registration as the discovery protocols would carry it. Its ID stands for its URLs: see `withFinalIds`. */
export function registerRequestOf(
  { token, name, peerUrls }: SignedRegistration,
  from: string,
): RegisterRequest {
  return {
    token: token as Token,
    protocol: "v3",
    id: memberIdOf(peerUrls, token),
    value: peerUrls
      .toSorted()
      .map((url) => `${name}=${url}`)
      .join(","),
    from,
    discoveryUrls: [],
  };
}

function register(
  cluster: Live,
  message: SignedRegistration,
  { envelope, from }: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const descriptor = descriptorOf(cluster);
  if (descriptor === undefined || isSealed(cluster)) return { state: cluster };
  const request = registerRequestOf(message, from);
  const earlier =
    cluster.signed.registrations[cluster.members.findIndex(({ value }) => value === request.value)];
  // This comes first, so that a stranger's replay does not even leave a refusal.
  if (earlier !== undefined && message.time <= messageIn("registration", earlier).time)
    return { state: cluster };
  checkClock(message, moment);
  checkWindow(descriptor, moment);
  const plan = registerMember(cluster, request, moment);
  const registrations = cluster.signed.registrations.toSpliced(plan.rank, 1, envelope);
  const length = registrations.reduce((sum, each) => sum + each.message.length, 0);
  if (length > VALUES_LENGTH_MAX)
    refuse(
      "too_many_members",
      `the registrations would be ${length} characters long, more than ${VALUES_LENGTH_MAX} for one token: give each member one short peer URL`,
    );
  const state = { ...plan.cluster, signed: { ...cluster.signed, registrations } };
  const isFounder = plan.created && plan.rank < placesOf(cluster);
  return { ...prepay(state, isFounder, moment.now), events: plan.created ? 1 : 0, plan };
}

function follow(
  rules: Rules,
  cluster: Live,
  report: Report,
  { envelope, from }: SignedRequest,
  { now, nextIndex }: Moment,
): Outcome {
  const last = reportOf(cluster);
  if (last !== undefined && !isNewer(report, last))
    refuse(
      "report_stale",
      `the token has report ${last.sequence} of generation ${last.generation}, so report ${report.sequence} of generation ${report.generation} is not newer; read the token and the members again`,
    );
  if (last !== undefined && last.clusterId !== report.clusterId) checkThisLife(cluster, report);
  // A lower --max-size must not stop the reports of an existing cluster.
  if (report.size !== wantedSizeOf(cluster)) checkSize(rules, report.size);
  const membersMax = Math.max(rules.maxSize, report.size) + SPARE_MEMBERS;
  if (report.members.length > Math.max(membersMax, last?.members.length ?? 0))
    refuse(
      "size_out_of_range",
      `the report has ${report.members.length} members, more than ${membersMax}; remove members, or ask the operator to raise --max-size`,
    );
  for (const { peerUrls, clientUrls } of report.members) {
    for (const url of peerUrls) parsePeerUrl(url);
    for (const url of clientUrls) parsePeerUrl(url, "client");
  }
  // A report of the next generation ends a recovery.
  const { recovery: relayed = [], ...kept } = cluster.signed;
  const recovery = relayed.filter(
    (each) => last?.generation === report.generation && anyMessageIn(each).time > now - RECOVERY_VALID_MS,
  );
  const state = {
    ...cluster,
    expiresAt: expiryAfterReport(rules, cluster, now),
    sealedIndex: cluster.sealedIndex ?? nextIndex,
    signed: {
      ...kept,
      ...(recovery.length > 0 && { recovery }),
      report: envelope,
      reportedAt: now,
      reportedFrom: from,
    },
  };
  const isFree = hasPaused(cluster, now, FREE_REPORT_MS);
  const isRenewal = last?.size === report.size && sameMembers(report.members, last.members);
  if (!isRenewal) return { ...prepay(state, isFree, now), events: 1 };
  // The prepaid messages are kept for changes of the members. Only other records raise the DNS serial.
  const hasSameRecords = unhealthyMembers(report.health).join() === unhealthyMembers(last.health).join();
  return { state, isPrepaid: isFree, events: hasSameRecords ? 0 : 1 };
}

/** Keeps a message of a recovery for the operator and the machines, which alone interpret it. */
function relay(
  cluster: Live,
  message: RecoveryMessage,
  { envelope }: SignedRequest,
  moment: SignedMoment,
): Outcome {
  checkClock(message, moment);
  const slotOf = (each: Message): string => (each.purpose === "offer" ? each.machine : each.purpose);
  const { recovery: all = [] } = cluster.signed;
  const earlier = all.find((each) => slotOf(anyMessageIn(each)) === slotOf(message));
  if (earlier !== undefined && anyMessageIn(earlier).time >= message.time) return { state: cluster };
  // A roll call makes all earlier offers obsolete, and their replays must not use up its places.
  const call = all.map(anyMessageIn).find(({ purpose }) => purpose === "rollCall");
  if (message.purpose === "offer" && message.call < (call?.time ?? 0)) return { state: cluster };
  const others = all.filter(
    (each) => each !== earlier && !(message.purpose === "rollCall" && anyMessageIn(each).purpose === "offer"),
  );
  const offers = others.filter((each) => anyMessageIn(each).purpose === "offer").length;
  if (message.purpose === "offer" && offers >= RECOVERY_MESSAGES_MAX - 2)
    refuse(
      "too_many_members",
      `${offers} machines have answered the roll call; stop the spare ones, and run \`quorate recover\` again`,
    );
  return { state: { ...cluster, signed: { ...cluster.signed, recovery: [...others, envelope] } } };
}

/** @param isFree Whether the change is prepaid without using one of the token's prepaid messages. */
function prepay(state: Live, isFree: boolean, now: number): Outcome {
  const busyUntil = isFree ? undefined : usePrepaidMessage(state.signed.busyUntil, now);
  if (busyUntil === undefined) return { state, isPrepaid: isFree };
  return { state: { ...state, signed: { ...state.signed, busyUntil } }, isPrepaid: true };
}

function retire(rules: Rules, cluster: Live, deletion: Deletion, moment: SignedMoment): Outcome {
  checkClock(deletion, moment);
  checkThisLife(cluster, deletion);
  return { state: deletionOf(rules, cluster, moment.now), events: 1 };
}

/** A report does not undo an extension. */
function expiryAfterReport(
  { reportTtlMs }: Rules,
  { domain, expiresAt = 0 }: Cluster,
  now: number,
): number | undefined {
  if (reportTtlMs === undefined || domain !== undefined) return undefined;
  return Math.max(expiresAt, now + Math.round(reportTtlMs));
}

/** Anybody with the URL can read a message, and must not be able to use it much later. */
function checkClock({ purpose, time }: Message, { systemNow }: SignedMoment): void {
  if (Math.abs(time - systemNow) <= CLOCK_SKEW_MAX_MS) return;
  refuse(
    "wrong_clock",
    `the ${purpose} was signed at ${isoTime(time)}, but the service's clock says ${isoTime(systemNow)}, and the two may differ by ${formatDuration(CLOCK_SKEW_MAX_MS)}; correct the wrong clock, and try again`,
  );
}

/** A token that was deleted and created again must not obey a replayed message of its earlier life. */
function checkThisLife(cluster: Cluster, { purpose, time }: Message): void {
  const createdAt = descriptorOf(cluster)?.time ?? 0;
  if (time >= createdAt) return;
  refuse(
    "wrong_clock",
    `the ${purpose} was signed at ${isoTime(time)}, before the token was created at ${isoTime(createdAt)}; check this machine's clock, and try again`,
  );
}

function checkWindow({ foundUntil }: Descriptor, { systemNow }: SignedMoment): void {
  if (systemNow <= foundUntil) return;
  refuse(
    "window_ended",
    `${foundUntil === 0 ? "this token has no founding window" : `the founding window ended at ${isoTime(foundUntil)}`}; for a new cluster, get a token with \`quorate new --signed\`; for a running one, use \`quorate adopt\``,
  );
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
