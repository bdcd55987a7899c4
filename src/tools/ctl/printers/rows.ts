/** List results as rows, for the table and simple formats. Source: etcd `etcdctl/ctlv3/command/printer.go`. Pure. */
import { humanBytes } from "#lib/go/human-bytes.ts";
import type { StatusResponse } from "#wire/proto/gen/rpc.ts";
import type { CommandResults, Formatters } from "./results.ts";

interface Rows<T> {
  readonly headings: readonly string[];
  readonly cells: (result: T) => readonly (readonly string[])[];
}

type Lists = "memberList" | Extract<keyof CommandResults, `endpoint${string}`> | "snapshotStatus";

type StatusColumn = readonly [
  heading: string,
  cell: (status: StatusResponse) => string | number | boolean,
  since?: "3.6",
];

const STATUS_COLUMNS: readonly StatusColumn[] = [
  ["ID", ({ header }) => (header?.memberId ?? 0n).toString(16)],
  ["VERSION", ({ version }) => version],
  ["STORAGE VERSION", ({ storageVersion }) => storageVersion, "3.6"],
  ["DB SIZE", ({ dbSize }) => humanBytes(dbSize)],
  ["IN USE", ({ dbSizeInUse }) => humanBytes(dbSizeInUse), "3.6"],
  ["PERCENTAGE NOT IN USE", (status) => `${unusedPercent(status)}%`, "3.6"],
  // etcdctl reads the negative value of a disabled quota as unsigned.
  ["QUOTA", ({ dbSizeQuota }) => humanBytes(dbSizeQuota < 0 ? 2 ** 64 : dbSizeQuota), "3.6"],
  ["IS LEADER", ({ leader, header }) => leader === header?.memberId],
  ["IS LEARNER", ({ isLearner }) => isLearner],
  ["RAFT TERM", ({ raftTerm }) => raftTerm],
  ["RAFT INDEX", ({ raftIndex }) => raftIndex],
  ["RAFT APPLIED INDEX", ({ raftAppliedIndex }) => raftAppliedIndex],
  ["ERRORS", ({ errors }) => errors.join(", ")],
  ["DOWNGRADE TARGET VERSION", ({ downgradeInfo }) => downgradeInfo?.targetVersion ?? "", "3.6"],
  ["DOWNGRADE ENABLED", ({ downgradeInfo }) => downgradeInfo?.enabled ?? false, "3.6"],
];

const unusedPercent = ({ dbSize, dbSizeInUse }: StatusResponse): number =>
  dbSize === 0 ? 0 : 100 - Math.floor((dbSizeInUse * 100) / dbSize);

function statusRows(columns: readonly StatusColumn[]): Rows<CommandResults["endpointStatus"]> {
  return {
    headings: ["ENDPOINT", ...columns.map(([heading]) => heading)],
    cells: (all) =>
      all.map(({ endpoint, response }) => [endpoint, ...columns.map(([, cell]) => String(cell(response)))]),
  };
}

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
  endpointStatus: statusRows(STATUS_COLUMNS.filter(([, , since]) => since === undefined)),
  endpointStatus36: statusRows(STATUS_COLUMNS),
  endpointHashKv36: {
    headings: ["ENDPOINT", "HASH", "HASH REVISION"],
    cells: (all) =>
      all.map(({ endpoint, response }) => [endpoint, String(response.hash), String(response.hashRevision)]),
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
