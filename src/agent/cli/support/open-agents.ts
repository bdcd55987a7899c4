/** The flags with which an operator's command reaches the agents, and the client that is made from them. */

import { isIPv6 } from "node:net";
import { type AgentAccess, openAgentAccess } from "#agent/api/operator-access.ts";
import { DEFAULT_AGENT_PORT } from "#agent/rules/contact.ts";
import {
  JOIN_URL_FLAGS,
  openSignedToken,
  PEER_TLS_FLAGS,
  resolveJoinUrl,
} from "#cli/support/open-signed-token.ts";
import { DISCOVERY_TLS_FLAGS } from "#discovery-api/client/discovery-tls-flags.ts";
import { findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { type FlagValues, list, type MergedGroups, text, withoutVariable } from "#lib/flags/flags.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";

export const AGENT_FLAGS = {
  Cluster: {
    ...JOIN_URL_FLAGS,
    machine: list("address of a machine to ask first, instead of the discovery service; may be repeated", {
      placeholder: "HOST[:PORT]",
      each: parseMachine,
    }),
    // This flag has no variable, because QUORATE_DATA_DIR names the discovery service's directory.
    "data-dir": withoutVariable(
      text(
        "data directory of this machine's member, to reach its agent locally; defaults to ETCD_DATA_DIR",
        "",
        "DIR",
      ),
    ),
  },
  "If the members have their own peer CA": PEER_TLS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
};

export type AgentValues = FlagValues<MergedGroups<typeof AGENT_FLAGS>>;

export interface Agents extends AgentAccess {
  readonly token: SignedToken;
  /** Set while the secret is being replaced. */
  readonly previousToken: SignedToken | undefined;
  readonly usesService: boolean;
}

/** The service only helps to find the machines, so a command does not wait long for it. */
const SERVICE_TIMEOUT_MS = 5000;
const OPEN_TOKEN =
  "this is the URL of an open token, whose members have no agents to ask; check them with `quorate doctor`, " +
  "and after a lost quorum see `quorate docs bootstrap/snapshots recover-from-lost-quorum`";

/**
 * Prepares the tokens and the client for the agents, without sending anything.
 * @throws the errors of `openSignedToken` and `openAgentAccess`.
 */
export async function openAgents(
  values: AgentValues & { readonly accessKeyFile?: string; readonly allowsStoppedAgent?: boolean },
  signal: AbortSignal,
  ifOpen = OPEN_TOKEN,
): Promise<Agents> {
  const limits = { signal, timeoutMs: SERVICE_TIMEOUT_MS };
  const joinUrl = resolveJoinUrl(values);
  const token = openSignedToken(joinUrl, values, ifOpen, limits);
  const previousUrl = token.key.previous && findPreviousJoinUrl(process.env, joinUrl);
  // The previous token may be at another service, which must not get the access key.
  const previousToken =
    previousUrl === undefined
      ? undefined
      : openSignedToken(previousUrl, { ...values, accessKeyFile: "" }, OPEN_TOKEN, limits);
  return {
    ...(await openAgentAccess(token.key, values)),
    token,
    previousToken,
    usesService: values.machine.length === 0,
  };
}

/** Parses `--machine` into `HOST:PORT`, adding the default port if it has none. */
function parseMachine(given: string): string {
  const host = isIPv6(given) ? `[${given}]` : given;
  const address = /:\d+$/.test(host) ? host : `${host}:${DEFAULT_AGENT_PORT}`;
  if (parseDialTarget(`https://${address}`)?.port) return address;
  throw new Error(`expected an address such as 10.0.1.11 or infra1.example.com:${DEFAULT_AGENT_PORT}`);
}
