/**
 * Recognises a founder that registered, but was down when its token completed, and so has no data. It can still start
 * as the others did, with the founders as a static list. A founder that has run and lost its data must never do that: it
 * would forget its votes, and with a second one it could start an empty cluster under the old ID. Pure.
 */

import type { Problem } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { computeClusterId, computeMemberId } from "../proto/member-id.ts";
import { isRunning, type PeerAnswer } from "./choose-cluster.ts";

export interface Founders {
  /** The discovery URL or the v3 token, exactly as it was hashed into the IDs. */
  readonly token: string;
  /** The peer URLs by name. */
  readonly members: ReadonlyMap<string, readonly string[]>;
}

/**
 * Returns the flags that start the founder, if running peers list it without client URLs, which a member publishes as soon
 * as it has joined. The text contains the token, so only show it to somebody who has that already.
 * @param answers What the founders' peer URLs have answered just now.
 */
export function explainUnstartedFounder(
  { token, members }: Founders,
  name: string,
  answers: readonly PeerAnswer[],
): Problem | undefined {
  const ownUrls = members.get(name) ?? [];
  const id = computeMemberId(ownUrls, token);
  const clusterId = computeClusterId([...members.values()].map((urls) => computeMemberId(urls, token)));
  const ours = answers.filter(({ cluster }) => cluster?.clusterId === clusterId);
  if (ours.some(({ url }) => ownUrls.includes(url))) return undefined;
  // A wiped peer lists everybody without client URLs, so it proves nothing. A peer that is behind may be contradicted.
  const entries = ours.filter(isRunning).map(({ cluster }) => cluster.members.find((it) => it.id === id));
  if (entries.length === 0 || !entries.every((entry) => entry?.clientUrls.length === 0)) return undefined;
  const text = [...members].flatMap(([each, urls]) => urls.map((url) => `${each}=${url}`)).join();
  return {
    problem: `${name} was down when its token completed, and its cluster is running without it`,
    advice:
      "start it once with these flags instead of its discovery flags, and remove them when it has joined: " +
      `--initial-cluster ${quoteForShell(text)} --initial-cluster-token ${quoteForShell(token)} --initial-cluster-state new`,
  };
}
