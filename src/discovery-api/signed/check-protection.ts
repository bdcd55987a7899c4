/** The rule that a machine never joins with less protection than its cluster has (docs/troubleshoot/agent-errors.md). Pure. */

import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import { type Protection, type ProtectionLevel, SIDES, type Side } from "./protection.ts";

/** The protection of a voter or a founder, as far as it is known. */
export interface MemberProtection {
  readonly name: string;
  /** A side is absent if neither the member nor its agent has revealed it. */
  readonly protection?: Partial<Protection> | undefined;
  /** True if the protection was observed from the outside, where the member's local listeners cannot be seen. */
  readonly isObserved?: boolean;
  /** The sides on which the member advertises plain-text URLs. That proves that it demands nothing stronger there. */
  readonly plainSides?: readonly Side[];
}

const STRENGTHS: Readonly<Record<ProtectionLevel, number>> = { plain: 0, tls: 1, "own-ca": 2, derived: 2 };
const WORDS: Readonly<Record<ProtectionLevel, string>> = {
  plain: "plain text",
  tls: "TLS without client authentication",
  "own-ca": "mutual TLS with an operator's CA",
  derived: "mutual TLS with certificates from the join URL",
};
const URL_FLAGS = {
  peer: "--listen-peer-urls and --initial-advertise-peer-urls",
  client: "--listen-client-urls, --advertise-client-urls and any --listen-client-http-urls",
};
const TLS_FLAGS = {
  peer: "--peer-cert-file, --peer-key-file and --peer-trusted-ca-file",
  client: "--cert-file, --key-file and --trusted-ca-file",
};
const USE_DEFAULTS = "remove etcd's URL and certificate settings, so that `quorate join` supplies them";
const IF_INTENDED = "if less protection is intended, set --allow-less-protection";
const SELF = "this machine";

/**
 * Checks that this machine may join with its level of protection. It is compared with the best-protected member, so
 * that a weak member never lowers the requirement.
 * @throws RefusedError less_protection or protection_mismatch, or EnvironmentError protection_unknown.
 */
export function checkProtection(
  own: Protection,
  members: readonly MemberProtection[],
  sides: readonly Side[] = SIDES,
): void {
  for (const side of sides) checkSide(own, members, side);
  for (const side of sides) checkEvidence(own, members, side);
}

/**
 * Compares this machine with the other founders in both directions. Founders register in any order, so a weaker founder
 * that came first must be rejected too.
 * @throws RefusedError
 */
export function checkFounderProtection(own: Protection, founders: readonly MemberProtection[]): void {
  const self = [{ name: SELF, protection: own }];
  for (const { name, protection = {} } of founders) {
    for (const side of SIDES) {
      const weakness = findWeakness(`founder ${name}`, protection, self, side);
      if (weakness === undefined || protection.allowsLess) continue;
      throw new RefusedError("protection_mismatch", weakness.problem, {
        advice: `restart one of the two with the other's URL schemes and certificate settings; if ${name} is gone, get a new join URL with \`quorate new --signed\``,
      });
    }
  }
  for (const side of SIDES) checkSide(own, founders, side);
}

function checkSide(own: Protection, members: readonly MemberProtection[], side: Side): void {
  const weakness = own.allowsLess ? undefined : findWeakness(SELF, own, members, side);
  const mismatch = findMismatch(own, members, side);
  if (weakness !== undefined) {
    // If the peers' certificates do not match either, do not suggest --allow-less-protection: the peers would not talk
    // to this machine, whatever its flags say.
    const advice =
      side === "client" || mismatch === undefined ? `${weakness.advice}; ${IF_INTENDED}` : weakness.advice;
    throw new RefusedError("less_protection", weakness.problem, { advice });
  }
  if (mismatch !== undefined)
    throw new RefusedError("protection_mismatch", mismatch.problem, { advice: mismatch.advice });
}

interface ProtectionProblem {
  readonly problem: string;
  readonly advice: string;
}

/** Returns the problem if one side of a machine has less protection than the best-protected member. */
export function findWeakness(
  subject: string,
  own: Partial<Protection>,
  members: readonly MemberProtection[],
  side: Side,
): ProtectionProblem | undefined {
  // Only a member's agent knows about its local listeners, so local URLs are compared with what agents have reported.
  // If no agent has, except those with --allow-less-protection, assume that the members' local listeners are as strong
  // as the ones that were observed.
  const reported = members.filter(({ protection, isObserved }) => protection !== undefined && !isObserved);
  const localMembers = reported.some(({ protection }) => !protection?.allowsLess) ? reported : members;
  // Remote and local URLs are compared separately, so that members with plain text on loopback do not admit a machine
  // that offers plain text to the network.
  const scopes = [
    { getLevel: getRemoteLevel, references: members, location: "" },
    { getLevel: getLowestLevel, references: localMembers, location: " on a local URL" },
  ];
  for (const { getLevel, references, location } of scopes) {
    const level = getLevel(own, side);
    const [best] = rankByProtection(references, side, getLevel);
    if (level === undefined || best === undefined || STRENGTHS[level] >= STRENGTHS[best.level]) continue;
    return {
      problem: `${subject} serves ${side}s with ${WORDS[level]}${location}, but ${best.name} demands ${WORDS[best.level]}`,
      advice: adviseLevel(best.level, side),
    };
  }
  return undefined;
}

/**
 * Returns the problem if this machine uses derived certificates and the members do not, or the other way round. Derived
 * certificates only work with each other.
 */
function findMismatch(
  own: Protection,
  members: readonly MemberProtection[],
  side: Side,
): ProtectionProblem | undefined {
  const level = own.remote?.[side] ?? own[side];
  const isDerived = level === "derived";
  if (side === "client" && own.allowsLess) return undefined;
  const binding = members.filter(({ protection }) => side === "peer" || !protection?.allowsLess);
  const ranked = rankByProtection(binding, side, getRemoteLevel);
  const [best] = ranked;
  if (best === undefined || ranked.some((each) => (each.level === "derived") === isDerived)) return undefined;
  // From the outside, the CA of another secret looks like an operator's.
  if (best.level === "own-ca" && binding.some(({ name, isObserved }) => name === best.name && isObserved))
    return {
      problem: `${SELF} serves ${side}s with ${WORDS[level]}, but ${best.name} uses another CA`,
      advice: `if the cluster's secret has been replaced, use the new join URL; if the cluster has its own CA, ${adviseLevel(best.level, side)}`,
    };
  return {
    problem: `${SELF} serves ${side}s with ${WORDS[level]}, but ${best.name} uses ${WORDS[best.level]}`,
    advice: `give it settings like those of ${best.name}: ${adviseLevel(best.level, side)}`,
  };
}

/**
 * Checks that enough is known about the cluster to join it with less than mutual TLS. The protection of a majority must
 * be known, and at least one of those members must run without --allow-less-protection.
 */
function checkEvidence(own: Protection, members: readonly MemberProtection[], side: Side): void {
  if (own.allowsLess || STRENGTHS[own[side]] === STRENGTHS.derived) return;
  const known = members.filter(
    ({ protection, plainSides }) => protection?.[side] !== undefined || plainSides?.includes(side),
  );
  const hasMajority = isMajority(known.length, members.length);
  if (hasMajority && known.some(({ protection }) => !protection?.allowsLess)) return;
  const silent = members.filter((each) => !known.includes(each)).map(({ name }) => name);
  const reason = hasMajority
    ? "every member that answers has --allow-less-protection"
    : `there is no answer from ${silent.join(", ")}`;
  throw new EnvironmentError(
    "protection_unknown",
    `${SELF} serves ${side}s with ${WORDS[own[side]]}, and cannot tell whether the cluster demands more, because ${reason}`,
    { advice: `check the members with \`quorate status\`; ${IF_INTENDED}` },
  );
}

function adviseLevel(level: ProtectionLevel, side: Side): string {
  if (level === "derived") return USE_DEFAULTS;
  if (level === "plain") return `set ${URL_FLAGS[side]} to http:// URLs`;
  const certificates = level === "tls" ? "a certificate or auto-TLS" : TLS_FLAGS[side];
  return `use only https:// URLs in ${URL_FLAGS[side]}, and set ${certificates}`;
}

/** Returns the members whose level is known, with the strongest first. */
function rankByProtection(
  members: readonly MemberProtection[],
  side: Side,
  getLevel: typeof getLowestLevel,
): readonly { readonly name: string; readonly level: ProtectionLevel }[] {
  const known = members.flatMap(({ name, protection = {} }) => {
    const level = getLevel(protection, side);
    return level === undefined ? [] : [{ name, level }];
  });
  return known.toSorted((a, b) => STRENGTHS[b.level] - STRENGTHS[a.level]);
}

function getLowestLevel(protection: Partial<Protection>, side: Side): ProtectionLevel | undefined {
  return protection[side];
}

function getRemoteLevel(protection: Partial<Protection>, side: Side): ProtectionLevel | undefined {
  return protection.remote?.[side] ?? protection[side];
}
