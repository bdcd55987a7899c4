/**
 * Converts the record of a token that quorate 0.6 served, including what that version took over from 0.5. Both stores and
 * their backups use it, and no rule needs to know these versions. Pure.
 */
import * as v from "valibot";
import { isJsonObject } from "#lib/json-object.ts";
import { isTokenRecord, type Token, type TokenRecord } from "../rules/cluster.ts";

// Only the fields that the conversion depends on. All others are kept, and checked afterwards.
const OLD_MEMBER = v.looseObject({
  name: v.string(),
  peerUrls: v.array(v.string()),
  from: v.string(),
  answered: v.boolean(),
});
const OLD_CLUSTER = v.looseObject({
  kind: v.picklist(["minted", "custom", "signed"]),
  size: v.pipe(v.number(), v.minValue(1)),
  members: v.array(OLD_MEMBER),
});

type OldMember = v.InferOutput<typeof OLD_MEMBER>;
type OldCluster = v.InferOutput<typeof OLD_CLUSTER>;

/**
 * Returns undefined if the old record is damaged.
 * @param hasRightExpiry False for a record in etcd that is older than 0.5 (see `correctExpiry`).
 */
export function upgradeRecord(token: Token, old: unknown, hasRightExpiry = true): TokenRecord | undefined {
  let record: unknown;
  if (v.is(OLD_CLUSTER, old)) record = upgradeCluster(hasRightExpiry ? old : correctExpiry(old));
  else if (isJsonObject(old) && !("members" in old)) record = { ...old, kind: "tombstone" };
  return isTokenRecord(token, record) ? record : undefined;
}

/**
 * Version 0.5 made the existing tokens with listed members permanent, but did not rewrite their records in etcd. Such a
 * member has the token's creation time as its own, even after it has registered.
 */
function correctExpiry(old: OldCluster): OldCluster {
  const hasListedMember = old.members.some(({ registeredAt }) => registeredAt === old["createdAt"]);
  return old.kind === "minted" && hasListedMember ? { ...old, expiresAt: undefined } : old;
}

function upgradeCluster(old: OldCluster): object {
  const {
    kind,
    size,
    members,
    removed,
    sealedIndex,
    expiresAt,
    label,
    domain,
    clientPort,
    srvName,
    ...others
  } = old;
  const common = { settings: { label, domain, clientPort, srvName }, ...others };
  // Version 0.6 stored a DNS token as a permanent open one that was complete although no founder had registered. It
  // ignored the proxies that 0.5 had recorded in such a token.
  const founders = members.slice(0, size);
  if (
    kind === "minted" &&
    expiresAt === undefined &&
    sealedIndex !== undefined &&
    founders.every(isOnlyListed)
  )
    return { kind: "dns", members: founders.map(toDnsMember), ...common };
  const founding = { size, members: members.map(toRegistration), sealedIndex, expiresAt, ...common };
  return kind === "signed"
    ? { kind, ...founding }
    : { kind: "open", isCustom: kind === "custom", removed, ...founding };
}

function isOnlyListed({ from, answered }: OldMember): boolean {
  return from === "" && !answered;
}

/** Version 0.5 published a listed member as `ID.DOMAIN`, and its cluster keeps that name as a peer URL for life. */
function toDnsMember({ id, name, peerUrls: [peerUrl] }: OldMember): object {
  return id === name.toLowerCase() ? { name, peerUrl } : { name, peerUrl, hostLabel: id };
}

/** Version 0.5 also let the creator of an open token list founders in advance. */
function toRegistration(member: OldMember): object {
  return isOnlyListed(member) ? { ...member, isReserved: true } : member;
}
