/** Connects an agent's settings to its signed token. */

import { parseProxy, parseTokenUrl } from "#discovery-api/client/http/token-url.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { isExpectedError, RefusedError } from "#lib/errors.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import type { AgentTokenSettings } from "../member/settings/agent-settings.ts";
import { withScope } from "../system/abort.ts";

/**
 * Creates the token's client, but does not connect yet.
 * @throws RefusedError bad_secret, token_url, discovery_proxy; EnvironmentError file_unreadable.
 */
export function openToken(settings: AgentTokenSettings, signal: AbortSignal): SignedToken {
  const { url: pageUrl, key } = readToken(settings);
  const url = parseTokenUrl(pageUrl);
  const proxy = parseProxy(settings.proxy);
  // Each request reads the certificates again, because they may have been renewed.
  const openClient = (): HttpClient => HttpClient.fromFiles(settings.tls, { proxy });
  openClient();
  return new SignedToken({ url, signal, http: { request: (...args) => openClient().request(...args) } }, key);
}

/** @throws RefusedError bad_secret */
export function readTokenKey(settings: AgentTokenSettings): TokenKey {
  return readToken(settings).key;
}

/** Returns the token's key, or undefined if the join URL is damaged or unreadable. */
export function findTokenKey(settings: AgentTokenSettings): TokenKey | undefined {
  try {
    return readTokenKey(settings);
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return undefined;
  }
}

/** Returns the settings for the token whose secret is being replaced, if there is one. It may be at another service. */
export function toPreviousSettings({
  previousJoinUrl,
  previousName,
  ...shared
}: AgentTokenSettings): AgentTokenSettings | undefined {
  return previousName === undefined ? undefined : { ...shared, joinUrl: previousJoinUrl, name: previousName };
}

/**
 * Parses the join URL. If its file was unusable at the start, every call reads it again, so that the operator can
 * correct it without a restart.
 */
function readToken({ joinUrl, previousJoinUrl, secretFile, name }: AgentTokenSettings): {
  url: string;
  key: TokenKey;
} {
  const read = requireJoinUrl(joinUrl ?? readSecretFile(secretFile), previousJoinUrl);
  if (name === undefined || name === read.key.token) return read;
  throw new RefusedError(
    "bad_secret",
    `the join URL in ${secretFile} is not the one that this member last used`,
    {
      advice: "if it is the right one, restart `quorate join`",
    },
  );
}

const TIMEOUT_MS = 5000;

/**
 * Queries the discovery service, with a timeout, for information that a machine can also start without. Returns
 * undefined if the service fails or is slow, or if the join URL is damaged.
 * @throws the signal's reason.
 */
export function tryQueryService<T>(
  settings: AgentTokenSettings,
  signal: AbortSignal,
  query: (token: SignedToken) => Promise<T>,
): Promise<T | undefined> {
  return withScope(signal, async (scope, interrupt) => {
    const timer = setTimeout(interrupt, TIMEOUT_MS);
    try {
      return await query(openToken(settings, scope));
    } catch (error) {
      signal.throwIfAborted();
      if (!scope.aborted && !isExpectedError(error)) throw error;
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  });
}
