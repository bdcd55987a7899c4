/** The header of every answer in the v3 protocol. Pure. */
import type { ResponseHeader } from "../../wire/proto/gen/rpc.ts";

/** The service is no cluster; the ids are "quorate" in ASCII, so that a person who meets them can tell. */
const SERVICE_ID = 0x71_75_6f_72_61_74_65n;

/** @param revision The index of the last event: revisions are the registry's indexes. */
export function headerAt(revision: number): ResponseHeader {
  return { clusterId: SERVICE_ID, memberId: SERVICE_ID, revision, raftTerm: 1 };
}
