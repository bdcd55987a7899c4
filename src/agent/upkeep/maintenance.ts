/** The calls with which the agent makes room in its own member's database. Pure. */

/** Every method throws EnvironmentError if a retry may help, and RefusedError if the credentials lack the root role. */
export interface Maintenance {
  /** Resolves once the old revisions are gone from this member's database, even if they had already been compacted. */
  compact(revision: number): Promise<void>;
  /** If the call fails, the member may still be defragmenting. */
  defragment(): Promise<void>;
  /** Transfers the leadership. It only works on the leader. */
  moveLeader(targetId: bigint): Promise<void>;
  /** Disarms the NOSPACE alarm that the given member has raised, even if that member has been removed since. */
  disarm(memberId: bigint): Promise<void>;
}
