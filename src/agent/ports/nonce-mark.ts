/** A founder's proof that it is the machine which has registered. Pure. */

/** A nonce on this machine's disk. It must be gone once the member has data, because it proves that it never voted. */
export interface NonceMark {
  read(): string | undefined;
  /** Stores a new random nonce durably. */
  create(): string;
  remove(): void;
}
