/** Recognizes the settings that only `quorate join` understands, so that a node can say how to use them. */
import { RefusedError } from "#lib/errors.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";

/** `quorate join` also reads these among the settings of the command that it wraps, and does not pass them on. */
export const AGENT_FLAG_NAMES: readonly string[] = [
  "secret-file",
  "join-only",
  "rejoin",
  "replace-after",
  "backup-to",
  "backup-interval",
  "backup-piece-interval",
  "backup-keep",
  "agent-port",
];

export const USE_JOIN =
  "run the node under its agent: `quorate join [FLAGS] -- quorate node …`, with the join URL in QUORATE_JOIN_URL";

/** Whether the text is a join URL, or the URL of a signed token's page, which is easily mistaken for one. */
export function looksLikeJoinUrl(url: string): boolean {
  return hasJoinSecret(url) || /(?:^|\/)[0-9a-f]{48}\/*(?:$|[?#])/.test(url);
}

/**
 * Checks that a URL is not a join URL, which only the agent can use.
 * @throws RefusedError needs_agent. The message does not quote the URL, because it may contain the secret.
 */
export function checkNotJoinUrl(url: string): void {
  if (looksLikeJoinUrl(url))
    throw new RefusedError("needs_agent", "a member cannot use a join URL by itself", { advice: USE_JOIN });
}

/**
 * Checks that none of the names is a flag of the agent.
 * @param names Flags without their dashes, or the keys of a configuration file.
 * @throws RefusedError needs_agent
 */
export function checkNoAgentFlags(names: readonly unknown[]): void {
  const name = [...AGENT_FLAG_NAMES, "join-url"].find((each) => names.includes(each));
  if (name !== undefined) reject(`--${name}`);
}

/** Checks that no variable sets a flag of the agent. @throws RefusedError needs_agent */
export function checkNoAgentVariables(environment: Environment, prefix: string): void {
  const variable = AGENT_FLAG_NAMES.map((name) => toVariableName(name, prefix)).find(
    (each) => environment[each],
  );
  if (variable !== undefined) reject(variable);
}

function reject(setting: string): never {
  throw new RefusedError("needs_agent", `${setting} is a setting of \`quorate join\``, { advice: USE_JOIN });
}
