/** Issues a machine's certificates at its start, and again when its addresses or its token's domain change. */

import { isDeepStrictEqual } from "node:util";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { isExpectedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { AgentSettings, AgentTokenSettings } from "../member/settings/agent-settings.ts";
import { listLocalAddresses, type StartContext } from "../member/settings/find-address.ts";
import { type DefaultsRecord, writeDefaultsRecord } from "../member/settings/previous-run.ts";
import { createAbortableClock } from "../system/abort.ts";
import { findTokenKey, readTokenKey, toPreviousSettings, tryQueryService } from "../token/open-token.ts";
import { CertificateFiles, type CertificateHosts, listCertificateHosts } from "./certificate-files.ts";

const ROUND_MS = 5000;
/**
 * The pause between two queries for the token's domain. It doubles from `minMs` while the service fails, and is `maxMs`
 * after a success.
 */
const DOMAIN_BACKOFF = { minMs: 5000, maxMs: 600_000 };
/**
 * A token keeps its earlier domains, because applications may still use them. Beyond this number, the oldest is
 * dropped.
 */
const DOMAINS_MAX = 4;

export class CertificateKeeper {
  readonly #settings: AgentSettings;
  readonly #files: CertificateFiles;
  readonly #context: StartContext;
  #record: DefaultsRecord;
  #key: TokenKey | undefined;
  #issued: CertificateHosts | undefined;
  #isFailing = false;
  #domainDueMs = 0;
  #domainQueries = 0;

  /** @param record This start's name and address, with the last start's token and domains. */
  constructor(settings: AgentSettings, folder: string, record: DefaultsRecord, context: StartContext) {
    this.#settings = settings;
    this.#files = new CertificateFiles(folder, settings.member.derivedTls);
    this.#record = record;
    this.#context = context;
  }

  /**
   * Resolves once the files exist, and keeps them current until the signal aborts.
   * @param hasData A member with data does not wait for the service, and uses the last start's files if it cannot issue
   * new ones.
   * @throws EnvironmentError data_dir, or the errors of `readTokenKey`.
   */
  async start(hasData: boolean): Promise<void> {
    if (!hasData) await this.#learnDomain();
    await (hasData && this.#canUseLastFiles() ? this.#tryToUpdate() : this.#update());
    const { logger, signal } = this.#context;
    this.#watch().catch((error: unknown) => {
      if (!signal.aborted) logBug(logger, "keep the certificates current", error);
    });
  }

  /**
   * Whether the member may start with the last start's files. They must come from the current secrets, because etcd
   * reads its CAs only once, and would go on trusting a secret that has been removed.
   */
  #canUseLastFiles(): boolean {
    const key = findTokenKey(this.#settings.token);
    return this.#files.isComplete && (key === undefined || this.#files.areFrom(key));
  }

  async #watch(): Promise<never> {
    const clock = createAbortableClock(this.#context.signal);
    for (;;) {
      if (performance.now() >= this.#domainDueMs) await this.#learnDomain();
      await this.#tryToUpdate();
      await clock.sleep(ROUND_MS);
    }
  }

  /** Asks the service for the tokens' domains. If it fails or returns no valid domain, the known domains stay. */
  async #learnDomain(): Promise<void> {
    if (!this.#settings.member.derivedTls.client) return;
    const { token } = this.#settings;
    const tokens = [token, toPreviousSettings(token)].filter((each) => each !== undefined);
    const answers = await Promise.all(tokens.map((each) => this.#queryDomains(each)));
    this.#domainQueries += 1;
    const retryMs = computeBackoffMs(this.#domainQueries, DOMAIN_BACKOFF);
    this.#domainDueMs = performance.now() + (answers.includes(false) ? retryMs : DOMAIN_BACKOFF.maxMs);
  }

  /** Adds a token's current domains to the record. Returns whether the service has responded. */
  async #queryDomains(token: AgentTokenSettings): Promise<boolean> {
    const learnt = await tryQueryService(token, this.#context.signal, (opened) => opened.readDomains());
    if (learnt === undefined || token.name === undefined) return false;
    const { domains } = this.#record;
    const earlier = domains[token.name]?.filter((domain) => !learnt.includes(domain)) ?? [];
    const kept = [...learnt, ...earlier].slice(0, DOMAINS_MAX);
    this.#record = { ...this.#record, domains: { ...domains, [token.name]: kept } };
    return true;
  }

  async #tryToUpdate(): Promise<void> {
    try {
      await this.#update();
      this.#isFailing = false;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      if (!this.#isFailing)
        this.#context.logger.warn({ error }, "cannot issue new certificates, so the last ones stay in use");
      this.#isFailing = true;
    }
  }

  async #update(): Promise<void> {
    const { member, token, extraHosts } = this.#settings;
    // etcd reads its CAs only once, so the secret must not change while it runs.
    this.#key ??= readTokenKey(token);
    const key = this.#key;
    const domains = selectDomains(this.#record.domains, key);
    const addresses = listLocalAddresses().map((each) => each.address);
    const hosts = listCertificateHosts(
      member,
      [this.#record.address, ...addresses],
      Object.values(domains).flat(),
      extraHosts,
    );
    if (isDeepStrictEqual(hosts, this.#issued) && this.#files.isComplete) return;
    await this.#files.write(key, hosts);
    await writeDefaultsRecord(member.dataDir, { ...this.#record, token: key.token, domains });
    if (this.#issued !== undefined)
      this.#context.logger.info({ hosts: hosts.server }, "issued new certificates");
    this.#issued = hosts;
    const { address, device } = this.#record;
    if (device !== "" && !addresses.includes(address))
      this.#context.logger.warn(
        { address },
        "this machine does not have the member's address now; if it has moved, restart `quorate join`",
      );
  }
}

/**
 * Keeps the domains of the current token and of the previous one, because applications use both while the secret is
 * being replaced.
 */
function selectDomains(known: DefaultsRecord["domains"], key: TokenKey): DefaultsRecord["domains"] {
  const tokens = new Set([key.token, key.previous?.token]);
  return Object.fromEntries(Object.entries(known).filter(([token]) => tokens.has(token)));
}
