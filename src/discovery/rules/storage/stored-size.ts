/**
 * Estimates the space that a token takes in either store, and charges it to clients for the storage limit. The creator
 * is charged in advance for an ordinary cluster of the token's size, and that space is called prepaid. Every other byte
 * is charged to the client that sent it.
 */
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { ANNOUNCEMENTS_MAX, type Envelope } from "#wire/signed/messages.ts";
import {
  hasRegistered,
  isPermanent,
  listRegisteredVoters,
  type TokenCluster,
  type TokenMember,
  type Tombstone,
} from "../cluster.ts";
import { isCluster, type StoredTokenState } from "../cluster-rules.ts";

/**
 * The overhead of field names, numbers and keys, on top of the texts. The values are for etcd's JSON, which is larger
 * than an SQLite row.
 */
const FIXED_BYTES = { token: 544, tombstone: 320, member: 200, removal: 128, refusal: 64, envelope: 256 };
/** The two hashes of an idempotency key, and the index entry that maps the key's hash to the token. */
const IDEMPOTENCY_BYTES = 256;
/** The prepaid bytes for a member, for its signed registration, and for its entry in a report. */
const MEMBER_ROOM = 768;
/** The prepaid bytes for an announcement. A longer announcement can use the space that the others leave unused. */
const ANNOUNCEMENT_ROOM = 1024;
/**
 * The creator prepays for at most this many members. Further members are charged to the addresses that register them.
 */
const PREPAID_MEMBERS_MAX = 15;
/** A signed token has paid for this many messages in quick succession, and regains one every MESSAGE_REFILL_MS. */
const MESSAGES_PREPAID = 4;
const MESSAGE_REFILL_MS = 1_800_000;

/** Caches the size of each member. Members are immutable, and a token can have a thousand of them. */
const memberSizes = new WeakMap<TokenMember, number>();

/** Returns the number of members that the creator has paid for. */
export function countPrepaidMembers({ size }: TokenCluster): number {
  return Math.min(size, PREPAID_MEMBERS_MAX);
}

/** Returns the number of machines that can announce themselves: every member, its replacement, and two more of each. */
export function countAnnouncementSlots(size: number): number {
  return Math.min(2 * (size + 2), ANNOUNCEMENTS_MAX);
}

/** Returns an upper estimate of the bytes of one version of a token. */
export function estimateStoredBytes(state: TokenCluster | Tombstone): number {
  let total = getOwnBytes(state);
  if (!isCluster(state)) return total;
  forEachPart(state, (_, bytes) => {
    total += bytes;
  });
  return total;
}

/** Returns the address that pays for a token, or `key NAME`, which counts as a network of its own. */
export function getPayer({ createdBy, createdFrom = "" }: TokenCluster | Tombstone): string {
  return createdBy === undefined ? createdFrom : `key ${createdBy}`;
}

/**
 * Calls `charge` with each payer's address, possibly several times. The sum is at least `estimateStoredBytes`.
 * A charge is pinned if eviction may be unable to free it: its token can be protected, or belongs to somebody else.
 * @param keepsHistory Whether the store keeps old versions. The creator then also pays for those of the prepaid changes.
 */
export function forEachCharge(
  state: TokenCluster | Tombstone,
  keepsHistory: boolean,
  charge: (address: string, bytes: number, isPinned: boolean) => void,
): void {
  const creator = getPayer(state);
  const isPinned = canBeProtected(state);
  if (!isCluster(state)) return charge(creator, getOwnBytes(state), isPinned);
  charge(
    creator,
    getPrepaidBytes(state) * (1 + (keepsHistory ? countPrepaidVersions(state) : 0)) +
      getAnnouncementRoom(state),
    isPinned,
  );
  forEachPart(state, (address, bytes, room) => {
    const payer = address || creator;
    if (bytes > room) charge(payer, bytes - room, isPinned || !isSameClient(payer, creator));
  });
}

/** Returns the part of a token's charges that its creator pays. */
export function getCreatorBytes(state: TokenCluster | Tombstone, keepsHistory: boolean): number {
  const creator = getPayer(state);
  let total = 0;
  forEachCharge(state, keepsHistory, (address, bytes) => {
    if (isSameClient(address, creator)) total += bytes;
  });
  return total;
}

function isSameClient(one: string, other: string): boolean {
  return identifyClient(one).address === identifyClient(other).address;
}

/** Whether `classifyForEviction` in eviction.ts protects the token now, or could do so after a prepaid change. */
function canBeProtected(state: TokenCluster | Tombstone): boolean {
  if (state.createdBy !== undefined) return true;
  if (!isCluster(state)) return isSignedDeletion(state);
  return state.signed !== undefined || isPermanent(state) || !hasAllFounders(state);
}

/** Whether the token counts against the limits on permanent tokens, which apply only to clients without a key. */
export function isAnonymousPermanent(state: StoredTokenState): state is TokenCluster {
  return isCluster(state) && state.createdBy === undefined && isPermanent(state);
}

/** Whether the tombstone keeps replayed messages from creating a signed token again. */
export function isSignedDeletion({ token, reason }: Tombstone): boolean {
  return reason === "deleted" && /^[0-9a-f]{48}$/.test(token);
}

export function hasAllFounders(cluster: TokenCluster): boolean {
  return cluster.members.length >= cluster.size && listRegisteredVoters(cluster).every(hasRegistered);
}

/** Returns the size up to which a token can grow without a further charge, apart from its announcements. */
export function getPrepaidBytes(cluster: TokenCluster): number {
  const open = getOwnBytes(cluster) + countPrepaidMembers(cluster) * (MEMBER_ROOM + FIXED_BYTES.removal);
  return cluster.signed === undefined
    ? open
    : open + countPrepaidMembers(cluster) * MEMBER_ROOM + getReportRoom(cluster);
}

/**
 * Uses one of a signed token's prepaid messages. Only a holder of the secret can cause this.
 * @returns the new `SignedMessages.busyUntil`, or undefined if no message is left.
 */
export function usePrepaidMessage(busyUntil: number | undefined, now: number): number | undefined {
  const next = Math.max(now, busyUntil ?? 0) + MESSAGE_REFILL_MS;
  return next - now <= MESSAGES_PREPAID * MESSAGE_REFILL_MS ? next : undefined;
}

/**
 * The number of old versions that the creator prepays for. Each founder causes two writes, but the token has only half
 * of its final size on average, so one version per founder is enough.
 */
function countPrepaidVersions(cluster: TokenCluster): number {
  const isFounded = cluster.signed?.report !== undefined || hasAllFounders(cluster);
  return Math.max(
    isFounded ? 0 : countPrepaidMembers(cluster),
    cluster.signed === undefined ? 0 : MESSAGES_PREPAID,
  );
}

/** Visits everything that is added to a token after its creation, and its declared members. `room` is the prepaid part. */
function forEachPart(
  cluster: TokenCluster,
  visit: (address: string, bytes: number, room: number) => void,
): void {
  const { members, removed, refusals = [], signed } = cluster;
  const prepaidMembers = countPrepaidMembers(cluster);
  for (let rank = 0, member = members[0]; member !== undefined; member = members[++rank]) {
    const room = rank < prepaidMembers ? MEMBER_ROOM : 0;
    visit(member.from, getMemberBytes(member), room);
    if (signed !== undefined) visit(member.from, getEnvelopeBytes(signed.registrations[rank]), room);
  }
  for (const [at, { from = "" }] of removed.entries())
    visit(from, FIXED_BYTES.removal, at < prepaidMembers ? FIXED_BYTES.removal : 0);
  for (const { address, name, reason, advice, code } of refusals)
    visit(
      address,
      FIXED_BYTES.refusal + getTextBytes(address + name + reason + JSON.stringify({ advice, code })),
      0,
    );
  if (signed === undefined) return;
  const { reportedFrom = "", report, announcements = [] } = signed;
  visit(reportedFrom, getEnvelopeBytes(report), getReportRoom(cluster));
  const announcedBytes = announcements.reduce((sum, each) => sum + getEnvelopeBytes(each), 0);
  visit(reportedFrom, announcedBytes, getAnnouncementRoom(cluster));
}

function getAnnouncementRoom({ signed, size }: TokenCluster): number {
  return signed === undefined ? 0 : countAnnouncementSlots(size) * ANNOUNCEMENT_ROOM;
}

/**
 * Returns the size of a token without its members and other parts. The name counts four times, because it is also in
 * the token's key, and in the key and value that schedule its expiry.
 */
function getOwnBytes(state: TokenCluster | Tombstone): number {
  const hashes = state.idempotencyHash === undefined ? 0 : IDEMPOTENCY_BYTES;
  if (!isCluster(state)) return FIXED_BYTES.tombstone + hashes + 4 * getTextBytes(state.token);
  const name = 4 * (state.kind === "custom" ? getTextBytes(state.token) : state.token.length);
  const { domain = "", label = "", createdBy = "", srvName = "", signed } = state;
  const settings = 2 * domain.length + label.length + createdBy.length + srvName.length;
  return FIXED_BYTES.token + hashes + name + settings + getEnvelopeBytes(signed?.descriptor);
}

function getReportRoom(cluster: TokenCluster): number {
  return (countPrepaidMembers(cluster) + 1) * MEMBER_ROOM;
}

function getMemberBytes(member: TokenMember): number {
  let bytes = memberSizes.get(member);
  if (bytes === undefined) {
    const { value, name, peerUrls, from, discoveryUrl = "", connection = "" } = member;
    bytes = FIXED_BYTES.member + getTextBytes([value, name, from, discoveryUrl, connection, ...peerUrls]);
    memberSizes.set(member, bytes);
  }
  return bytes;
}

function getEnvelopeBytes(envelope: Envelope | undefined): number {
  return envelope === undefined ? 0 : FIXED_BYTES.envelope + getTextBytes(envelope.message);
}

function getTextBytes(text: string | readonly string[]): number {
  if (typeof text === "string" && /^[\w/-]*$/.test(text)) return text.length + 2;
  const json = JSON.stringify(text);
  // Skip the encoding for ASCII, because it allocates a buffer, and every front end measures every new member.
  return /^[ -~]*$/.test(json) ? json.length : utf8Encode(json).length;
}
