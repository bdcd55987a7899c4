/** Another member of the cluster, as it is right now. Pure. */
import type { Member } from "#etcd/members/member.ts";
import type { MachineStatus } from "./machine-status.ts";

export interface OtherMember {
  readonly member: Member;
  /** Whether its peer port accepts connections. */
  readonly isRunning: boolean;
  /** Undefined if its agent is silent. */
  readonly status: MachineStatus | undefined;
}
