/** Collects the facts for the choice of an address, and waits while the network is coming up. */

import { createAbortableClock } from "#agent/abortable-clock.ts";
import { createWaitLog } from "#agent/rules/wait-log.ts";
import { EnvironmentError, formatProblem } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import { parseDialTarget } from "#wire/client/dial-target.ts";
import { type AddressChoice, type AddressFacts, chooseAddress } from "./choose-address.ts";
import {
  classifyLocalAddresses,
  findDefaultSource,
  findSourceAddress,
  findUnlisted,
} from "./local-network.ts";

/** After this time, a machine chooses among the addresses that it has. It only keeps waiting if it has none at all. */
const NETWORK_WAIT_MS = 30_000;
const POLL_MS = 1000;
/** Routes are looked up for at most this many peers. */
const PEERS_MAX = 16;

export interface AddressQuery extends Pick<AddressFacts, "wanted" | "last"> {
  /** Returns the peer URLs of the cluster's machines, or undefined if they are unknown so far. */
  readonly readPeerUrls: () => Promise<readonly string[] | undefined>;
}

export interface StartContext {
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** A dry run does not wait, and leaves the data directory alone. */
  readonly isDry: boolean;
}

/** Finds the address to advertise. @throws EnvironmentError no_address, UsageError, or the signal's reason. */
export async function findAddress(
  query: AddressQuery,
  { logger, signal, isDry }: StartContext,
): Promise<Extract<AddressChoice, { type: "use" }>> {
  const clock = createAbortableClock(signal);
  const logWait = createWaitLog(logger, clock.now, "waiting to choose this machine's address");
  const deadline = clock.now() + NETWORK_WAIT_MS;
  for (;;) {
    const choice = chooseAddress(await collectFacts(query, !isDry && clock.now() < deadline));
    if (choice.type === "use") return choice;
    if (choice.type === "reject" || isDry)
      throw new EnvironmentError("no_address", choice.problem, { advice: choice.advice });
    logWait(formatProblem(choice));
    await clock.sleep(POLL_MS);
  }
}

async function collectFacts(
  { wanted, last, readPeerUrls }: AddressQuery,
  isEarly: boolean,
): Promise<AddressFacts> {
  const needsRoutes = wanted === "" && (last === undefined || !isEarly);
  const peerUrls = needsRoutes ? await readPeerUrls() : undefined;
  const towardsCluster = peerUrls && (await findSources(peerUrls));
  const ofDefaultRoute = await findDefaultSource();
  const listed = await classifyLocalAddresses();
  const named = new Set([wanted, last?.address ?? "", ofDefaultRoute ?? "", ...(towardsCluster ?? [])]);
  for (const { address } of listed) named.delete(address);
  const unlisted = await Promise.all([...named].map(findUnlisted));
  const local = [...listed, ...unlisted.filter((each) => each !== undefined)];
  return { wanted, local, last, towardsCluster, ofDefaultRoute, isEarly };
}

/**
 * Returns the source address of the route to each peer, or undefined if there are peers but no route to any of them.
 */
async function findSources(peerUrls: readonly string[]): Promise<readonly string[] | undefined> {
  const hosts = peerUrls.flatMap((url) => parseDialTarget(url)?.host || []).slice(0, PEERS_MAX);
  const sources = await Promise.all(hosts.map(findSourceAddress));
  const found = sources.filter((source) => source !== undefined);
  return hosts.length > 0 && found.length === 0 ? undefined : found;
}
