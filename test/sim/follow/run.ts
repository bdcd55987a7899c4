/**
 * Runs one seed of a token that follows its cluster through replacements, restores, strangers and partitions. After every
 * look it checks that the server records and their host names are as they were, and that nobody has left without evidence.
 */
import { listKnownMembers } from "#discovery/rules/follow/known-members.ts";
import type { Observation } from "#discovery/rules/follow/observation.ts";
import { SILENCE_MS } from "#discovery/rules/follow/observe.ts";
import { hasStartedOver, listVoters } from "#etcd-api/peers/choose-cluster.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import { getNodeAddress, NOW } from "#test/unit/discovery/support/make.ts";
import { type SimFailure, type SimResult, toFailure } from "../result.ts";
import { Violation } from "../violation.ts";
import { type FollowState, FollowWorld, MACHINES } from "./world.ts";

const FAULTY_LOOKS = 120;

/** @param keptLines How many of the last events to keep as text. */
export async function runFollowSeed(seed: number, keptLines = 0): Promise<SimResult<FollowState>> {
  const world = new FollowWorld(seed, keptLines);
  const checks = new Checks(world);
  const { trace, faults, states } = world;
  let failure: SimFailure | undefined;
  let isStranded = false;
  try {
    for (let looks = 0; looks < FAULTY_LOOKS; looks++) {
      world.injectFaults();
      await checks.passOneLook();
    }
    world.heal();
    isStranded = !canBeFound(world);
    if (!isStranded) await checks.comeToRest();
  } catch (error) {
    failure = toFailure(error);
  }
  const { steps, text: hash, lines } = trace;
  return {
    seed,
    steps,
    hash,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks: 0,
    isStranded,
    lines,
  };
}

function check(isTrue: boolean, checker: string, message: string): void {
  if (!isTrue) throw new Violation(checker, message);
}

/** A cluster that has moved away while the service could not see it needs `token sync`. So does a superseded token. */
function canBeFound({ token, own }: FollowWorld): boolean {
  const known = listKnownMembers(token.cluster);
  const voters = known.filter(({ isVoter }) => isVoter);
  // A lone founder that has lost two voters at once looks as if it had been reinstalled.
  if (token.state === "superseded" || hasStartedOver(own, voters.length)) return false;
  const urls = listVoters(own).flatMap(({ peerUrls }) => peerUrls);
  const countStaying = (members: typeof known) =>
    members.filter(({ addresses }) => urls.includes(addresses.join())).length;
  const hasMajority = (members: typeof known) => isMajority(countStaying(members), members.length);
  if (token.cluster.kind === "dns") return hasMajority(voters) && hasMajority(known);
  return token.cluster.observation?.clusterId === formatId(own.clusterId)
    ? countStaying(voters) > 0
    : hasMajority(voters);
}

class Checks {
  readonly #world: FollowWorld;
  readonly #servers: string;
  /** When each machine last answered a look for the token's cluster. */
  readonly #answeredAt = new Map<number, number>();

  constructor(world: FollowWorld) {
    this.#world = world;
    this.#servers = this.#describeServers();
  }

  async passOneLook(): Promise<void> {
    const { token, trace, states } = this.#world;
    const before = this.#listPublished();
    const earlier = token.cluster.observation;
    await token.pass(10);
    const after = this.#listPublished();
    const { observation } = token.cluster;
    trace.event(
      token.now - NOW,
      0,
      after.length,
      token.writes,
      () => `look: ${token.state}, clients get ${after.join()}; ${JSON.stringify(token.conditions)}`,
    );

    check(
      this.#describeServers() === this.#servers,
      "servers-stay",
      "a server record or its host name has changed",
    );
    for (const n of MACHINES) this.#checkMachine(n, before.includes(n), after.includes(n), earlier);
    if (earlier?.clusterId !== undefined && observation?.clusterId !== earlier.clusterId)
      states.add("restores followed");
    if (token.state === "silent" || token.state === "superseded") states.add(`looks while ${token.state}`);
  }

  /** With every member running and reachable, the records name exactly the started voters, and nothing more is written. */
  async comeToRest(): Promise<void> {
    const { token, own } = this.#world;
    for (let looks = 0; looks < 4; looks++) await this.passOneLook();
    const listed = token.resolve("_etcd-server").map(({ endpoint }) => `http://${endpoint}`);
    const expected = own.members
      .filter(
        ({ isLearner, peerUrls }) =>
          !isLearner && (token.cluster.kind === "open" || listed.includes(peerUrls[0] ?? "")),
      )
      .map(({ clientUrls }) => new URL(clientUrls[0] ?? "").host);
    // A DNS token cannot tell whether a silent member of its list is in the cluster under another address.
    const isUnsure = token.cluster.observation?.unlistedCount !== undefined;
    const actual = token.clients.filter((it) => !isUnsure || expected.includes(it));
    check(
      actual.join() === expected.toSorted().join(),
      "converges",
      `clients get ${token.clients.join()}, not ${expected.join()}`,
    );
    const { writes } = token;
    const seenAt = token.cluster.observation?.seenAt;
    for (let looks = 0; looks < 6; looks++) await this.passOneLook();
    const hasRenewed = (token.cluster.observation?.seenAt ?? 0) - (seenAt ?? 0) >= 3_600_000;
    check(
      token.writes === writes || hasRenewed,
      "no-idle-write",
      "the token was written although nothing changed",
    );
  }

  #checkMachine(
    n: number,
    wasPublished: boolean,
    isPublished: boolean,
    earlier: Observation | undefined,
  ): void {
    const { token, states, everOwn, ownIds, strangerIds } = this.#world;
    const url = token.lan.getPeerUrl(n);
    const answer = token.answers.find((it) => it.url === url)?.cluster;
    const followedId = token.cluster.observation?.clusterId;
    const isForeign = answer !== undefined && formatId(answer.clusterId) !== followedId;
    // A DNS token only knows its cluster at the addresses of its last list. Without any, it believes whoever answers.
    const canCompare =
      token.cluster.kind === "open" ||
      (ownIds.has(earlier?.clusterId ?? "") &&
        earlier?.members.some(({ peerUrls }) => peerUrls.includes(url)));
    check(!isPublished || everOwn.has(n), "only-members", `machine ${n} has never been a member`);
    check(
      !isPublished ||
        !strangerIds.has(answer?.clusterId ?? 0n) ||
        token.state === "superseded" ||
        !canCompare,
      "no-stranger",
      `clients are sent to the stranger on machine ${n}`,
    );
    check(
      followedId === undefined || token.cluster.kind === "dns" || ownIds.has(followedId),
      "own-cluster",
      `the token follows ${followedId}`,
    );
    if (answer !== undefined && !isForeign) this.#answeredAt.set(n, token.now);
    if (!wasPublished || isPublished) return;

    const lists = token.answers.flatMap(({ cluster }) =>
      cluster && formatId(cluster.clusterId) === followedId ? [cluster.members] : [],
    );
    const isServing = (it: (typeof lists)[0][0]) =>
      it.peerUrls.includes(url) && !it.isLearner && it.clientUrls.length > 0;
    const isRemoved = lists.some((members) => !members.some(isServing));
    const isSilent = lists.length > 0 && token.now - (this.#answeredAt.get(n) ?? token.now) >= SILENCE_MS;
    // After --force-new-cluster, a machine has the cluster's ID, but not its members.
    const hasSplitOff =
      answer !== undefined && lists.some((members) => members.length !== answer.members.length);
    check(
      isForeign || isRemoved || isSilent || hasSplitOff,
      "records-stay",
      `machine ${n} has left without evidence`,
    );
    if (isForeign) states.add("strangers dropped");
    else states.add(isRemoved ? "removed members dropped" : "silent members dropped");
  }

  #listPublished(): number[] {
    const hosts = this.#world.token.clients.map((endpoint) => endpoint.split(":")[0]);
    return MACHINES.filter((n) => hosts.includes(getNodeAddress(n)));
  }

  #describeServers(): string {
    const { token } = this.#world;
    const hostNames = token.resolve("_etcd-server").map(({ target }) => target);
    return JSON.stringify(
      token.records.filter(({ name }) => name.startsWith("_etcd-server") || hostNames.includes(name)),
    );
  }
}
