/**
 * Recognises secrets that a person has made up. It cannot prove that a key is random, so it only looks for obvious
 * cases. Pure.
 */

/**
 * A key needs at least this many unpredictable characters. A random key of 32 hex digits has about 29, and
 * `0123456789abcdef0123456789abcdef` has 5.
 */
const UNPREDICTABLE_CHARS_MIN = 12;
/** A part of a name such as `production-etcd1-cluster-2026`. */
const WORD = /^(?:[a-z]{1,16}\d?|\d{1,8})$/;
const WORDS_MIN = 3;

export function isGuessable(key: string): boolean {
  return (
    isMadeOfWords(key) || countUnpredictableChars(key.replaceAll(/[^a-z\d]/gi, "")) < UNPREDICTABLE_CHARS_MIN
  );
}

/**
 * Whether the key is a list of words. A UUID can look like such a list too, so the key must contain a letter after `f`.
 */
function isMadeOfWords(key: string): boolean {
  const parts = key.split(/[_.:/-]+/);
  return parts.length >= WORDS_MIN && parts.every((part) => WORD.test(part)) && /[g-z]/.test(key);
}

/** Counts the characters that neither continue a run, such as `aaa` or `123`, nor repeat an earlier pair. */
function countUnpredictableChars(text: string): number {
  const stepTo = (at: number): number => text.charCodeAt(at) - text.charCodeAt(at - 1);
  let count = 0;
  for (let at = 0; at < text.length; at++) {
    const continuesRun = at >= 2 && stepTo(at) === stepTo(at - 1);
    const repeatsPair = at >= 2 && text.indexOf(text.slice(at - 1, at + 1)) < at - 1;
    if (!continuesRun && !repeatsPair) count++;
  }
  return count;
}
