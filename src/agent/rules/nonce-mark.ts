/** A founder's proof that it is the machine which has registered. Pure. */

/**
 * A nonce on this machine's disk. Its presence proves that the member has never voted, so it must be removed once the
 * member has data.
 */
export interface NonceMark {
  read(): string | undefined;
  /** Stores a new random nonce durably. */
  create(): string;
  remove(): void;
}
