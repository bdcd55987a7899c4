/** Reports a discovery service that cannot store registrations, or that has rejected some. Pure. */

import { excerpt } from "#discovery-api/client/http/excerpt.ts";
import type { StatusObserved, StatusRefusal } from "#discovery-api/messages/token-status.ts";
import type { TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";
import type { TokenListing } from "./listing.ts";

/** What the status of an open token or a DNS token says about its cluster. */
export interface FollowedFacts {
  /** Where a new proxy starts. Undefined while the token is incomplete. */
  readonly peers: TokenPeers | undefined;
  /** The URLs that its client SRV records stand for. */
  readonly clientRecords: readonly string[];
  /** Whether its settings decide the client port or scheme, although its cluster has been seen. */
  readonly overridesObserved: boolean;
  readonly observed: StatusObserved | undefined;
  readonly warnings: readonly string[];
}

export interface ServiceFacts {
  readonly healthUrl: string;
  readonly state: "ok" | "failing" | "unknown";
  /** The status and start of the health response, or the error text if a request failed. */
  readonly reason: string;
  /** Set if the service rejects new tokens, or soon will. */
  readonly fullness?: string | undefined;
  readonly label?: string;
  readonly followed?: FollowedFacts | undefined;
  /** Says until when the token lasts. */
  readonly lifetime?: string | undefined;
  /** The members that were last seen, or else the founders. Undefined until all founders have registered. */
  readonly listing?: TokenListing | undefined;
  readonly refusals: readonly StatusRefusal[];
  readonly isPaused?: boolean | undefined;
  /** The names of the members that registered with another spelling of the token. */
  readonly otherSpelling: readonly string[];
  /** The names of the founders that may register although they are listed, because they have never started. */
  readonly unconfirmed?: readonly string[];
  /** The registrations' IDs by name. */
  readonly ids?: ReadonlyMap<string, string>;
}

/**
 * Reports the service's health and the registrations that it rejected.
 * @param isWaiting True while the token is incomplete. After that, a rejection affects only the rejected machine.
 */
export function* assessTokenService(
  { healthUrl, state, reason, fullness, refusals, isPaused }: ServiceFacts,
  isWaiting: boolean,
): Generator<Finding> {
  if (state === "failing")
    yield error(
      "service_unhealthy",
      `the discovery service is unhealthy: ${reason}`,
      `check the service's log and disk space (\`df -h\`); \`curl ${quoteForShell(healthUrl)}\` prints OK once it has recovered`,
    );
  if (fullness !== undefined)
    yield warning(
      "service_full",
      `the discovery service is short of storage: ${fullness}`,
      "this token's voting members can still register; tell the service's operator",
    );
  if (state === "unknown")
    yield unchecked(
      "service_health_unknown",
      `the health of the discovery service is unknown: ${reason}`,
      `run \`curl ${quoteForShell(healthUrl)}\``,
    );
  if (isPaused === true) {
    yield error(
      "token_incomplete",
      "the token takes no new founders, because the service was restored from a backup, and its cluster may have formed since",
      "if the cluster is running, add members to it; if it never started, get a new token, or let the operator run `quorate registry reopen URL`",
    );
    return;
  }
  // Keep only the latest refusal of each member, because a member that restarts in a loop is rejected many times for
  // the same reason.
  const sorted = refusals.toSorted((a, b) => a.time.localeCompare(b.time));
  const latest = new Map(sorted.map((each) => [`${each.name} ${each.address}`, each]));
  for (const { time, name, address, reason: why } of [...latest.values()].toReversed()) {
    yield (isWaiting ? error : warning)(
      "registration_refused",
      `the service rejected ${name || "a member"} from ${address} at ${time}: ${why}`,
      "follow the advice in that message, and restart the member; `quorate doctor -- etcd …` on its machine checks them",
    );
  }
}

/**
 * Doctor has its own finding for an even size. It finds no fault with a single member or a cluster on loopback, which
 * nobody runs by mistake.
 */
const JUDGED_BY_DOCTOR = /^an even size |^a cluster of 1 |the whole cluster is on one machine$/;

/** Repeats a token's warnings, which contain their own advice, and names the members that its service finds failing. */
export function assessTokenWarnings(followed: FollowedFacts | undefined): readonly Finding[] {
  const warnings = (followed?.warnings ?? []).filter((text) => !JUDGED_BY_DOCTOR.test(text));
  const failing = followed?.observed?.members.filter(({ condition }) => condition === "failing") ?? [];
  return [
    ...warnings.map((text) => warning("token_warning", `the token warns that ${text}`, "")),
    ...failing.map(({ name }) =>
      warning(
        "token_member_failing",
        `the token's service finds that ${name} does not serve clients, and leaves it out of the client records while a majority does`,
        "unless doctor reports a problem with that member, check that its client port accepts the service's connections",
      ),
    ),
  ];
}

/** @param report `error` if the service or the member is known to need gRPC, and `warning` otherwise. */
export function describeMissingGrpc(report: typeof error, failure: string): Finding {
  return report(
    "service_no_grpc",
    `gRPC does not reach the service, so etcd 3.7 and --discovery-token cannot use it${excerpt(failure)}`,
    "let the proxy or load balancer in front of the service pass HTTP/2 and gRPC",
  );
}
