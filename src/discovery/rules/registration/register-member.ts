/**
 * The rule for a registration, as described in docs/reference/protocol.md. Pure. It takes a cluster, a request, the next
 * index and the time. It returns the new cluster or throws a RefusedError. The service then stores the result.
 */

import { assert } from "#lib/assert.ts";
import {
  type FoundingCluster,
  getMemberRole,
  isComplete,
  listRegisteredVoters,
  type MemberId,
  type MemberRole,
  type TokenMember,
  type TokenRecord,
} from "../cluster.ts";
import { computeExpiryInUse } from "../lifetime.ts";
import { isLocalOnly, parseKnownUrls, toUrlTexts } from "../peer-url.ts";
import { rejectRequest } from "../rejection.ts";
import type { RegisterRequest } from "../requests.ts";
import type { Moment, Rules } from "../rule-inputs.ts";
import { replaceMember } from "./confirm-founder.ts";
import {
  checkConflicts,
  checkSameProtocol,
  checkUrlsAreFree,
  describeMemberByName,
  isSameMachine,
  type NewMember,
} from "./conflicts.ts";
import { computeDiscoveryMemberId, getIdForProtocol } from "./member-id.ts";
import { checkLimits } from "./member-limits.ts";
import { type MemberValue, parseMemberValue } from "./member-value.ts";
import { checkNotPaused } from "./paused-token.ts";

/** The effect of a request on its token. */
export interface RuleOutcome {
  /** The token afterwards. It is the input object itself if nothing needs to be stored. */
  readonly state: TokenRecord | undefined;
  /** The number of indexes used. Default: 0. */
  readonly events?: number;
  /** Set if the request is a registration. */
  readonly plan?: RegistrationPlan;
}

export interface RegistrationPlan<C extends FoundingCluster = FoundingCluster> {
  /** False if the request repeats an existing registration, which creates no event. */
  readonly created: boolean;
  /** The resulting cluster. It is the input object itself if nothing needs to be stored. */
  readonly cluster: C;
  readonly member: TokenMember;
  /** The member's position in `cluster.members`, from 0. */
  readonly rank: number;
  readonly role: MemberRole;
  /** Set if another address registered this member first. It may be running there, so a lost response is not recorded. */
  readonly isForeignRepeat?: true;
}

/**
 * Registers a member. Uses one index if the member is new.
 * @throws RefusedError value_malformed, member_exists, defaulted_url, too_many_members, token_paused, or an error of conflicts.ts.
 */
export function registerMember<C extends FoundingCluster>(
  rules: Rules,
  cluster: C,
  request: RegisterRequest,
  moment: Moment,
): RegistrationPlan<C> {
  const parsed = parseMemberValue(request.value);
  const rank = cluster.members.findIndex(
    (member) => getIdForProtocol(request.protocol, cluster.token, member) === request.id,
  );
  const existing = cluster.members[rank];
  // A v2 member has a different ID in v3, so the search above can miss the member that is stored under this ID.
  const holder = cluster.members.find((member) => member.id === request.id && member !== existing);
  if (holder !== undefined) rejectTakenId(request.id, holder);
  return existing === undefined
    ? addMember(rules, cluster, request, parsed, moment)
    : repeatRegistration(cluster, request, parsed, existing, rank);
}

/** Checks a new member, ranks it by its arrival, and appends it. The first `size` members are the founders. */
function addMember<C extends FoundingCluster>(
  rules: Rules,
  cluster: C,
  request: RegisterRequest,
  parsed: MemberValue,
  moment: Moment,
): RegistrationPlan<C> {
  const { id, protocol, from } = request;
  const discoveryUrl = matchDiscoveryUrl(request, toUrlTexts(parsed.peerUrls), cluster);
  checkNewMember(rules, cluster, request, { ...parsed, id, protocol, from, discoveryUrl });

  const rank = cluster.members.length;
  const role = getMemberRole(cluster, rank);

  const member = createMember(request, parsed, role, discoveryUrl, moment);
  return { created: true, cluster: appendMember(rules, cluster, member), member, rank, role };
}

function checkNewMember(
  rules: Rules,
  cluster: FoundingCluster,
  { value }: RegisterRequest,
  candidate: NewMember,
): void {
  checkNotPaused(cluster);
  checkLimits(rules, cluster, value, candidate.peerUrls.length);
  // A proxy is not part of the cluster, so it cannot conflict with it.
  if (cluster.members.length < cluster.size) checkConflicts(candidate, cluster);
}

function createMember(
  request: RegisterRequest,
  { name, peerUrls }: MemberValue,
  role: MemberRole,
  discoveryUrl: string | undefined,
  { now, nextIndex }: Moment,
): TokenMember {
  return {
    id: request.id,
    protocol: request.protocol,
    value: request.value,
    name,
    peerUrls: toUrlTexts(peerUrls),
    createdIndex: nextIndex,
    registeredAt: now,
    from: request.from,
    isRelayed: request.isRelayed,
    discoveryUrl: isTrustedUrl(request, discoveryUrl) ? discoveryUrl : undefined,
    answered: !needsConfirmation(request, role),
    connection: request.connection,
  };
}

/** The last founder completes the cluster, which then has another lifetime. */
function appendMember<C extends FoundingCluster>(rules: Rules, cluster: C, member: TokenMember): C {
  const { createdIndex, registeredAt } = member;
  assert(
    createdIndex > (cluster.members.at(-1)?.createdIndex ?? cluster.createdIndex),
    () => `index ${createdIndex} is not above the cluster's last index: the registry's index decreased`,
  );
  const isLastFounder = cluster.members.length + 1 === cluster.size;
  return {
    ...cluster,
    members: [...cluster.members, member],
    sealedIndex: isLastFounder ? createdIndex : cluster.sealedIndex,
    expiresAt: isLastFounder ? computeExpiryInUse(rules, cluster, registeredAt) : cluster.expiresAt,
  };
}

/**
 * The client chooses the Host header, and with it the discovery URL. If we record that URL, the token's page shows it and
 * all later members must use it. So with --public-url, we only record a URL below that one.
 */
function isTrustedUrl({ publicUrl }: RegisterRequest, discoveryUrl: string | undefined): boolean {
  return publicUrl === undefined || discoveryUrl?.startsWith(`${publicUrl}/`) === true;
}

/** A v2 founder confirms every registration by watching its own key. A proxy may register again in any case. */
function needsConfirmation({ protocol }: RegisterRequest, role: MemberRole): boolean {
  return protocol === "v2" && role === "member";
}

/** Finds the spelling of the discovery URL that hashes to the request's member ID. */
function matchDiscoveryUrl(
  { protocol, id, discoveryUrls }: RegisterRequest,
  peerUrls: readonly string[],
  cluster: FoundingCluster,
): string | undefined {
  if (protocol === "v3") return undefined;
  const matches = (url?: string): boolean =>
    url !== undefined && computeDiscoveryMemberId(peerUrls, url) === id;
  return (
    discoveryUrls.find(matches) ??
    [...new Set(listRegisteredVoters(cluster).map(({ discoveryUrl }) => discoveryUrl))].find(matches)
  );
}

function repeatRegistration<C extends FoundingCluster>(
  cluster: C,
  request: RegisterRequest,
  parsed: MemberValue,
  existing: TokenMember,
  rank: number,
): RegistrationPlan<C> {
  const role = getMemberRole(cluster, rank);
  // The ID does not hash the name. etcd would hide the reason for a taken ID, and advise a new token.
  if (existing.name !== parsed.name && cluster.kind === "open" && !isComplete(cluster))
    checkUrlsAreFree({ ...parsed, from: request.from }, existing, parseKnownUrls(existing.peerUrls), cluster);
  if (existing.value !== request.value) rejectTakenId(request.id, existing);
  if (role === "member") checkSameProtocol(request, listRegisteredVoters(cluster));
  const elsewhere = existing.from !== "" && !isSameMachine(existing.from, request.from);
  if (elsewhere && role === "member" && parsed.peerUrls.every(isLocalOnly))
    rejectRequest(
      "defaulted_url",
      `the machines ${existing.from} and ${request.from} both advertise ${existing.peerUrls[0]}, so etcd treats them as one member`,
      { advice: "set --initial-advertise-peer-urls and --name on each" },
    );
  const plan = { created: false, rank, role };
  const answered = !needsConfirmation(request, role);
  if (existing.answered) {
    // A front end can store a v3 registration and die before it responds, so nobody records that the response was lost. The
    // member retries over the same connection to the load balancer, which tells it apart from a restarted member.
    const isRetry = request.connection !== undefined && request.connection === existing.connection;
    if (isComplete(cluster) && role === "member" && !isRetry)
      rejectRequest(
        "member_exists",
        `${describeMemberByName(existing)} has already joined this complete cluster from ${existing.from}`,
        {
          advice:
            "if it was down when the token completed, run `quorate doctor -- etcd …` with its flags on its machine; " +
            "if it lost its data, run `etcdctl member remove` and `etcdctl member add`, and start it with the printed settings instead of its discovery flags; " +
            "only if the cluster never had a quorum, start all members with a new token and empty data directories",
        },
      );
    // A founder has confirmed its registration and waits for the others. Now another machine repeats that registration. Keep
    // the founder confirmed, because it is still running and would not confirm a second time.
    if (elsewhere) return { ...plan, cluster, member: existing, isForeignRepeat: true };
  }
  if (existing.answered === answered) return { ...plan, cluster, member: existing };
  // A v3 response counts as delivered until `markResponseLost` says otherwise.
  const member: TokenMember = {
    ...existing,
    answered,
    connection: request.connection,
  };
  return { ...plan, cluster: replaceMember(cluster, existing, member), member };
}

function rejectTakenId(id: MemberId, holder: TokenMember): never {
  return rejectRequest(
    "member_exists",
    `the id ${id} belongs to ${describeMemberByName(holder)} with the value ${JSON.stringify(holder.value)}`,
    { advice: "etcd computes ids from the peer URLs, so check --initial-advertise-peer-urls" },
  );
}
