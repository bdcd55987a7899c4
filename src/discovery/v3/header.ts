/** The header of every v3 response. Pure. */
import type { ResponseHeader } from "../../wire/proto/gen/rpc.ts";

/** The service has no real cluster or member ID, so both are "quorate" in ASCII. */
const SERVICE_ID = 0x71_75_6f_72_61_74_65n;

/** @param revision The registry's last index. */
export function headerAt(revision: number): ResponseHeader {
  return { clusterId: SERVICE_ID, memberId: SERVICE_ID, revision, raftTerm: 1 };
}
