/** The user on whose behalf a request is made. Pure. */

export interface AuthCaller {
  readonly username: string;
  /** The auth revision at authentication, or 0 if anonymous. Key permission checks fail at a later revision. */
  readonly authRevision: number;
}

/** A caller without a token or a certificate. */
export const NOBODY: AuthCaller = { username: "", authRevision: 0 };

/** The name of the admin user and role. The node makes its own proposals as this user. */
export const ROOT_NAME = "root";
