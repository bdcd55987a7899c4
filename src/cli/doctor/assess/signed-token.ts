/** Finds the reasons why machines cannot found or join a cluster with a signed token. */

import { formatMemberValue } from "#discovery-api/client/registration/initial-cluster.ts";
import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import { isLive } from "#discovery-api/signed/messages.ts";
import { judgeReport, type ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { isMajority } from "#lib/quorum.ts";
import { assessSize, error, type Finding, type ReportSection, toErrorFinding } from "../finding.ts";
import { ADOPT_AGAIN } from "./listing.ts";
import { assessTokenService, type ServiceFacts } from "./service.ts";
import { assessToken, type ExaminedMember } from "./token.ts";

export interface SignedFacts {
  readonly type: "signed";
  readonly state: VerifiedState | RefusedError;
  /** Set if this machine's clock differs from the service's. */
  readonly wrongClock: Problem | undefined;
  readonly service: ServiceFacts | undefined;
  /** Milliseconds since 1970. */
  readonly now: number;
}

const NEW_TOKEN = "for a new cluster, get a new join URL with `quorate new --signed`";

export function assessSignedToken(
  url: string,
  facts: SignedFacts,
  self: ExaminedMember | undefined,
): ReportSection {
  const { state, wrongClock } = facts;
  const { seen, findings } =
    state instanceof RefusedError
      ? { seen: url, findings: [explainReadFailure(state)] }
      : assessState(state, facts, self);
  const clock = wrongClock === undefined ? [] : [toErrorFinding("token_clock", wrongClock)];
  return { name: "token", seen, findings: [...clock, ...findings] };
}

/** Judges a cluster by its token alone, which needs neither the secret nor a route to the machines. */
export function judgeToken({ announcements = [], report }: VerifiedState, now: number): ReportedVerdict {
  const live = announcements.filter((each) => isLive(each, now));
  return judgeReport({ report, reportedAt: now, announcements: live }, now);
}

/**
 * Advises how to recover if most members are unreachable.
 * @param peers One entry for each peer URL. The examined member is left out if it is stopped.
 */
export function assessMajority(
  peers: readonly { readonly connection: { readonly type: string } }[],
  hasReported: boolean,
): readonly Finding[] {
  const gone = peers.filter(({ connection: { type } }) =>
    ["refused", "silent", "unknownHost"].includes(type),
  );
  if (!isMajority(gone.length, peers.length)) return [];
  const remedy = hasReported
    ? "run `quorate recover`"
    : "get a new join URL with `quorate new --signed`, because the cluster has never reported";
  return [
    error(
      "majority_gone",
      `${gone.length} of ${plural(peers.length, "peer URL")} cannot be reached from here`,
      `start those members, or repair the network; if their data is lost, ${remedy}`,
    ),
  ];
}

function explainReadFailure({ code, problem, advice }: RefusedError): Finding {
  if (code === "token_unknown")
    return error(
      "token_unknown",
      "the service does not know the token: it was lost, has expired, or is mistyped",
      `a running cluster restores it within a minute, unless the service needs a key; otherwise ${ADOPT_AGAIN}; ${NEW_TOKEN}`,
    );
  if (code === "token_deleted")
    return error("token_deleted", "the token was deleted", `to bring it back, ${ADOPT_AGAIN}; ${NEW_TOKEN}`);
  return toErrorFinding(code === "bad_signature" ? "token_forged" : "token_foreign", { problem, advice });
}

function assessState(
  verified: VerifiedState,
  { service, now }: SignedFacts,
  self: ExaminedMember | undefined,
): Omit<ReportSection, "name"> {
  const { descriptor, registrations, report } = verified;
  const health = service === undefined ? [] : [...assessTokenService(service, false)];
  if (report !== undefined) {
    const { clusterId, members, size, time, label } = report;
    const names = members.map(({ name, id }) => name || id).toSorted();
    const { state, checkedAt } = judgeToken(verified, now);
    const age =
      checkedAt === undefined
        ? ""
        : `, checked ${formatDuration(Math.round((now - checkedAt) / 1000) * 1000)} ago`;
    return {
      seen: `signed, size ${size}; cluster ${clusterId} reported ${names.join(", ")} at ${formatTime(time)}${label ? ` (label ${label})` : ""}; ${state}${age}`,
      findings: [...health, ...assessSize(size)],
    };
  }
  const unreported = error(
    "token_unreported",
    "the cluster has not reported its members, so no machine can join it",
    `start the members with \`quorate join\`, and look for "cannot report" in their logs; if the cluster runs, ${ADOPT_AGAIN}`,
  );
  if (descriptor === undefined || descriptor.foundUntil === 0)
    return { seen: "signed, without founders", findings: [...health, unreported] };
  const { size, foundUntil } = descriptor;
  const missing = size - registrations.length;
  const values = registrations.map(({ name, peerUrls }) => formatMemberValue(name, peerUrls));
  // Reuse the checks for open tokens, except for two that do not apply: with a signed token, a member may register
  // again, and the token's spelling does not matter.
  const { seen, findings } = assessToken(
    "",
    { type: "found", size: `${size}`, values, service: service && { ...service, otherSpelling: [] } },
    missing > 0 ? self : undefined,
  );
  const ended = error(
    "founding_ended",
    `the founding window ended at ${formatTime(foundUntil)}, and no cluster has reported`,
    `if the cluster runs, ${ADOPT_AGAIN}; ${NEW_TOKEN}`,
  );
  const incomplete = error(
    "token_incomplete",
    `the cluster is waiting for ${plural(missing, "founder")}`,
    `start each with \`quorate join\` before ${formatTime(foundUntil)}; if it already runs, its log says why it waits`,
  );
  return {
    seen: `signed, ${seen}`,
    findings: [
      ...findings.filter(({ code }) => code !== "token_incomplete"),
      now > foundUntil ? ended : missing > 0 ? incomplete : unreported,
    ],
  };
}

const formatTime = (ms: number): string => new Date(ms).toISOString();
