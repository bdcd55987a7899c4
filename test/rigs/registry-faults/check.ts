/** Checks a history. No member is deleted during a run, so every observation must agree with the final list. */
import { type Entry, type History, type Outage, parseToken, type TokenHistory } from "./history.ts";

/** A request that began during an outage can fail this much later. It is etcd's request timeout. */
export const OUTAGE_GRACE_MS = 5000;

interface Subject extends TokenHistory {
  readonly final: readonly Entry[];
  /** The URLs of the first `size` entries. */
  readonly voters: readonly string[];
  readonly history: History;
}

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

export const CHECKS: Readonly<Record<string, (token: Subject) => boolean>> = {
  "no token is given twice": ({ url, history }) =>
    history.tokens.filter((other) => other.url.endsWith(`/${parseToken(url)}`)).length === 1,

  "no domain is given twice": ({ domain, history }) =>
    domain === undefined || history.tokens.filter((other) => other.domain === domain).length === 1,

  "every front end has the token, with the same members": ({ finals, final }) =>
    finals.length > 0 && finals.every((other) => isSame(other?.entries, final)),

  "every front end publishes the domain": ({ domain, finals, size }) =>
    domain === undefined || finals.every((other) => other?.published === size),

  "no index is given twice": ({ final }) =>
    final.every(({ index }, rank) => index > (final[rank - 1]?.index ?? 1)),

  "no member has two places": ({ final }) => new Set(final.map(({ url }) => url)).size === final.length,

  "only the token's own members are listed": ({ final, members }) =>
    final.every(({ url }) => members.some((member) => member.url === url)),

  "no rank is given twice": ({ final, members }) =>
    members
      .flatMap(({ listings }) => listings)
      .every(({ entries }) => isSame(entries, final.slice(0, entries.length))),

  "a list's index separates its members from later ones": ({ final, members }) =>
    members
      .flatMap(({ listings }) => listings)
      .every(({ entries, index }) => final.filter((entry) => entry.index <= index).length === entries.length),

  "every acknowledged registration is kept": ({ final, members }) =>
    members.every(
      ({ url, acknowledged }) =>
        acknowledged === undefined ||
        final.some((entry) => entry.url === url && entry.index === (acknowledged.index ?? entry.index)),
    ),

  // A complete token may come from a cache. Later registrations cannot change its voters.
  "an incomplete list has every member acknowledged before its request": ({ members, size }) =>
    members
      .flatMap(({ listings }) => listings)
      .filter(({ entries }) => entries.length < size)
      .every(({ sentAt, entries }) =>
        members
          .filter(({ acknowledged }) => acknowledged !== undefined && acknowledged.at < sentAt)
          .every(({ url }) => entries.some((entry) => entry.url === url)),
      ),

  "all members start with the same list": ({ members, voters }) =>
    members.every(
      ({ outcome }) => outcome.type !== "joined" || isSame(outcome.urls.toSorted(), voters.toSorted()),
    ),

  "no place is given twice": ({ members, voters }) =>
    members.every(({ url, outcome }) => outcome.type !== "joined" || voters.includes(url)),

  "only a surplus member finds the cluster full": ({ members, voters, size }) =>
    members.every(
      ({ url, outcome }) => outcome.type !== "full" || (voters.length === size && !voters.includes(url)),
    ),

  "no member is left waiting": ({ members }) => members.every(({ outcome }) => outcome.type !== "waiting"),

  "a member fails only during an outage": ({ members, history }) =>
    members.every(({ outcome }) => outcome.type !== "failed" || isDuring(history.outages, outcome.at)),
};

export interface Violation {
  readonly check: string;
  readonly token?: TokenHistory;
}

export function checkHistory(history: History): Violation[] {
  const unexcused = history.failedCreations.filter((at) => !isDuring(history.outages, at));
  return [...checkTokens(history), ...unexcused.map(() => ({ check: "/new fails only during an outage" }))];
}

function checkTokens(history: History): Violation[] {
  return history.tokens.flatMap((token) => {
    const final = token.finals[0]?.entries ?? [];
    const subject = { ...token, history, final, voters: final.slice(0, token.size).map(({ url }) => url) };
    return Object.entries(CHECKS)
      .filter(([, holds]) => !holds(subject))
      .map(([check]) => ({ check, token }));
  });
}

function isDuring(outages: readonly Outage[], at: number): boolean {
  return outages.some(({ from, to }) => from <= at && at <= to + OUTAGE_GRACE_MS);
}
