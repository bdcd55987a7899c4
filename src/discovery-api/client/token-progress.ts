/** Reads the TXT record at a token's domain, which is all that a member with `--discovery-srv` can learn of its token. Pure. */

export interface TokenProgress {
  /** An incomplete token has no `_etcd-server` records. */
  readonly isComplete: boolean;
  /** Such as "1 of 3 registered". */
  readonly text: string;
}

export const INCOMPLETE_TOKEN_ADVICE =
  "start the founders with the token's URL instead of --discovery-srv; for a cluster that boots from DNS, create a " +
  "token with `quorate new --member NAME=URL` for each member";

/** Returns undefined if the strings are not a token's. */
export function parseTokenProgress(texts: readonly string[]): TokenProgress | undefined {
  const isComplete = texts.includes("sealed=true");
  if (!isComplete && !texts.includes("sealed=false")) return undefined;
  // DNS allows any bytes in a string, so only digits are passed on to a terminal.
  const findCount = (key: string): string =>
    texts.find((text) => new RegExp(`^${key}=\\d+$`).test(text))?.slice(key.length + 1) ?? "?";
  return { isComplete, text: `${findCount("registered")} of ${findCount("size")} registered` };
}
