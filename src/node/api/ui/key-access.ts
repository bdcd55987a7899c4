/** The key browser's interface to either API. Keys are in the text form of `key-text.ts`. */

export interface FolderEntry {
  readonly type: "folder";
  readonly key: string;
  /** The number of keys at any depth, if the API can count them cheaply. */
  readonly count: number | undefined;
}

export interface KeyEntry {
  readonly type: "key";
  readonly key: string;
  readonly preview: string;
  /** The size of the whole value, without the key. */
  readonly bytes: number;
  /** The key's lease or TTL with the remaining time, if it has one. */
  readonly expiry: string | undefined;
}

export interface FolderListing {
  readonly entries: readonly (FolderEntry | KeyEntry)[];
  /** The number of keys on all pages. A folder counts as its `count`, or else as one. */
  readonly count: number;
  /** How many of them are on earlier pages. */
  readonly skipped: number;
  /** Whether the user's permissions may hide some keys. */
  readonly isPartial: boolean;
  /** The start of the next page, if there is one. */
  readonly next: string | undefined;
}

export interface KeyView {
  readonly key: string;
  readonly value: Uint8Array;
  /** The revision that `change` uses to detect concurrent changes. */
  readonly revision: number;
  /** Metadata to show next to the value. */
  readonly facts: readonly (readonly [name: string, value: string])[];
}

/** Every method may throw KeyAccessError. */
export interface KeyAccess {
  /**
   * Lists one page of a folder.
   * @param folder A key prefix, or "" for all keys.
   * @param from The previous page's `next`, or "".
   */
  listFolder(folder: string, from: string): Promise<FolderListing>;
  find(key: string): Promise<KeyView | undefined>;
  /** Whether the user may change this key, or with `isPrefix` any key that starts with it. */
  mayWrite(key: string, isPrefix: boolean): boolean;
  /**
   * Writes a key, or deletes it if `value` is undefined.
   * @param revision The key's expected revision, or 0 if the key must not exist.
   * @returns The revision of the change, or undefined if the key did not have the expected revision.
   */
  change(key: string, revision: number, value: string | undefined): Promise<number | undefined>;
}

/** The maximum number of entries on a page. */
export const PAGE_ENTRIES_MAX = 50;

/** A key with more characters is truncated in listings, and cannot be opened or changed in the browser. */
export const KEY_LENGTH_MAX = 4096;

export class KeyAccessError extends Error {
  /**
   * `signIn` means that the v3 credentials are missing or expired, and `denied` that the v3 user lacks permission.
   * `v2SignIn` means either for a v2 user.
   */
  readonly reason: "signIn" | "v2SignIn" | "denied" | "readOnly" | "invalid" | "failed";

  constructor(reason: KeyAccessError["reason"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "KeyAccessError";
    this.reason = reason;
  }
}
