/**
 * Tells a founder that was down when its token completed how to start. The advice contains the token, and is only true for
 * the moment, so it is neither logged nor stored with the refusal.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { explainUnstartedFounder } from "#etcd-api/peers/unstarted-founder.ts";
import { formatProblem, hasCode, type Problem, RefusedError } from "#lib/errors.ts";
import type { Slot } from "#lib/limits/fair-slots.ts";
import { isComplete, listRegisteredVoters, type TokenCluster } from "../rules/cluster.ts";
import { computeDiscoveryMemberId } from "../rules/registration/member-id.ts";
import { listOpenRefusals } from "../rules/registration/refused-registrations.ts";
import type { RegisterRequest } from "../rules/requests.ts";
import { tokenToV3Name } from "../rules/v3-name.ts";
import type { ProtocolServices } from "./protocol-services.ts";
import type { StoredRegistration } from "./service.ts";

type Services = Pick<ProtocolServices, "discovery" | "follower">;

/** A status waits this long for the peers. A proxy that starts only waits two seconds for the status. */
const STATUS_WAIT_MS = 1200;

/**
 * Registers a member, and corrects the rejection of a founder that has never started.
 * @param slot Released while the peers are asked.
 * @throws RefusedError founder_unstarted, which etcd logs in full, unlike member_exists; or like `Discovery.register`.
 */
export async function registerOrAdvise(
  services: Services,
  request: RegisterRequest,
  slot: Pick<Slot, "release">,
  abandoned?: AbortSignal,
): Promise<StoredRegistration> {
  try {
    return await services.discovery.register(request, abandoned);
  } catch (error) {
    if (!hasCode(error, "member_exists") || services.follower === undefined) throw error;
    const cluster = await services.discovery.tokens.findLive(request.token);
    const isSame = ({ id, value }: { id: string; value: string }): boolean =>
      id === request.id && value === request.value;
    const founder = cluster?.kind === "open" ? cluster.members.find(isSame) : undefined;
    slot.release();
    const found =
      cluster && founder && (await explain(services, cluster, founder.name, request.discoveryUrls));
    if (found === undefined) throw error;
    throw new RefusedError("founder_unstarted", found.problem, { advice: found.advice });
  }
}

/** Returns the same advice for the status of a token that has rejected such a founder. */
export async function listUnstartedWarnings(
  services: Services,
  cluster: TokenCluster,
  slot: Pick<Slot, "release">,
): Promise<readonly string[]> {
  const refusals = listOpenRefusals(cluster, services.discovery.systemNow());
  const names = new Set(refusals.flatMap(({ code, name }) => (code === "member_exists" ? name : [])));
  if (names.size === 0 || services.follower === undefined) return [];
  slot.release();
  const found = await Promise.race([
    Promise.all([...names].map((name) => explain(services, cluster, name))),
    sleep(STATUS_WAIT_MS, [], { ref: false }),
  ]);
  return found.flatMap((problem) => (problem === undefined ? [] : formatProblem(problem)));
}

/** @param discoveryUrls Further spellings of the discovery URL, in case the token has not recorded it. */
async function explain(
  { follower }: Services,
  cluster: TokenCluster,
  name: string,
  discoveryUrls: readonly string[] = [],
): Promise<Problem | undefined> {
  if (cluster.kind !== "open" || !isComplete(cluster)) return undefined;
  const founders = listRegisteredVoters(cluster);
  const founder = founders.find((it) => it.name === name);
  const seen = cluster.observation?.members.find(({ id }) => id === founder?.id);
  if (founder === undefined || (seen?.clientUrls.length ?? 0) > 0) return undefined;
  const token = [founder.discoveryUrl, tokenToV3Name(cluster.token), ...discoveryUrls].find(
    (text) => text !== undefined && computeDiscoveryMemberId(founder.peerUrls, text) === founder.id,
  );
  if (token === undefined) return undefined;
  const members = new Map(founders.map((it) => [it.name, it.peerUrls]));
  return explainUnstartedFounder({ token, members }, name, (await follower?.askFounders(cluster)) ?? []);
}
