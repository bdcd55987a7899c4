/** Keys as a page shows them, whichever API has them. Keys are text here: see `key-text.ts`. */

export interface Level {
  readonly entries: readonly { readonly key: string; readonly isFolder: boolean }[];
  /** Where the next page of this level begins; undefined: that was all. */
  readonly next: string | undefined;
}

export interface KeyView {
  readonly key: string;
  /** Undefined: it is no text. */
  readonly text: string | undefined;
  readonly bytes: number;
  /** By which a change knows that nobody else has changed it. */
  readonly revision: number;
  /** Names and values to be shown beside it. */
  readonly facts: readonly (readonly [name: string, value: string])[];
}

/** All of it: @throws KeysRefusal. */
export interface Keys {
  /** @param folder What the keys begin with; empty: all. @param from As `next` was; empty: from the beginning. */
  level(folder: string, from: string): Promise<Level>;
  /** @returns undefined where there is none. */
  find(key: string): Promise<KeyView | undefined>;
  /**
   * @param revision Of the key that is changed; 0: there is none yet. @param value Undefined: delete it.
   * @returns false where somebody else was first.
   */
  change(key: string, revision: number, value: string | undefined): Promise<boolean>;
}

/** Entries of a level on one page. */
export const LEVEL_MAX = 100;

/** A key with more characters is listed in part, and cannot be opened or changed on a page. */
export const KEY_LENGTH_MAX = 4096;

export class KeysRefusal extends Error {
  /** `signIn`: nobody is signed in, or not any more; `denied`: this user may not. */
  readonly reason: "signIn" | "denied" | "failed";

  constructor(reason: KeysRefusal["reason"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "KeysRefusal";
    this.reason = reason;
  }
}
