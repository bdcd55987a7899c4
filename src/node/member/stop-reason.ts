/**
 * Why a node has stopped. `asked`: by `stop`. `removed`: from the cluster (exit code 0). `failed`: the disk, a version
 * that is too low, or a bug; `error` says what to do (exit code 1).
 */
export type StopReason =
  | { readonly type: "asked" }
  | { readonly type: "removed" }
  | { readonly type: "failed"; readonly error: Error };
