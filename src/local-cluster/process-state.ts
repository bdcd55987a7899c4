/** The externally observed state of a cluster's processes. Pure. */

export type ProcessState =
  /** The process runs but has not responded since it started. */
  | { readonly type: "starting" }
  /** The process runs but has stopped responding. */
  | { readonly type: "silent" }
  | { readonly type: "paused" }
  /** `reason` is a text such as `exit code 1`, and `errorLines` come from the log. */
  | { readonly type: "ended"; readonly reason: string; readonly errorLines: readonly string[] }
  | { readonly type: "service" }
  | { readonly type: "proxy" }
  | { readonly type: "learner" }
  | {
      readonly type: "member";
      readonly id: string;
      /** The ID of this member's leader, or `0` if it has no leader. */
      readonly leader: string;
      readonly term: number;
      /** The member's commit index. */
      readonly committed: number;
      readonly applied: number;
      /** Whether it has just answered a linearizable read. */
      readonly serves?: boolean;
    };

export interface ProcessStatus {
  readonly name: string;
  /** The client URL of a member or proxy, or the base URL of the discovery service. */
  readonly address: string;
  readonly state: ProcessState;
}

export interface Leader {
  readonly name: string;
  readonly term: number;
}

export function isServing(state: ProcessState): boolean {
  return state.type === "member" && (state.serves ?? state.leader !== "0");
}

/** Finds the leader. Only the claim of a member that serves counts. If several members briefly claim leadership, the one with the highest term wins. */
export function findLeader(statuses: readonly ProcessStatus[]): Leader | undefined {
  return statuses
    .flatMap(({ name, state }) =>
      state.type === "member" && state.leader === state.id && isServing(state)
        ? [{ name, term: state.term }]
        : [],
    )
    .reduce<Leader | undefined>((best, each) => (each.term > (best?.term ?? -1) ? each : best), undefined);
}
