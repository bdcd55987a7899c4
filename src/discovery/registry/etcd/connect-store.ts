/** Connects to the etcd cluster that holds the registry, and explains a wrong configuration before the first request. */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { describeStore, type EtcdStoreOptions } from "#discovery/config/store-flags.ts";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { EtcdError, listFailures } from "#etcd-api/client/etcd-error.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import { type Keyspace, prefixSpan, type TxnOperation } from "#etcd-api/client/keyspace.ts";
import { resolveClientUrls } from "#etcd-api/client/resolve-client-urls.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { openClientTls, restrictToDomain } from "#net/pki/client-tls.ts";
import { StoreError } from "../store.ts";

/**
 * The purpose of the connection. With `serve`, a cluster that is down is accepted too, so that machines can start in
 * any order.
 */
export type StoreUse = "read" | "write" | "serve";

type Permission = "read" | "readwrite";

const ATTEMPT_MS = 2000;
const RETRY_MS = 100;
/** Enough for an etcd cluster that starts at the same time to elect a leader. */
const CONNECT_MS = 15_000;

/** Advice for the connection failures that waiting does not fix. The first match applies. */
const TLS_ADVICE: readonly (readonly [RegExp, string])[] = [
  [/remote error: tls/, "set --store-cert and --store-key to a client certificate that etcd trusts"],
  [/x509: certificate is/, "use a host name or address that is in etcd's certificate"],
  [/certificate (?:has expired|is not yet valid)/, "check the clock, or renew etcd's certificate"],
  [/certificate/, "set --store-cacert to the CA that signed etcd's certificate"],
];

/**
 * Connects to the store and checks its permissions.
 * @throws StoreError store_denied or store_unreachable; EnvironmentError for an unusable file.
 */
export async function connectStore(
  options: EtcdStoreOptions,
  logger: Logger,
  use: StoreUse = "serve",
): Promise<Keyspace> {
  const keyspace = new EtcdKeyspace(createClient(options, logger));
  const permission = use === "read" ? "read" : "readwrite";
  const deadline = performance.now() + CONNECT_MS;
  for (let attempt = 1; ; attempt++) {
    try {
      await checkPermission(keyspace, options.prefix, permission);
      return keyspace;
    } catch (error) {
      const isLate = performance.now() > deadline;
      if (!(error instanceof EtcdError) || isPermanent(error) || (isLate && use !== "serve")) {
        keyspace.close();
        if (!(error instanceof EtcdError)) throw error;
        const prefix = isPermanent(error) ? "" : `still unavailable after ${CONNECT_MS / 1000} s: `;
        throw toStoreError(error, options, permission, prefix);
      }
      if (attempt === 1)
        logger.warn({ error: toStoreError(error, options, permission).message }, "waiting for the store");
      if (isLate) return keyspace;
      await sleep(RETRY_MS);
    }
  }
}

function createClient(options: EtcdStoreOptions, logger: Logger): EtcdClient {
  const { endpoints, srvDomain, prefix, caFile, keyPair, user } = options;
  const allowed = { commonNames: [], hostnames: [] };
  const needsTls = caFile !== undefined || keyPair !== undefined;
  const tls = openClientTls(
    { files: keyPair, trustedCaFile: caFile, skipVerification: false, allowed },
    logger,
  );
  return new EtcdClient({
    endpoints: srvDomain === undefined ? endpoints : () => lookUpEndpoints(srvDomain, needsTls),
    probeKey: prefix,
    tls: srvDomain !== undefined && needsTls && caFile === undefined ? restrictToDomain(srvDomain, tls) : tls,
    user: user && { name: user.name, password: user.password || readPassword(user.passwordFile) },
  });
}

/**
 * Looks up the endpoints in SRV records.
 * @param needsTls Ignores plain endpoints, so that a forged DNS answer cannot turn TLS off.
 */
async function lookUpEndpoints(domain: string, needsTls: boolean): Promise<readonly string[]> {
  const urls = await resolveClientUrls(domain, "");
  const usable = urls.filter((url) => !needsTls || url.startsWith("https:"));
  if (usable.length > 0) return usable;
  throw new EnvironmentError("srv_lookup", `_etcd-client-ssl._tcp.${domain} has no SRV records`);
}

function readPassword(file: string): string {
  let content: Buffer;
  try {
    content = readFileSync(file);
  } catch (cause) {
    throw new EnvironmentError(
      "file_unreadable",
      `cannot read --store-password-file ${file}: ${getErrorMessage(cause)}`,
      { cause },
    );
  }
  return decodeText(file, content).replace(/\r?\n$/, "");
}

/**
 * Checks permissions without changing anything: etcd checks them for both branches of a transaction, but never runs
 * `failure` if there is no condition.
 */
async function checkPermission(keyspace: Keyspace, prefix: string, permission: Permission): Promise<void> {
  const span = prefixSpan(prefix);
  const failure: TxnOperation[] = [{ type: "range", ...span }];
  if (permission === "readwrite") failure.push({ type: "delete", ...span });
  await keyspace.txn({ compare: [], success: [], failure }, ATTEMPT_MS);
}

function isPermanent(error: EtcdError): boolean {
  return (
    error.outcome === "rejected" ||
    listFailures(error).every(({ message }) => findTlsAdvice(message) !== undefined)
  );
}

function findTlsAdvice(message: string): string | undefined {
  return TLS_ADVICE.find(([pattern]) => pattern.test(message))?.[1];
}

function toStoreError(
  cause: EtcdError,
  options: EtcdStoreOptions,
  permission: Permission,
  prefix = "",
): StoreError {
  const code = cause.outcome === "rejected" ? "store_denied" : "store_unreachable";
  return new StoreError(code, describeStore(options), prefix + cause.message, {
    advice: getAdvice(cause, options, permission),
    cause,
  });
}

function getAdvice(error: EtcdError, { user, prefix }: EtcdStoreOptions, permission: Permission): string {
  if (error.is("authFailed") || error.is("noPasswordUser"))
    return `check --store-user ${user?.name} and its password`;
  if (error.is("userEmpty")) return "set --store-user and --store-password-file";
  if (error.is("permissionDenied")) {
    const who = user?.name ?? "the certificate's user";
    return `run \`etcdctl role grant-permission ROLE --prefix ${quoteForShell(permission)} ${quoteForShell(prefix)}\` for a role of ${who}`;
  }
  return (
    findTlsAdvice(error.message) ??
    "check that etcd runs and has a leader, and that the scheme, port and TLS flags match its client URLs"
  );
}
