/** What is seen of a cluster's processes from outside. Pure. */

export type ProcessState =
  /** It runs, and has not answered since it was started. */
  | { readonly type: "starting" }
  /** It runs, has answered before, and does not now. */
  | { readonly type: "silent" }
  | { readonly type: "paused" }
  | { readonly type: "ended"; readonly reason: string; readonly errorLines: readonly string[] }
  | { readonly type: "service" }
  | { readonly type: "proxy" }
  | {
      readonly type: "member";
      readonly id: string;
      /** Whom it follows, maybe itself; `0` for nobody. */
      readonly leader: string;
      readonly term: number;
      /** The last committed entry that it knows of. */
      readonly committed: number;
      readonly applied: number;
    };

export interface ProcessStatus {
  readonly name: string;
  readonly address: string;
  readonly seen: ProcessState;
}

export interface Leader {
  readonly name: string;
  readonly term: number;
}

/** Of several that think so, which may be for a moment, the one of the latest term. */
export function leaderAmong(sights: readonly ProcessStatus[]): Leader | undefined {
  return sights
    .flatMap(({ name, seen }) =>
      seen.type === "member" && seen.leader === seen.id ? [{ name, term: seen.term }] : [],
    )
    .toSorted((a, b) => b.term - a.term)[0];
}
