/** Keeps the service's certificate valid: stores it, renews it, and backs off after failures. */

import { createPrivateKey, generateKeyPairSync, hash } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContextOptions } from "node:tls";
import { Registry as MetricRegistry } from "@prometheus-io/client";
import type { Logger } from "pino";
import * as v from "valibot";
import { must } from "#lib/assert.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { Metrics } from "#lib/metrics.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import { matchesHost } from "#net/pki/certificate-names.ts";
import { writePrivateFile } from "#net/pki/key-files.ts";
import { isSignedBy, parsePemCertificates, parsePemPrivateKey } from "#net/pki/key-pair.ts";
import { readPkiFile, unusableFileError } from "#net/pki/reloading.ts";
import { checkContext, DEFAULT_PROTOCOL } from "#net/pki/secure-context.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import { RETRY_AFTER_MS_MAX } from "./ask-ca.ts";
import { type CertificateOrder, orderCertificate } from "./order-certificate.ts";
import { fetchRenewalTime } from "./renewal-info.ts";
import {
  computeOrderInterval,
  computeRenewalTime,
  computeRetryDelay,
  type Validity,
} from "./renewal-times.ts";

export type AcmeOptions = Pick<CertificateOrder, "directory" | "host" | "contact" | "binding">;

interface IssuedCertificate extends Validity {
  readonly material: SecureContextOptions;
  /** In PEM. */
  readonly leaf: string;
}

/** An unfinished order. `renews` is the certificate that was in use when it was placed, or empty. */
const STORED_ORDER = v.object({
  url: v.string(),
  key: v.string(),
  renews: v.string(),
  placedMs: v.number(),
  challenges: v.optional(v.record(v.string(), v.string())),
});
type StoredOrder = v.InferOutput<typeof STORED_ORDER>;

interface RetryState {
  readonly failures: number;
  /** In ms since the epoch. */
  readonly notBeforeMs: number;
  readonly error: string;
}

const ORDER_MS = 300_000;
/**
 * Timers do not account for clock changes or a suspended machine, so a long wait is split into steps of this length.
 */
const WAIT_STEP_MS = 600_000;
/** The CA's clock may be this far ahead of ours. */
const CLOCK_SKEW_MS = 300_000;
/** The pause between two requests for renewal information. Retry-After sets it within these limits (RFC 9773 §4.3). */
const CHECK_MS = { min: 3_600_000, normal: 6 * 3_600_000, max: 24 * 3_600_000 };
const ERROR_CHARS_MAX = 1000;

export class ManagedCertificate implements ServerTls {
  readonly clientCertAuth = false;
  readonly metrics = new MetricRegistry();
  readonly #options: AcmeOptions;
  readonly #logger: Logger;
  readonly #files: Readonly<Record<"account" | "certificate" | "retry" | "order", string>>;
  /** A hash of the external account binding, if there is one. */
  readonly #bindingHash: string | undefined;
  readonly #stop = new AbortController();
  #issued: IssuedCertificate | undefined;
  #retry: RetryState;
  #order: StoredOrder | undefined;
  /** When the CA wants the certificate renewed. */
  #suggestedMs = Infinity;
  #nextCheckMs = 0;
  #running: Promise<void> | undefined;

  /** Loads the stored certificate, or creates the account's key. @throws EnvironmentError for an unreadable key. */
  constructor(options: AcmeOptions, dataDir: string, logger: Logger) {
    const ca = options.directory.replace("https://", "").replaceAll(/[^\w.]+/g, "-");
    const path = (name: string): string => join(dataDir, "acme", ca, name);
    const account = path("account.key");
    const certificate = path(`${options.host}.pem`);
    this.#options = options;
    this.#logger = logger;
    const order = path(`${options.host}.order.json`);
    this.#files = { account, certificate, order, retry: path(`${options.host}.retry.json`) };
    // Read the binding now, so that a mistake is reported at startup. The first order may be months away.
    const { binding } = options;
    this.#bindingHash = binding && hash("sha256", `${binding.kid} ${binding.readHmacKey()}`);
    prepareAccountKey(account, logger);
    this.#retry = readRetry(this.#files.retry, this.#bindingHash);
    try {
      if (existsSync(certificate))
        this.#issued = parseCertificate(certificate, readFileSync(certificate), options.host);
    } catch (error) {
      logger.warn(
        { error: getErrorMessage(error) },
        "the stored certificate cannot be used; ordering a new one",
      );
    }
    this.#order = readOrder(order, this.#issued);
    // A crash just after the certificate was stored leaves the record of an unfinished attempt.
    if (this.#dueMs > Date.now()) this.#retry = { ...this.#retry, failures: 0, error: "" };
    const metrics = new Metrics(this.metrics, "quorate_certificate_");
    metrics.computedGauge(
      "expiry_timestamp_seconds",
      "When the ACME certificate expires; 0 before the first one",
      () => (this.#issued?.toMs ?? 0) / 1000,
    );
    metrics.computedGauge(
      "failures",
      "Consecutive failed attempts to obtain a certificate",
      () => this.#retry.failures,
    );
  }

  /** The responses to the pending HTTP-01 challenges, by token. They are stored, because the CA may ask during a restart. */
  get challenges(): ReadonlyMap<string, string> {
    return new Map(Object.entries(this.#order?.challenges ?? {}));
  }

  get isIssued(): boolean {
    return this.#issued !== undefined;
  }

  /**
   * The time of the next attempt, in ms since 1970, and the error of the last attempt, which is empty after a success.
   */
  get renewal(): { readonly at: number; readonly error: string } {
    return {
      at: Math.max(this.#dueMs, this.#retry.notBeforeMs),
      error: this.#retry.error,
    };
  }

  get #dueMs(): number {
    return this.#order ? 0 : Math.min(computeRenewalTime(this.#issued), this.#suggestedMs);
  }

  /** Every handshake fails until the first certificate arrives. */
  material(): SecureContextOptions {
    return this.#issued?.material ?? DEFAULT_PROTOCOL;
  }

  admit(): undefined {
    return undefined;
  }

  /** Call this once port 80 serves `challenges`. */
  start(): void {
    this.#running = this.#run();
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    if (this.#retry.failures > 0 && this.#retry.notBeforeMs > Date.now()) this.#logFailure();
    while (!signal.aborted) {
      const now = Date.now();
      // Only ask about a valid certificate: RFC 9773 §4.3 forbids it later, and before then our clock must be wrong.
      const { leaf = "", fromMs = 0, toMs = 0 } = this.#issued ?? {};
      const earliestMs = Math.max(this.#nextCheckMs, this.#retry.notBeforeMs, fromMs - CLOCK_SKEW_MS);
      const checkMs = now < toMs ? earliestMs : Infinity;
      const waitMs = Math.min(checkMs, this.renewal.at) - now;
      if (checkMs <= now) await this.#checkRenewalInfo(leaf);
      else if (waitMs <= 0) await this.#attempt();
      else await sleep(Math.min(waitMs, WAIT_STEP_MS), undefined, { signal }).catch(() => undefined);
    }
  }

  /** A new certificate does not bring the next check forward, so a CA that always says "now" cannot cause a loop. */
  async #checkRenewalInfo(leaf: string): Promise<void> {
    const { signal } = this.#stop;
    let pauseMs = 0;
    const onPause = (ms: number): void => void (pauseMs = ms);
    try {
      this.#suggestedMs = await fetchRenewalTime(this.#options.directory, leaf, signal, onPause);
    } catch (cause) {
      const error = truncate(toPrintable(getErrorMessage(cause)), ERROR_CHARS_MAX);
      if (!signal.aborted) this.#logger.warn({ error }, "cannot ask the CA whether to renew early");
      pauseMs ||= CHECK_MS.min;
    }
    this.#nextCheckMs =
      Date.now() + Math.min(Math.max(pauseMs || CHECK_MS.normal, CHECK_MS.min), CHECK_MS.max);
  }

  async #attempt(): Promise<void> {
    const failures = this.#retry.failures + 1;
    const buildFailedState = (error: string, afterMs = 0): RetryState => ({
      failures,
      notBeforeMs: Math.max(Date.now() + computeRetryDelay(failures, this.#issued), afterMs),
      error: truncate(toPrintable(error), ERROR_CHARS_MAX),
    });
    const timeout = AbortSignal.timeout(ORDER_MS);
    let retryAfterMs = 0;
    let awaited = "its first response";
    try {
      const recordAttempt = (): void =>
        this.#store(buildFailedState("the service stopped during the attempt", retryAfterMs));
      recordAttempt();
      this.#issued = await this.#obtain(AbortSignal.any([this.#stop.signal, timeout]), {
        onRetryAfter(timeMs) {
          retryAfterMs = timeMs;
          recordAttempt();
        },
        onWait(what) {
          awaited = what;
        },
      });
      this.#suggestedMs = Infinity;
      this.#order = undefined;
      // If our clock is far ahead, every new certificate is already due for renewal, so pause even after a success.
      const intervalMs = Math.min(computeOrderInterval(this.#issued), (this.#issued.toMs - Date.now()) / 2);
      const pauseMs = Math.max(
        computeRetryDelay(1, this.#issued),
        this.#dueMs <= Date.now() ? intervalMs : 0,
      );
      this.#retry = { failures: 0, notBeforeMs: Date.now() + pauseMs, error: "" };
      this.#logger.info(
        {
          host: this.#options.host,
          "not-after": new Date(this.#issued.toMs).toISOString(),
          "renew-at": new Date(computeRenewalTime(this.#issued)).toISOString(),
        },
        "obtained a certificate; new connections use it",
      );
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      const reason = timeout.aborted
        ? `the CA did not finish in ${ORDER_MS / 1000} s: still waiting for ${awaited}`
        : getErrorMessage(error);
      this.#retry = buildFailedState(reason, retryAfterMs);
      this.#logFailure();
      // The CA may never finish this order, or may keep sending a certificate that we cannot use.
      if (Date.now() - (this.#order?.placedMs ?? Infinity) > computeOrderInterval(this.#issued))
        this.#order = undefined;
    }
    try {
      this.#store(this.#retry);
      if (this.#order === undefined) rmSync(this.#files.order, { force: true });
    } catch {
      // The next attempt writes this file again, and reports the error if that fails too.
    }
  }

  async #obtain(
    signal: AbortSignal,
    events: Pick<CertificateOrder, "onRetryAfter" | "onWait">,
  ): Promise<IssuedCertificate> {
    const { host, directory } = this.#options;
    const key = this.#order?.key ?? generatePrivateKey();
    const chain = await orderCertificate({
      ...this.#options,
      accountKey: String(readPkiFile("key", this.#files.account)),
      key,
      url: this.#order?.url,
      onOrder: (url) =>
        this.#storeOrder({ url, key, renews: this.#issued?.leaf ?? "", placedMs: Date.now() }),
      onChallenge: (token, response) => {
        const order = must(this.#order, () => "a challenge came before its order");
        this.#storeOrder({ ...order, challenges: { ...order.challenges, [token]: response } });
      },
      onTerms: (terms) =>
        this.#logger.info(
          { host, "acme-directory": directory, terms: truncate(toPrintable(terms), ERROR_CHARS_MAX) },
          `${this.#order ? "resuming the order of" : "ordering"} a certificate, which accepts the CA's terms`,
        ),
      ...events,
      signal,
    });
    const issued = parseCertificate("the CA's certificate", Buffer.from(key + chain), host);
    const isEarly = issued.fromMs > Date.now() + CLOCK_SKEW_MS;
    // Clients have their own clocks, so a certificate that seems early to us is better than none.
    if (issued.toMs <= Date.now() || (isEarly && (this.#issued?.toMs ?? 0) > Date.now()))
      throw unusableFileError(
        "the CA's certificate",
        "it has expired or is not yet valid; check this machine's clock",
      );
    if (isEarly) this.#logger.warn("the new certificate is not yet valid; check this machine's clock");
    writePrivateFile(this.#files.certificate, key + chain);
    return issued;
  }

  #storeOrder(order: StoredOrder): void {
    writePrivateFile(this.#files.order, JSON.stringify(order));
    this.#order = order;
  }

  #store(retry: RetryState): void {
    writePrivateFile(this.#files.retry, JSON.stringify({ ...retry, bindingHash: this.#bindingHash }));
  }

  #logFailure(): void {
    const expiry = this.#issued && new Date(this.#issued.toMs).toISOString();
    const effect = expiry === undefined ? "HTTPS does not work yet" : "the old one stays in use";
    this.#logger.error(
      {
        error: this.#retry.error,
        "not-after": expiry,
        "next-attempt": new Date(this.#retry.notBeforeMs).toISOString(),
        "retry-now": `delete ${this.#files.retry} and restart`,
      },
      `cannot obtain a certificate; ${effect}`,
    );
  }
}

/**
 * Creates the account key if it is missing. A damaged key is replaced, because a new account can order the same
 * certificate.
 */
function prepareAccountKey(file: string, logger: Logger): void {
  if (existsSync(file)) {
    const pem = readPkiFile("key", file);
    try {
      parsePemPrivateKey(file, pem);
      return;
    } catch (error) {
      writePrivateFile(`${file}.damaged`, pem);
      logger.warn(
        { error: getErrorMessage(error), "moved-to": `${file}.damaged` },
        "the ACME account key cannot be used; creating a new account",
      );
    }
  }
  writePrivateFile(file, generatePrivateKey());
}

/**
 * Parses and validates a certificate.
 * @param pem A private key followed by its certificate chain.
 * @throws EnvironmentError whose message begins with `name`.
 */
function parseCertificate(name: string, pem: Buffer, host: string): IssuedCertificate {
  const chain = parsePemCertificates(name, pem);
  const [leaf] = chain;
  if (leaf === undefined || !matchesHost(leaf, host))
    throw unusableFileError(name, `it is not valid for ${host}`);
  if (!leaf.checkPrivateKey(createPrivateKey(pem)))
    throw unusableFileError(name, "it does not match its key");
  if (chain.slice(1).some((issuer, at) => !isSignedBy(chain[at] ?? leaf, issuer)))
    throw unusableFileError(name, "its chain is broken");
  const material = { cert: pem, key: pem, ...DEFAULT_PROTOCOL };
  checkContext(material, [name]);
  const fromMs = leaf.validFromDate.getTime();
  return { material, leaf: String(leaf), fromMs, toMs: leaf.validToDate.getTime() };
}

/**
 * Reads the stored retry state. An attempt is allowed at once if the file is missing or damaged, or if its time was
 * written by a clock that was far ahead. The same holds if the binding has changed, because the operator has then
 * followed the advice in the stored error.
 */
function readRetry(file: string, bindingHash: string | undefined): RetryState {
  try {
    const stored = JSON.parse(readFileSync(file, "utf8")) as RetryState & { readonly bindingHash?: string };
    const { failures, notBeforeMs, error } = stored;
    const isPlausible = notBeforeMs > 0 && notBeforeMs <= Date.now() + RETRY_AFTER_MS_MAX;
    if (Number.isInteger(failures) && isPlausible && stored.bindingHash === bindingHash)
      return { failures, notBeforeMs, error };
  } catch {
    // The next attempt replaces the file.
  }
  return { failures: 0, notBeforeMs: 0, error: "" };
}

/** Returns the unfinished order, unless its file is damaged, or another certificate has arrived since. */
function readOrder(file: string, issued: IssuedCertificate | undefined): StoredOrder | undefined {
  try {
    const order = v.parse(STORED_ORDER, JSON.parse(readFileSync(file, "utf8")));
    createPrivateKey(order.key);
    return issued === undefined || order.renews === issued.leaf ? order : undefined;
  } catch {
    return undefined;
  }
}

function generatePrivateKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  return privateKey.export({ type: "pkcs8", format: "pem" });
}
