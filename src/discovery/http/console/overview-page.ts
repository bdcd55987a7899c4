/** The console's overview page: the tokens, the state of the service, and its activity in the last day or month. */

import type { X509Certificate } from "node:crypto";
import { html } from "hono/html";
import { listServedZones } from "#discovery/config/zones.ts";
import type { Period } from "#discovery/rules/admin/activity.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { parsePemCertificates } from "#net/pki/key-pair.ts";
import { badge, formatMessageHtml, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { ActivityView, PERIOD_NAMES } from "../browser/activity-view.ts";
import type { HttpServices } from "../context.ts";
import type { AttentionResult } from "./attention-scan.ts";
import {
  type CheckedZones,
  checkBackup,
  checkCertificate,
  checkDelegation,
  checkFrontEnds,
  checkStorage,
  checkTokens,
  type ServiceCheck,
  STORAGE_DETAILS,
  ZoneChecks,
} from "./checks.ts";

const TONE_NAMES = { good: "OK", pending: "Checking", warning: "Warning", bad: "Problem", neutral: "Note" };

export class OverviewPage {
  readonly #services: HttpServices;
  readonly #zones: ZoneChecks | undefined;

  constructor(services: HttpServices) {
    const { options, diagnoseZone, logger } = services;
    this.#services = services;
    this.#zones = diagnoseZone && new ZoneChecks(listServedZones(options), diagnoseZone, logger);
  }

  /**
   * Renders the page. Its links select the period with `?period=`.
   * @param tokens The lists of tokens, with which the page opens.
   * @throws EnvironmentError if the registry cannot be read.
   */
  async render(
    root: string,
    period: Period,
    attention: AttentionResult,
    tokens: Markup,
  ): Promise<PageContent> {
    const { certificate, discovery, frontEnds, options, signInLink } = this.#services;
    const view = await ActivityView.open(discovery, period);
    const now = discovery.systemNow();
    const storage = discovery.storage.state;
    const checks = [
      checkCertificate(this.#readCertificate(), certificate?.renewal, now),
      checkDelegation(this.#readZones(now), options.publicHost !== undefined, now),
      checkBackup(view.lastBackupAt, signInLink === undefined ? view.since : undefined, now),
      checkStorage(storage),
      checkFrontEnds(frontEnds?.listPeers()),
      checkTokens(attention),
    ];
    const tabs = Object.entries(PERIOD_NAMES).map(
      ([it, name]) =>
        html`<a href="?period=${it}"${it === period ? html` aria-current="page"` : ""}>Last ${name}</a>`,
    );
    const series = [
      { ...view.buildCountSeries("created"), href: `${root}admin/list` },
      { ...view.buildCountSeries("completed"), href: `${root}admin/list?filter=complete` },
      { ...view.buildCompletionSeries(), href: `${root}admin/list?filter=waiting` },
      { ...view.buildCountSeries("refused"), href: `${root}admin/networks` },
      { ...view.buildCountSeries("queries"), href: `${root}docs/reference/metrics` },
      {
        ...view.buildStorageSeries(storage.limit - storage.free, storage.limit),
        href: root + STORAGE_DETAILS,
      },
    ];
    return {
      title: "Overview",
      main: html`${renderVerdict(checks)}
${tokens}
<h2>Service</h2>
<ul class="members checks" aria-label="Checks">${checks.map((check) => renderCheck(check, root))}</ul>
<h2>Activity</h2>
<nav class="views" aria-label="Period">${tabs}</nav>
${view.renderCharts(series)}
${view.renderOutages()}`,
    };
  }

  #readCertificate(): X509Certificate | undefined {
    const pem = this.#services.tls?.material().cert;
    return pem === undefined
      ? undefined
      : parsePemCertificates("the certificate", Buffer.from(String(pem)))[0];
  }

  #readZones(now: number): CheckedZones | string | undefined {
    const { listenDns, publicHost } = this.#services.options;
    if (listenDns.length === 0) return "DNS is off";
    if (publicHost === undefined && listenDns.every(({ host }) => isLoopbackHost(host)))
      return "None needed, because DNS serves only this machine";
    return this.#zones === undefined ? "Not checked by an embedded service" : this.#zones.read(now);
  }
}

function renderVerdict(checks: readonly ServiceCheck[]): Markup {
  const listNames = (...tones: readonly ServiceCheck["tone"][]): string =>
    checks.flatMap(({ tone, link: [name] }) => (tones.includes(tone) ? [name] : [])).join(", ");
  const failed = listNames("bad", "warning");
  if (listNames("bad") !== "") return verdict("bad", "The service has a problem", `See below: ${failed}.`);
  if (failed !== "") return verdict("warning", "Something needs attention", `See below: ${failed}.`);
  const pending = listNames("pending");
  if (pending !== "") return verdict("pending", "No problems so far", `Still checking: ${pending}.`);
  return verdict("good", "All systems operational", "No check has found a problem.");
}

function renderCheck({ link, tone, summary, problems = [] }: ServiceCheck, root: string): Markup {
  const [name, path] = link;
  return html`<li><a href="${root + path}">${name}</a><div>${summary}${problems.map((problem) => html`<p>${renderProblem(problem)}</p>`)}</div>${badge(tone, TONE_NAMES[tone])}</li>`;
}

/** Renders text between backticks as code, because `quorate doctor` marks commands and records that way. */
function renderProblem(problem: string): Markup {
  if (!problem.includes("`")) return formatMessageHtml(problem);
  const parts = problem.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase()).split("`");
  // A second dot after a DNS record would look like part of it.
  const end = problem.endsWith(".`") ? "" : ".";
  return html`${parts.map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`))}${end}`;
}
