/** The flags that locate a registry in an etcd cluster. `serve`, `backup` and `registry copy` share them. */
import { UsageError } from "#lib/errors.ts";
import { choice, type FlagValues, list, text } from "#lib/flags/flags.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { normalizeDnsName } from "../rules/dns/domain-name.ts";

export interface EtcdStoreOptions {
  /** Empty if `srvDomain` is set. */
  readonly endpoints: readonly string[];
  readonly srvDomain: string | undefined;
  /** Ends with a slash. */
  readonly prefix: string;
  readonly caFile: string | undefined;
  readonly keyPair: { readonly certFile: string; readonly keyFile: string } | undefined;
  /** Either `password` or `passwordFile` is empty. */
  readonly user:
    | { readonly name: string; readonly password: string; readonly passwordFile: string }
    | undefined;
}

export type StoreAccessFlags = FlagValues<typeof STORE_ACCESS_FLAGS>;

export const STORE_ACCESS_FLAGS = {
  "store-prefix": {
    ...text("prefix of the registry's keys in etcd", "/quorate/", "PREFIX"),
    parse: parsePrefix,
  },
  "store-cacert": text("CA bundle to verify etcd with, instead of the system's (PEM)", "", "FILE"),
  "store-cert": text("client certificate for etcd (PEM); reloaded when it changes", "", "FILE"),
  "store-key": text("private key for --store-cert (PEM)", "", "FILE"),
  "store-user": text("etcd user with readwrite permission on the prefix", "", "NAME"),
  "store-password-file": text("file that contains the password for --store-user", "", "FILE"),
  "store-password": text(
    "password for --store-user; use the variable, because other users can see flags",
    "",
    "PASSWORD",
  ),
};

export const STORE_FLAGS = {
  store: choice(
    "where the registry is kept: in --data-dir, or in an etcd cluster",
    ["sqlite", "etcd"],
    "sqlite",
  ),
  "store-endpoints": list("client URLs of the etcd cluster", { placeholder: "URL" }),
  "store-srv": text("domain whose _etcd-client SRV records replace --store-endpoints", "", "DOMAIN"),
  ...STORE_ACCESS_FLAGS,
};

/**
 * Returns the options of an etcd store, or undefined for SQLite.
 * @param given The names of the flags that are set.
 * @throws UsageError
 */
export function readStoreOptions(
  values: FlagValues<typeof STORE_FLAGS>,
  given: ReadonlySet<string>,
): EtcdStoreOptions | undefined {
  const { store, storeEndpoints, storeSrv } = values;
  if (store === "sqlite") {
    // Reject etcd's flags without `--store`, because each front end would otherwise silently keep its own registry.
    const unused = Object.keys(STORE_FLAGS).find((name) => given.has(name));
    if (unused !== undefined && !given.has("store")) throw new UsageError(`--${unused} needs --store etcd`);
    return undefined;
  }
  if ((storeEndpoints.length === 0) === (storeSrv === ""))
    throw new UsageError("--store etcd needs either --store-endpoints or --store-srv");
  return buildEtcdStoreOptions(storeSrv || storeEndpoints, values);
}

/**
 * Validates the flags of an etcd store.
 * @param cluster Client URLs, or a domain with SRV records.
 * @throws UsageError
 */
export function buildEtcdStoreOptions(
  cluster: readonly string[] | string,
  access: StoreAccessFlags,
): EtcdStoreOptions {
  const { storePrefix, storeCacert, storeCert: certFile, storeKey: keyFile } = access;
  const endpoints = typeof cluster === "string" ? [] : cluster.map(parseEndpoint);
  if ((certFile === "") !== (keyFile === ""))
    throw new UsageError("--store-cert and --store-key must be set together");
  const plain = endpoints.find((endpoint) => !parseDialTarget(endpoint)?.secure);
  if (plain !== undefined && storeCacert + certFile !== "")
    throw new UsageError(`--store-cacert and --store-cert need https:// endpoints, but ${plain} has no TLS`);
  return {
    endpoints,
    srvDomain: typeof cluster === "string" ? parseSrvDomain(cluster) : undefined,
    prefix: storePrefix,
    caFile: storeCacert || undefined,
    keyPair: certFile === "" ? undefined : { certFile, keyFile },
    user: parseStoreUser(access),
  };
}

/** Names the registry in messages, without credentials. */
export function describeStore({ prefix, endpoints, srvDomain }: EtcdStoreOptions): string {
  return `${prefix} at ${srvDomain ?? endpoints.join(",")}`;
}

function parseStoreUser(access: StoreAccessFlags): EtcdStoreOptions["user"] {
  const { storeUser: name, storePassword: password, storePasswordFile: passwordFile } = access;
  const sources = "--store-password-file or QUORATE_STORE_PASSWORD";
  if (name + password + passwordFile === "") return undefined;
  if (name === "") throw new UsageError(`${sources} needs --store-user`);
  if (name.includes(":"))
    throw new UsageError("--store-user takes only a name", { advice: `put the password in ${sources}` });
  if ((password === "") === (passwordFile === ""))
    throw new UsageError(`--store-user needs either ${sources}`);
  return { name, password, passwordFile };
}

/**
 * Validates an endpoint. It is not the flag's own parser, because errors from flag parsers quote the value, which could
 * contain a password.
 */
function parseEndpoint(given: string): string {
  if (given.includes("@"))
    throw new UsageError("an etcd endpoint must not contain credentials", { advice: "use --store-user" });
  const endpoint = given.replace(/\/$/, "");
  if (parseDialTarget(endpoint) !== undefined) return endpoint;
  throw new UsageError(
    `bad etcd endpoint ${JSON.stringify(given)}: expected http://HOST:PORT or https://HOST:PORT`,
  );
}

function parseSrvDomain(given: string): string {
  const domain = normalizeDnsName(given);
  if (domain !== undefined && !domain.startsWith("_")) return domain;
  throw new UsageError(`bad SRV domain ${JSON.stringify(given)}: expected a name such as etcd.example.com`);
}

/** Adds a final slash, so that the prefix `/quorate` does not match the keys of `/quorate-test`. */
export function parsePrefix(given: string): string {
  if (!/^[!-~]{1,200}$/.test(given) || given === "/")
    throw new Error("expected a prefix such as /quorate/, of at most 200 ASCII characters without spaces");
  return given.endsWith("/") ? given : `${given}/`;
}
