/** Connects a member's settings to its signed token. */
import { parseProxy, parseTokenUrl } from "#client/http/token-url.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { RefusedError } from "#lib/errors.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { HttpClient } from "#wire/client/http-client.ts";

/** @throws RefusedError bad_secret, token_url, discovery_proxy; EnvironmentError file_unreadable. */
export function signedTokenOf(config: NodeConfig, signal: AbortSignal): SignedToken {
  const { discovery, discoverySecret: given, secretFile } = config;
  const [url, proxy] = [parseTokenUrl(discovery), parseProxy(config.discoveryProxy)];
  const secret = secretFrom(given === undefined ? secretFile : "", { [SECRET_VARIABLE]: given });
  const { key } = readJoinUrl(discovery, secret);
  if (key === undefined)
    throw new RefusedError("bad_secret", `the secret is empty, and ${discovery} needs none; remove it`);
  // Each request reads the certificates again, because they may have been renewed.
  const client = (): HttpClient => HttpClient.fromFiles(config.discoveryTls, proxy);
  client();
  return new SignedToken({ url, signal, http: { request: (...args) => client().request(...args) } }, key);
}
