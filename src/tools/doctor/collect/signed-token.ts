/** Reads a signed token and verifies its messages, which needs no secret. */
import type { TokenService } from "#client/http/token-service.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Envelope } from "#wire/signed/messages.ts";
import type { SignedFacts } from "../assess/signed-token.ts";
import { requireExpectedError } from "../node-messages.ts";
import { queryServiceFacts } from "./service.ts";

/**
 * Reads the token and checks this machine's clock.
 * @throws EnvironmentError if the service is unreachable or failing.
 */
export async function querySignedToken(service: TokenService, token: string): Promise<SignedFacts> {
  const reader = new SignedToken(service, {
    token,
    sign: () => must<Envelope>(undefined, () => "doctor signs nothing"),
  });
  const state = await reader.read().catch((failure: unknown) => {
    if (failure instanceof RefusedError) return failure;
    throw failure;
  });
  let wrongClock: SignedFacts["wrongClock"];
  try {
    reader.checkClock();
  } catch (failure) {
    wrongClock = requireExpectedError(failure);
  }
  // Do not follow redirects, which would let the service send this machine to any address in the machine's own network.
  const http: TokenService["http"] = {
    request: (url, request) => service.http.request(url, { ...request, redirect: "manual" }),
  };
  const facts =
    state instanceof RefusedError ? undefined : await queryServiceFacts({ ...service, http }, token);
  return { type: "signed", state, wrongClock, service: facts, now: Date.now() };
}
