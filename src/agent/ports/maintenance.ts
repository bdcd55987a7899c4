/** The calls with which the agent makes room in its own member's database. Pure. */

/** Every method throws EnvironmentError if a retry may help, and RefusedError if the credentials lack the root role. */
export interface Maintenance {
  /** Resolves once the old revisions are gone from this member's database, also if they were gone before. */
  compact(revision: number): Promise<void>;
  /** After a failure, the member may still be at work. */
  defragment(): Promise<void>;
  /** Only for the leader. */
  moveLeader(targetId: bigint): Promise<void>;
  /** Disarms the NOSPACE alarm that this member has raised. It may have been removed since. */
  disarm(memberId: bigint): Promise<void>;
}
