import { jointCommitted, jointVote, majorityCommitted, majorityVote, type VoteResult } from "#raft/quorum.ts";
import type { Directive, Environment } from "./datadriven.ts";

/**
 * Runs the quorum commands `committed` and `vote`. `cfg` lists the voters, and `cfgj` the other half of a joint
 * configuration (`zero` for an empty half). `idx` and `votes` have one value per voter, in the order in which the
 * voters are first named, with `_` for a voter that has not responded.
 */
export const quorumEnvironment: Environment = {
  name: "quorum",
  commands: ["committed", "vote"],
  start: () => (directive) => (directive.command === "vote" ? runVote(directive) : runCommitted(directive)),
};

const RESULTS: Readonly<Record<VoteResult, string>> = {
  won: "VoteWon",
  lost: "VoteLost",
  pending: "VotePending",
};

function runCommitted(directive: Directive): string {
  const { incoming, outgoing, voters } = parseVoters(directive);
  const indexes = new Map(
    parseVoterValues(directive, "idx", voters).map(([voter, index]) => [voter, Number(index)]),
  );
  const acked = (voter: bigint): number | undefined => indexes.get(voter);
  const index =
    outgoing === undefined ? majorityCommitted(incoming, acked) : jointCommitted(incoming, outgoing, acked);
  return `${describe(voters, acked)}${index === Infinity ? "∞" : index}`;
}

function runVote(directive: Directive): string {
  const { incoming, outgoing, voters } = parseVoters(directive);
  const votes = new Map(
    parseVoterValues(directive, "votes", voters).map(([voter, answer]) => [voter, answer === "y"]),
  );
  const getVote = (voter: bigint): boolean | undefined => votes.get(voter);
  return RESULTS[
    outgoing === undefined ? majorityVote(incoming, getVote) : jointVote(incoming, outgoing, getVote)
  ];
}

interface Voters {
  readonly incoming: readonly bigint[];
  readonly outgoing: readonly bigint[] | undefined;
  /** The voters of both halves, in script order. */
  readonly voters: readonly bigint[];
}

function parseVoters(directive: Directive): Voters {
  const listed = (key: string): readonly string[] | undefined =>
    directive.args.find((arg) => arg.key === key)?.values;
  const incoming = (listed("cfg") ?? []).map(BigInt);
  const outgoing = listed("cfgj")
    ?.filter((voter) => voter !== "zero")
    .map(BigInt);
  return { incoming, outgoing, voters: [...new Set([...incoming, ...(outgoing ?? [])])] };
}

/** Returns each voter's value for `key`, omitting voters without one. */
function parseVoterValues(
  directive: Directive,
  key: string,
  voters: readonly bigint[],
): [voter: bigint, value: string][] {
  const values = directive.args.find((arg) => arg.key === key)?.values ?? [];
  if (values.length !== voters.length) {
    throw new Error(`${key} has ${values.length} values for ${voters.length} voters`);
  }
  return voters.flatMap((voter, i): [bigint, string][] => {
    const value = values[i] ?? "_";
    return value === "_" ? [] : [[voter, value]];
  });
}

/** A line for each voter with its index, and a bar as long as the number of voters that are behind it. */
function describe(voters: readonly bigint[], acked: (voter: bigint) => number | undefined): string {
  if (voters.length === 0) return "<empty majority quorum>";
  const getIndex = (voter: bigint): number => acked(voter) ?? 0;
  const lines = voters
    .toSorted((a, b) => Number(a - b))
    .map((voter) => {
      const behind = voters.filter((other) => getIndex(other) < getIndex(voter)).length;
      const bar = acked(voter) === undefined ? "?" : `${"x".repeat(behind)}>`;
      const index = String(getIndex(voter)).padStart(5);
      return `${bar.padEnd(voters.length + 1)} ${index}    (id=${voter.toString(16)})\n`;
    });
  return `${" ".repeat(voters.length)}    idx\n${lines.join("")}`;
}
