/** Stores the members of a cluster in SQLite. */
import type { TokenMember } from "#discovery/rules/cluster.ts";
import type { Statements } from "./sqlite-statements.ts";

/** Writes only the differences. Members are immutable, so an unchanged member is the same object. */
export function saveMembers(
  sql: Statements,
  cluster: number,
  before: readonly TokenMember[],
  after: readonly TokenMember[],
): void {
  if (before === after || before.length + after.length === 0) return;
  const kept = new Set(after.map((member) => member.createdIndex));
  const old = new Map(before.map((member) => [member.createdIndex, member]));
  for (const member of before)
    if (!kept.has(member.createdIndex)) sql.deleteMember.run(cluster, member.createdIndex);
  for (const member of after) {
    const previous = old.get(member.createdIndex);
    if (previous === member) continue;
    if (previous !== undefined) {
      sql.updateMember.run(
        member.id,
        member.protocol,
        member.discoveryUrl ?? null,
        member.registeredAt,
        member.from,
        member.answered ? 1 : 0,
        member.connection ?? null,
        cluster,
        member.createdIndex,
      );
      continue;
    }
    sql.insertMember.run(
      member.createdIndex,
      cluster,
      member.id,
      member.value,
      member.name,
      JSON.stringify(member.peerUrls),
      member.registeredAt,
      member.from,
      member.discoveryUrl ?? null,
      member.answered ? 1 : 0,
      member.protocol,
      member.connection ?? null,
    );
  }
}
