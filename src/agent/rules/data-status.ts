/** Combines what a data directory's files say with what the agent remembers about them. Pure. */
import type { AgentState } from "./agent-state.ts";
import { findReplaced, hasLostWrites, toGeneration } from "./lineage.ts";
import { comparePositions } from "./log-position.ts";
import type { DataStatus, LastWrite, StoredData } from "./machine-status.ts";

export function toDataStatus(stored: StoredData, { member, lineage, lastWrite }: AgentState): DataStatus {
  // A damaged log may have lost its member ID. Unless the data was moved aside, assume that it is the remembered
  // member's.
  const isRemembered =
    stored.memberId === undefined ? stored.folder === undefined : stored.memberId === member?.memberId;
  const remembered = isRemembered ? member : undefined;
  const clusterId = stored.clusterId ?? remembered?.clusterId;
  const memberId = stored.memberId ?? remembered?.memberId;
  const recorded = lineage?.clusterId === clusterId ? lineage : findReplaced(lineage, clusterId);
  const hasLeft = remembered?.removal === "left" || lineage?.leftIds.some((id) => id === memberId) === true;
  const state = stored.damage === undefined ? (remembered?.removal ?? "intact") : "damaged";
  return {
    ...correctAge(stored, lastWrite),
    clusterId,
    memberId,
    members: stored.members.length > 0 ? stored.members : (remembered?.members ?? []),
    state: hasLeft ? "left" : state,
    generation:
      recorded?.generation ?? remembered?.generation ?? toGeneration(stored.contents?.revision ?? 0),
    hasLostWrites: hasLostWrites(lineage, stored),
  };
}

/**
 * Corrects the time of the last write. A start touches the files, so if the log has not grown since then, the
 * remembered time is the true one.
 */
function correctAge(stored: StoredData, remembered: LastWrite | undefined): StoredData {
  const { lastWrite, contents } = stored;
  if (lastWrite === undefined || lastWrite.memberId !== remembered?.memberId) return stored;
  if (comparePositions(lastWrite.entry, remembered.entry) !== 0) return stored;
  return {
    ...stored,
    lastWrite: remembered,
    contents: contents && { ...contents, writtenAt: remembered.time },
  };
}
