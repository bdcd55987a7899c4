/** List results as rows, for the table and simple formats. Source: etcd `etcdctl/ctlv3/command/printer.go`. Pure. */
import { humanBytes } from "../../../lib/human-bytes.ts";
import type { CommandResults, Formatters } from "./results.ts";

interface Rows<T> {
  readonly headings: readonly string[];
  readonly cells: (result: T) => readonly (readonly string[])[];
}

type Lists = "memberList" | "endpointHealth" | "endpointStatus" | "endpointHashKv" | "snapshotStatus";

export const ROWS: { readonly [K in Lists]: Rows<CommandResults[K]> } = {
  memberList: {
    headings: ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"],
    cells: ({ response: { members } }) =>
      members.map(({ id, name, peerUrls, clientUrls, isLearner }) => [
        id.toString(16),
        name === "" ? "unstarted" : "started",
        name,
        peerUrls.join(","),
        clientUrls.join(","),
        String(isLearner),
      ]),
  },
  endpointHealth: {
    headings: ["ENDPOINT", "HEALTH", "TOOK", "ERROR"],
    cells: (all) =>
      all.map(({ endpoint, isHealthy, took, error }) => [endpoint, String(isHealthy), took, error]),
  },
  endpointStatus: {
    headings: [
      "ENDPOINT",
      "ID",
      "VERSION",
      "DB SIZE",
      "IS LEADER",
      "IS LEARNER",
      "RAFT TERM",
      "RAFT INDEX",
      "RAFT APPLIED INDEX",
      "ERRORS",
    ],
    cells: (all) =>
      all.map(({ endpoint, response }) => [
        endpoint,
        (response.header?.memberId ?? 0n).toString(16),
        response.version,
        humanBytes(response.dbSize),
        String(response.leader === response.header?.memberId),
        String(response.isLearner),
        String(response.raftTerm),
        String(response.raftIndex),
        String(response.raftAppliedIndex),
        response.errors.join(", "),
      ]),
  },
  endpointHashKv: {
    headings: ["ENDPOINT", "HASH"],
    cells: (all) => all.map(({ endpoint, response }) => [endpoint, String(response.hash)]),
  },
  snapshotStatus: {
    headings: ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"],
    cells: ({ hash, revision, totalKey, totalSize }) => [
      [hash.toString(16), String(revision), String(totalKey), humanBytes(totalSize)],
    ],
  },
};

/** Formats each row as a comma-separated line. */
export function lineOf<K extends Lists>(kind: K): NonNullable<Formatters[K]> {
  const { cells } = ROWS[kind] as Rows<CommandResults[K]>;
  return ((result: CommandResults[K]) =>
    cells(result)
      .map((row) => `${row.join(", ")}\n`)
      .join("")) as NonNullable<Formatters[K]>;
}
