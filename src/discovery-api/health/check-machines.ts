/** The findings about machines that may well be serving: their crashes, certificates, clocks and versions. Pure. */
import { EXPIRES_SOON_DAYS, EXPIRES_SOON_SHARE } from "#net/pki/expiry.ts";
import type { CertificateFacts, ClockFacts, MachineFacts, MemberFacts } from "./facts.ts";
import { type Cause, createFinding, type Finding, formatMinute } from "./finding.ts";
import { CLOCK_DIFFERENCE_MAX_MS, CRASHES, MINOR_VERSIONS_APART_MAX } from "./thresholds.ts";

const DAY_MS = 86_400_000;
/** A clock reading with a larger margin of error is reported as a range. */
const PRECISE_MS = 100;
const USE_NTP = "enable NTP on every machine (`timedatectl set-ntp true`, or chrony)";

/** A member that is down right now has a finding of its own, which quotes its error. */
export function checkCrashes({ isCrashing, hasFailed }: MemberFacts): Cause | undefined {
  if (!isCrashing || hasFailed) return undefined;
  return {
    code: "member_crashing",
    predicate: `has crashed at least ${CRASHES.min} times in the last ${CRASHES.minutes} minutes`,
    advice: "see the log of `quorate join` there for the errors, and `journalctl -k` for a lack of memory",
  };
}

/** Whether a certificate has expired, or soon will. */
export function needsRenewal({ from, until, checkedAt }: CertificateFacts): boolean {
  return until - checkedAt <= Math.min(EXPIRES_SOON_DAYS * DAY_MS, (until - from) * EXPIRES_SOON_SHARE);
}

/** Whether a certificate has expired, or is not valid yet. */
export function isInvalid(certificate: CertificateFacts | undefined): boolean {
  if (certificate === undefined) return false;
  return certificate.checkedAt > certificate.until || certificate.checkedAt < certificate.from;
}

export function checkCertificate({ certificate }: MachineFacts): Cause | undefined {
  if (certificate === undefined) return undefined;
  const { file, from, until, checkedAt } = certificate;
  const subject = file === undefined ? "has a certificate that" : `has a certificate, ${file}, that`;
  if (checkedAt < from) {
    const predicate = `${subject} is not valid before ${formatMinute(from)}`;
    return { code: "certificate_not_yet_valid", predicate, advice: "check the clock there" };
  }
  const advice = "renew it, for example with `quorate pki renew`";
  if (checkedAt > until)
    return { code: "certificate_expired", predicate: `${subject} expired at ${formatMinute(until)}`, advice };
  if (!needsRenewal(certificate)) return undefined;
  return {
    code: "certificate_expires_soon",
    predicate: `${subject} expires at ${formatMinute(until)}`,
    advice,
  };
}

/** Reports clocks that differ from this machine's. If several agree with each other, this machine's is the wrong one. */
export function checkClocks(machines: readonly Pick<MachineFacts, "name" | "clock">[]): readonly Finding[] {
  const readings = machines.flatMap(({ name, clock }) => (clock === undefined ? [] : [{ name, ...clock }]));
  const wrong = readings.filter(
    ({ aheadMs, uncertainMs }) => Math.abs(aheadMs) > CLOCK_DIFFERENCE_MAX_MS + uncertainMs,
  );
  const [best] = wrong.toSorted((a, b) => a.uncertainMs - b.uncertainMs);
  if (best === undefined) return [];
  const agree = readings.every(
    ({ aheadMs, uncertainMs }) =>
      Math.abs(aheadMs - best.aheadMs) <= CLOCK_DIFFERENCE_MAX_MS + uncertainMs + best.uncertainMs,
  );
  if (readings.length > 1 && agree) {
    const problem = `the clock of this machine is ${describeSkew(best, -1)} the members' clocks`;
    return [createFinding("clock_skew", problem, USE_NTP)];
  }
  return wrong.map((reading) => {
    const problem = `the clock of ${reading.name} is ${describeSkew(reading, 1)} this machine's`;
    return createFinding("clock_skew", problem, USE_NTP, [reading.name]);
  });
}

function describeSkew({ aheadMs, uncertainMs }: ClockFacts, sign: 1 | -1): string {
  const skewMs = Math.abs(aheadMs);
  const seconds =
    uncertainMs < PRECISE_MS
      ? (skewMs / 1000).toFixed(1)
      : `${Math.floor((skewMs - uncertainMs) / 1000)} to ${Math.ceil((skewMs + uncertainMs) / 1000)}`;
  return `${seconds} s ${aheadMs * sign > 0 ? "ahead of" : "behind"}`;
}

export function checkVersions(members: readonly Pick<MemberFacts, "name" | "version">[]): readonly Finding[] {
  const sorted = members
    .flatMap(({ name, version = "" }) => {
      const [, major, minor] = /^(\d+)\.(\d+)/.exec(version) ?? [];
      return major === undefined ? [] : [{ name, version, rank: Number(major) * 1000 + Number(minor) }];
    })
    .toSorted((a, b) => a.rank - b.rank);
  const oldest = sorted[0];
  const newest = sorted.at(-1);
  if (oldest === undefined || newest === undefined) return [];
  if (newest.rank - oldest.rank <= MINOR_VERSIONS_APART_MAX) return [];
  return [
    createFinding(
      "version_skew",
      `${oldest.name} runs etcd ${oldest.version} and ${newest.name} runs ${newest.version}, more than one minor version apart`,
      `upgrade the older members one minor version at a time, starting with ${oldest.name}`,
    ),
  ];
}
