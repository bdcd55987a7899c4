/** Signs messages for tests that post them without the real client, which would add the recipient. */

import type { Token } from "#discovery/rules/cluster.ts";
import { getChallenge } from "#discovery/rules/signed/check-recipient.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { CHALLENGE_HEADER, type Envelope } from "#discovery-api/signed/messages.ts";
import type { TokenKey, Unsigned } from "#discovery-api/signed/token-key.ts";

/** @param challenge The default is that of a token which does not exist, at a service without `--public-url`. */
export function signWith(key: TokenKey, message: Unsigned, challenge = getChallenge(undefined)): Envelope {
  return key.sign({ ...message, to: { origin: "http://localhost", challenge } });
}

/** For a service in this process. */
export async function signFor(
  discovery: Discovery,
  key: TokenKey,
  message: Unsigned,
  publicUrl?: string,
): Promise<Envelope> {
  const found = await discovery.tokens.find(key.token as Token);
  return signWith(
    key,
    message,
    getChallenge(
      found.type === "live" && found.cluster.kind === "signed" ? found.cluster : undefined,
      publicUrl,
    ),
  );
}

/** Asks the service at this URL for the challenge. */
export async function signForUrl(serviceUrl: string, key: TokenKey, message: Unsigned): Promise<Envelope> {
  const response = await fetch(`${serviceUrl}/${key.token}?signed`);
  await response.arrayBuffer();
  return signWith(key, message, response.headers.get(CHALLENGE_HEADER) ?? "");
}
