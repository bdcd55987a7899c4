/** Decides what a verified message does to its token. Like cluster-rules.ts, it throws a RefusedError or returns the new state. */

import { formatDuration } from "#lib/flags/flags.ts";
import { REPORT_INTERVAL_MS, unhealthyMembers } from "#wire/signed/judge-health.ts";
import { checkFounderProtection } from "#wire/signed/judge-protection.ts";
import {
  CLOCK_SKEW_MAX_MS,
  type Deletion,
  type Descriptor,
  isNewer,
  type Message,
  type Report,
  type SignedRegistration,
  sameMembers,
} from "#wire/signed/messages.ts";
import { isTwin, supersedes } from "#wire/signed/supersedes.ts";
import { checkDomain } from "../check-domain.ts";
import { type Cluster, isSealed, type SignedCluster, type Token, type Tombstone } from "../cluster.ts";
import {
  checkSize,
  createCluster,
  deletionOf,
  isCluster,
  type Outcome,
  type Rules,
  refuseGone,
  registerMember,
  type SignedMoment,
  type TokenState,
  VALUES_LENGTH_MAX,
} from "../cluster-rules.ts";
import { memberIdOf } from "../member-id.ts";
import { parsePeerUrl } from "../peer-url.ts";
import { refuse } from "../refusal.ts";
import type { RegisterRequest, SignedRequest } from "../requests.ts";
import { placesOf, usePrepaidMessage } from "../storage/stored-size.ts";
import { acceptAnnouncement, dropExpired } from "./accept-announcement.ts";
import { wantedSizeOf } from "./current-members.ts";
import { descriptorOf, messageIn, reportOf } from "./stored-messages.ts";

/**
 * A report that comes at least this long after the previous one is free of charge. In a crowded store that keeps old
 * versions, the sender is charged for more frequent reports.
 */
const FREE_REPORT_MS = 3_600_000;
/** A report may exceed `--max-size` by this many members, because a replacement can join before the old member leaves. */
const SPARE_MEMBERS = 2;

/** Returns false for a custom token that took this name before signed tokens existed. */
export function isSignedCluster(state: TokenState): state is SignedCluster {
  return isCluster(state) && state.signed !== undefined;
}

/** Whether the cluster should report although nothing has changed. */
export function isReportDue(cluster: Cluster, now: number): boolean {
  return hasPaused(cluster, now, REPORT_INTERVAL_MS);
}

/**
 * Whether the last report is at least `pauseMs` old, or half of the time from that report to the token's expiry has
 * passed.
 */
function hasPaused(
  { signed, expiresAt = Number.POSITIVE_INFINITY }: Cluster,
  now: number,
  pauseMs: number,
): boolean {
  const at = signed?.reportedAt;
  return at !== undefined && Math.abs(now - at) >= Math.min(pauseMs, (expiresAt - at) / 2);
}

/**
 * Applies a verified message to its token.
 * @param state The token's state, with expiry applied.
 */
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
      return claimDomain(rules, state, message, request, moment);
    case "registration":
      return register(state, message, request, moment);
    case "report":
      return follow(rules, state, message, request, moment);
    case "deletion":
      return retire(rules, state, message, moment);
    case "announcement":
      return acceptAnnouncement(rules, state, message, request.envelope, moment);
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
  const cluster: SignedCluster = {
    ...createCluster(rules, token as Token, { ...settings, caller: request.creator(), baseUrl: "" }, moment),
    kind: "signed",
    signed: { registrations: [], ...(message.purpose === "descriptor" && { descriptor: envelope }) },
  };
  if (message.purpose === "descriptor") return { state: cluster, events: 1 };
  const { state } = follow(rules, { ...cluster, expiresAt: undefined }, message, request, moment);
  return { state, events: 1 };
}

/**
 * Lets a descriptor add a domain to an existing token. This is needed when a cluster's secret is replaced, because the
 * new token can only get the domain once the old token is gone. The last report must name the same domain, so a
 * replayed descriptor gains nothing. In all other cases, a descriptor does not change an existing token.
 */
function claimDomain(
  rules: Rules,
  cluster: SignedCluster,
  descriptor: Descriptor,
  request: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const { domain } = descriptor;
  if (cluster.domain !== undefined || domain === undefined || domain !== reportOf(cluster)?.domain)
    return { state: cluster };
  checkClock(descriptor, moment);
  // Claiming a domain needs the same key as creating a token.
  request.creator();
  return {
    state: { ...cluster, domain: checkDomain(rules.allowedDomains, domain), expiresAt: undefined },
    events: 1,
  };
}

/**
 * Converts a signed registration to the request that the discovery protocols would carry. Its ID is provisional and
 * only identifies its URLs: see `withFinalIds`.
 */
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
  cluster: SignedCluster,
  message: SignedRegistration,
  { envelope, from }: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const descriptor = descriptorOf(cluster);
  if (descriptor === undefined || isSealed(cluster)) return { state: cluster };
  const stored = cluster.signed.registrations.map((each) => messageIn("registration", each));
  // Check for a replay first, so that a replayed message does not even leave a refusal on the token.
  if (stored.some((each) => supersedes(each, message))) return { state: cluster };
  checkClock(message, moment);
  checkWindow(descriptor, moment);
  // Founders check the protection themselves, but they cannot see another founder that registers at the same time.
  const others = stored.filter((each) => each.nonce !== message.nonce && !isTwin(each, message));
  if (message.protection !== undefined) checkFounderProtection(message.protection, others);
  // No member starts before the token is complete, so a founder with a new name or address can give up its old slot.
  const oldRank = stored.findIndex((each) => each.nonce === message.nonce && !isTwin(each, message));
  const members = cluster.members.filter((_, rank) => rank !== oldRank);
  const plan = registerMember({ ...cluster, members }, registerRequestOf(message, from), moment);
  const registrations = cluster.signed.registrations
    .filter((_, rank) => rank !== oldRank)
    .toSpliced(plan.rank, 1, envelope);
  const length = registrations.reduce((sum, each) => sum + each.message.length, 0);
  if (length > VALUES_LENGTH_MAX)
    refuse(
      "too_many_members",
      `the registrations would be ${length} characters long, more than ${VALUES_LENGTH_MAX} for one token: give each member one short peer URL`,
    );
  const state = { ...plan.cluster, signed: { ...cluster.signed, registrations } };
  const hasMoved = oldRank >= 0;
  const isFounder = plan.created && !hasMoved && plan.rank < placesOf(cluster);
  return { ...prepay(state, isFounder, moment.now), events: plan.created || hasMoved ? 1 : 0, plan };
}

function follow(
  rules: Rules,
  cluster: SignedCluster,
  report: Report,
  { envelope, from }: SignedRequest,
  moment: SignedMoment,
): Outcome {
  const { now, nextIndex } = moment;
  const last = reportOf(cluster);
  if (last !== undefined && !isNewer(report, last))
    refuse(
      "report_stale",
      `the token has report ${last.sequence} of generation ${last.generation}, so report ${report.sequence} of generation ${report.generation} is not newer; read the token and the members again`,
    );
  checkClock(report, moment);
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
  const { announcements: stored, ...kept } = cluster.signed;
  const announcements = dropExpired(stored, moment.systemNow);
  const state = {
    ...cluster,
    expiresAt: expiryAfterReport(rules, cluster, now),
    sealedIndex: cluster.sealedIndex ?? nextIndex,
    signed: {
      ...kept,
      ...(announcements && { announcements }),
      report: envelope,
      reportedAt: now,
      reportedFrom: from,
    },
  };
  const isFree = hasPaused(cluster, now, FREE_REPORT_MS);
  const isRenewal = last?.size === report.size && sameMembers(report.members, last.members);
  if (!isRenewal) return { ...prepay(state, isFree, now), events: 1 };
  // The members are unchanged, so do not use up a prepaid message. Raise the DNS serial only if a change in health
  // affects the DNS records.
  const hasSameRecords = unhealthyMembers(report.health).join() === unhealthyMembers(last.health).join();
  return {
    state,
    isPrepaid: isFree,
    usesSpareRoom: isReportDue(cluster, now),
    events: hasSameRecords ? 0 : 1,
  };
}

/**
 * Uses one of the token's prepaid messages for a change, if any is left.
 * @param isFree Whether the change counts as prepaid without using a message.
 */
function prepay(state: SignedCluster, isFree: boolean, now: number): Outcome {
  const busyUntil = isFree ? undefined : usePrepaidMessage(state.signed.busyUntil, now);
  if (busyUntil === undefined) return { state, isPrepaid: isFree };
  return { state: { ...state, signed: { ...state.signed, busyUntil } }, isPrepaid: true };
}

function retire(rules: Rules, cluster: SignedCluster, deletion: Deletion, moment: SignedMoment): Outcome {
  checkClock(deletion, moment);
  checkThisLife(cluster, deletion);
  return { state: deletionOf(rules, cluster, moment.now), events: 1 };
}

/**
 * Returns the token's expiry after a report. A report never shortens the lifetime, so it does not undo an extension.
 */
function expiryAfterReport(
  { reportTtlMs }: Rules,
  { domain, expiresAt = 0 }: Cluster,
  now: number,
): number | undefined {
  if (reportTtlMs === undefined || domain !== undefined) return undefined;
  return Math.max(expiresAt, now + Math.round(reportTtlMs));
}

/**
 * Rejects a message whose time is not current. Anybody with the URL can read a message, and must not be able to replay
 * it much later.
 */
function checkClock({ purpose, time }: Message, { systemNow }: SignedMoment): void {
  if (Math.abs(time - systemNow) <= CLOCK_SKEW_MAX_MS) return;
  refuse(
    "wrong_clock",
    `the ${purpose} was signed at ${isoTime(time)}, but the service's clock says ${isoTime(systemNow)}, and the two may differ by ${formatDuration(CLOCK_SKEW_MAX_MS)}; correct the wrong clock, and try again`,
  );
}

/**
 * Rejects a message from before the token's creation. If a token was deleted and created again, messages for the old
 * token must not be replayed.
 */
function checkThisLife(cluster: Cluster, { purpose, time, to }: Message): void {
  // `checkRecipient` has already checked the message's challenge, which is more reliable than comparing two clocks.
  if (to !== undefined) return;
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
