/** The members that a client declares when it creates a token, before they have registered. Pure. */
import { RefusedError } from "#lib/errors.ts";
import type { TokenCluster, TokenMember } from "./cluster.ts";
import { checkConflicts } from "./conflicts.ts";
import { isHostLabel } from "./domain-name.ts";
import { computeDiscoveryMemberId } from "./member-id.ts";
import { type MemberValue, parseMemberValue } from "./member-value.ts";
import { rejectRequest } from "./rejection.ts";
import type { Declaration } from "./requests.ts";

/** Builds the members declared at creation, with the IDs that etcd will compute when they start. */
export function buildDeclaredMembers(
  cluster: TokenCluster,
  declared: readonly Declaration[],
  discoveryUrl: string,
): readonly TokenMember[] {
  if (declared.length > cluster.size)
    rejectRequest(
      "bad_declaration",
      `${declared.length} members were declared for a cluster of ${cluster.size}: declare at most ${cluster.size}`,
    );
  const members: TokenMember[] = [];
  for (const { name, peerUrl } of declared) {
    const value = `${name}=${peerUrl}`;
    const parsed = readDeclaration(value);
    if (cluster.domain !== undefined && !isHostLabel(name.toLowerCase()))
      rejectRequest(
        "bad_declaration",
        `the declared name ${JSON.stringify(name)} cannot be a host name below ${cluster.domain}: use letters, digits and hyphens`,
      );
    checkConflicts({ ...parsed, protocol: "v2", from: "", discoveryUrl }, members);
    members.push({
      id: computeDiscoveryMemberId([peerUrl], discoveryUrl),
      protocol: "v2",
      value,
      name,
      peerUrls: [peerUrl],
      createdIndex: cluster.createdIndex + 1 + members.length,
      registeredAt: cluster.createdAt,
      from: "",
      discoveryUrl,
      answered: false,
      connection: undefined,
    });
  }
  return members;
}

function readDeclaration(value: string): MemberValue {
  try {
    const parsed = parseMemberValue(value);
    if (parsed.peerUrls.length === 1) return parsed;
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return rejectRequest(
      "bad_declaration",
      `the declared member ${JSON.stringify(value)} cannot be used: ${error.problem}`,
      { advice: error.advice },
    );
  }
  return rejectRequest(
    "bad_declaration",
    `the declared member ${JSON.stringify(value)} has more than one peer URL`,
    { advice: "declare only one" },
  );
}
