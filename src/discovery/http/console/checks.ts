/** Checks each part of the service for the console's overview page. */

import type { X509Certificate } from "node:crypto";
import { html } from "hono/html";
import type { Logger } from "pino";
import type { PeerFrontEnd } from "#discovery/registry/front-ends.ts";
import { logFailure } from "#discovery/service/log-failure.ts";
import type { StorageState } from "#discovery/service/storage-limit.ts";
import type { ServedZone } from "#discovery-api/messages/about.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { findCertificateFaults, isRenewalOverdue } from "#net/pki/certificate-faults.ts";
import type { Markup, Tone } from "#net/web/components.ts";
import type { Link } from "#net/web/page.ts";
import { formatCount } from "../browser/activity-view.ts";
import { renderDate, renderTimeAgo } from "../browser/time-text.ts";
import type { ZoneReport } from "../context.ts";
import type { AttentionResult } from "./attention-scan.ts";

export interface ServiceCheck {
  /** The name of the checked part, and the page with its details. */
  readonly link: Link;
  readonly tone: Tone;
  readonly summary: Markup | string;
  /** Each entry says what is wrong and what to do. */
  readonly problems?: readonly string[];
}

/** The packaged timer runs daily, so this allows for one late run. */
const BACKUP_AGE_MS_MAX = 2 * 86_400_000;
const STORAGE_SHARE_MAX = 0.8;
export const STORAGE_DETAILS = "admin/networks";

/**
 * Checks the service's certificate. All times in this file are in milliseconds since 1970.
 * @param renewal Undefined without ACME.
 */
export function checkCertificate(
  certificate: X509Certificate | undefined,
  renewal: { readonly at: number; readonly error: string } | undefined,
  now: number,
): ServiceCheck {
  const link: Link = ["Certificate", "docs/host/public#if-it-fails"];
  const failures = renewal?.error ? [`the last order failed: ${renewal.error}`] : [];
  if (certificate === undefined && renewal === undefined)
    return {
      link,
      tone: "neutral",
      summary: "Not checked, because the service itself only listens for plain HTTP",
    };
  if (certificate === undefined)
    return {
      link,
      tone: failures.length > 0 ? "bad" : "pending",
      summary: "Not issued yet",
      problems: failures,
    };
  const date = new Date(now);
  const faults = findCertificateFaults(certificate, { now: date, usages: ["server"] }).filter(
    ({ code }) => code !== "expires_soon" || isRenewalOverdue(certificate, date),
  );
  const fix = renewal === undefined ? "replace the certificate in --cert-file" : "see the service's log";
  const problems = [...faults.map(({ what }) => `the certificate ${what}; ${fix}`), ...failures];
  const isRejected = faults.some(({ code }) => code !== "expires_soon");
  const next = renewal === undefined ? "" : html`; next renewal on ${renderDate(renewal.at)}`;
  return {
    link,
    tone: isRejected ? "bad" : problems.length > 0 ? "warning" : "good",
    summary: html`Valid until ${renderDate(certificate.validToDate.getTime())}${next}`,
    problems,
  };
}

/**
 * Summarises the delegation of the zones.
 * @param zones A string explains why there is nothing to check. Undefined while the check is running.
 */
export function checkDelegation(
  zones: CheckedZones | string | undefined,
  isPublic: boolean,
  now: number,
): ServiceCheck {
  const link: Link = ["DNS delegation", "docs/host/public#delegate-dns"];
  if (typeof zones === "string") return { link, tone: "neutral", summary: zones };
  if (zones === undefined)
    return { link, tone: "pending", summary: html`Asking the name servers. <a href="">Reload</a>` };
  const findings = zones.reports.flatMap((report) => report.findings);
  const isBroken = findings.some(({ severity }) => severity === "error");
  // A private zone needs no delegation, so the lack of findings does not prove that it resolves.
  const toneWithoutFindings = isPublic ? "good" : "neutral";
  return {
    link,
    tone: isBroken ? "bad" : findings.length > 0 ? "warning" : toneWithoutFindings,
    summary: html`Checked ${renderTimeAgo(zones.checkedAt, now)}: ${zones.reports.map(({ seen }) => seen).join("; ")}`,
    problems: findings.map(({ what, fix }) => `${what}; ${fix}`),
  };
}

/**
 * Checks the age of the last backup.
 * @param expectedSince The service's first start. Undefined for a service that somebody is only trying out.
 */
export function checkBackup(
  lastAt: number | undefined,
  expectedSince: number | undefined,
  now: number,
): ServiceCheck {
  const link: Link = ["Backup", "docs/host/backup#back-up-the-service"];
  const summary = lastAt === undefined ? "None recorded" : html`Last taken ${renderTimeAgo(lastAt, now)}`;
  if (lastAt !== undefined && now - lastAt <= BACKUP_AGE_MS_MAX) return { link, tone: "good", summary };
  if (expectedSince === undefined) return { link, tone: "neutral", summary };
  const problems = ["run `quorate registry backup` daily, for example with `quorate-backup@discovery.timer`"];
  const isDue = now - (lastAt ?? expectedSince) > BACKUP_AGE_MS_MAX;
  return { link, tone: isDue ? "warning" : "neutral", summary, problems };
}

export function checkStorage(storage: StorageState): ServiceCheck {
  const { limit, free, problem, warning, historyProblem, blindSpots, isCounting } = storage;
  const link: Link = ["Storage", STORAGE_DETAILS];
  const summary = `${formatBinarySize(limit - free)} of ${formatBinarySize(limit)} used${isCounting ? " so far; still counting" : ""}`;
  const problems = blindSpots.concat(historyProblem ?? []);
  if (problem !== undefined)
    return { link, tone: "bad", summary, problems: [`new tokens are rejected: ${problem}`, ...problems] };
  if (warning !== undefined) problems.push(warning);
  if (storage.permanent > storage.permanentLimit * STORAGE_SHARE_MAX)
    problems.push(
      "permanent tokens without a key have nearly used up their quarter; delete some, or raise --storage-limit",
    );
  if (storage.protected > storage.protectedLimit * STORAGE_SHARE_MAX)
    problems.push(
      "signed and permanent tokens without a key have nearly used up their half; delete some, or raise --storage-limit",
    );
  if (problems.length > 0) return { link, tone: "warning", summary, problems };
  return { link, tone: isCounting ? "pending" : "good", summary };
}

/**
 * Checks that all front ends have the same access flags.
 * @param peers Undefined if the store has only one front end.
 */
export function checkFrontEnds(peers: readonly PeerFrontEnd[] | undefined): ServiceCheck {
  const link: Link = ["Front ends", "docs/host/high-availability#when-a-front-end-or-the-store-fails"];
  if (peers === undefined)
    return { link, tone: "neutral", summary: "Only this one, with the registry in SQLite" };
  if (peers.length === 0)
    return { link, tone: "neutral", summary: "No other front end has announced itself" };
  const problems = peers
    .filter(({ differences }) => differences.length > 0)
    .map(
      ({ name, differences }) =>
        `the access flags of ${name} differ: ${differences.join(", ")}; give all front ends the same ones`,
    );
  const summary = `${peers.length + 1} running: this one, ${peers.map(({ name }) => name).join(", ")}`;
  return { link, tone: problems.length > 0 ? "warning" : "good", summary, problems };
}

/**
 * Reports the tokens that need attention. On a public service, tokens that were created without a key are mentioned
 * but raise no warning, because there are always some broken ones that the operator cannot repair.
 */
export function checkTokens({ count, ownCount, isReading }: AttentionResult): ServiceCheck {
  const link: Link = ["Tokens", "admin/list?filter=attention"];
  const anonymousCount = count - ownCount;
  const note =
    anonymousCount === 0 ? "" : `, not counting ${formatCount(anonymousCount)} created without a key`;
  if (ownCount > 0) {
    const subject = ownCount === 1 ? "1 token needs" : `${formatCount(ownCount)} tokens need`;
    const unfinished = isReading ? "; still reading the registry" : "";
    return { link, tone: "warning", summary: `${subject} attention${note}${unfinished}` };
  }
  if (isReading) return { link, tone: "pending", summary: "Reading the registry" };
  return { link, tone: "good", summary: `No token needs attention${note}` };
}

/** How long a result stays fresh. The next visit after this time starts another check. */
const FRESH_MS = 60_000;
const FAILED: ZoneReport = {
  seen: "the check failed",
  findings: [
    { severity: "unchecked", what: "the service's log has the error", fix: "run `quorate doctor` instead" },
  ],
};

export interface CheckedZones {
  readonly reports: readonly ZoneReport[];
  /** Milliseconds since 1970. */
  readonly checkedAt: number;
}

/**
 * Runs the delegation check of `quorate doctor` in the background, because name servers can take seconds to time out.
 */
export class ZoneChecks {
  readonly #zones: readonly ServedZone[];
  readonly #diagnose: (zone: ServedZone) => Promise<ZoneReport>;
  readonly #logger: Logger;
  #last: CheckedZones | undefined;
  #nextAt = 0;

  constructor(
    zones: readonly ServedZone[],
    diagnose: (zone: ServedZone) => Promise<ZoneReport>,
    logger: Logger,
  ) {
    this.#zones = zones;
    this.#diagnose = diagnose;
    this.#logger = logger;
  }

  /** Returns the last result at once, or undefined until the first check ends. @param now Milliseconds since 1970. */
  read(now: number): CheckedZones | undefined {
    if (performance.now() >= this.#nextAt) void this.#check(now);
    return this.#last;
  }

  async #check(checkedAt: number): Promise<void> {
    this.#nextAt = Number.POSITIVE_INFINITY;
    try {
      this.#last = { reports: await Promise.all(this.#zones.map((zone) => this.#diagnose(zone))), checkedAt };
    } catch (error) {
      logFailure(this.#logger, "check of the DNS delegation", error);
      this.#last = { reports: [FAILED], checkedAt };
    }
    this.#nextAt = performance.now() + FRESH_MS;
  }
}
