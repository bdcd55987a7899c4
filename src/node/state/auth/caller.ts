/** On whose behalf a request is made. Pure. */

export interface Caller {
  readonly username: string;
  /** Of the auth store, when the caller was checked: a check against a later one refuses. 0: of nobody. */
  readonly authRevision: number;
}

/** Who gave neither a token nor a certificate. */
export const NOBODY: Caller = { username: "", authRevision: 0 };

/** Who the node itself is, in what it proposes on its own account. */
export const ROOT = "root";
