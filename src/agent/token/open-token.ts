/** Connects an agent's settings to its signed token. */
import { statSync } from "node:fs";
import { parseProxy, parseTokenUrl } from "#client/http/token-url.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { RefusedError } from "#lib/errors.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import type { TokenSettings } from "../member/agent-settings.ts";

/** Sends nothing yet. @throws RefusedError bad_secret, token_url, discovery_proxy; EnvironmentError file_unreadable. */
export function openToken(settings: TokenSettings, signal: AbortSignal): SignedToken {
  const url = parseTokenUrl(settings.url);
  const proxy = parseProxy(settings.proxy);
  const key = readTokenKey(settings);
  // Each request reads the certificates again, because they may have been renewed.
  const openClient = (): HttpClient => HttpClient.fromFiles(settings.tls, proxy);
  openClient();
  return new SignedToken({ url, signal, http: { request: (...args) => openClient().request(...args) } }, key);
}

/** Reads the secret's file at every call, so that it can be corrected. @throws RefusedError bad_secret, token_url */
export function readTokenKey({ url, secret, secretFile }: TokenSettings): TokenKey {
  const text = secretFrom(secret === undefined ? secretFile : "", { [SECRET_VARIABLE]: secret });
  const { key } = readJoinUrl(url, text);
  if (key === undefined)
    throw new RefusedError("bad_secret", `the secret is empty, and ${url} needs none`, {
      advice: "remove it",
    });
  return key;
}

/** Reads a secret from a pipe or from standard input now, because a child process could not read it again. */
export function withPipedSecret(settings: TokenSettings): TokenSettings {
  const { secret, secretFile } = settings;
  if (secret !== undefined || secretFile === "") return settings;
  try {
    const isPiped =
      /^\/(?:dev\/stdin|dev\/fd\/|proc\/self\/)/.test(secretFile) || !statSync(secretFile).isFile();
    return isPiped ? { ...settings, secret: secretFrom(secretFile) } : settings;
  } catch {
    // `readTokenKey` reports the problem when the secret is needed.
    return settings;
  }
}
