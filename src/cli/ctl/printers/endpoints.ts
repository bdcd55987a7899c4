/** The formats of the `endpoint` commands, which have a row for each endpoint. */

import { toNumber } from "#etcd-api/proto/codec.ts";
import {
  type HashKVResponse,
  HashKVResponseSchema,
  type StatusResponse,
  StatusResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { goQuote } from "#lib/go/quote.ts";
import { END_OF_ITEM, field, headerFields } from "./fields.ts";
import type { Formats } from "./formats.ts";
import { jsonList, jsonMessage, jsonObject } from "./json.ts";
import { type Column, rowFormats } from "./table.ts";

export type EndpointResult<R> = R & { readonly endpoint: string };

export interface EndpointHealth {
  readonly endpoint: string;
  /** The response time, or empty if the client could not be opened. */
  readonly took: string;
  /** Empty if the endpoint is healthy. */
  readonly error: string;
}

function endpointRows<R>(columns: readonly Column<R>[]): Formats<readonly EndpointResult<R>[]> {
  return rowFormats((all) => all, [["ENDPOINT", ({ endpoint }) => endpoint], ...columns]);
}

export const HEALTH: Formats<readonly EndpointHealth[]> = {
  ...endpointRows<EndpointHealth>([
    ["HEALTH", ({ error }) => error === ""],
    ["TOOK", ({ took }) => took],
    ["ERROR", ({ error }) => error],
  ]),
  simple: (all) =>
    all
      .filter(({ error }) => error === "")
      .map(
        ({ endpoint, took }) => `${endpoint} is healthy: successfully committed proposal: took = ${took}\n`,
      )
      .join(""),
  json: (all) =>
    jsonList(
      all.map(({ endpoint, took, error }) =>
        jsonObject({
          endpoint: toGoJsonString(endpoint),
          health: error === "",
          took: toGoJsonString(took),
          ...(error !== "" && { error: toGoJsonString(error) }),
        }),
      ),
    ),
  fields: (all) =>
    all.flatMap(({ endpoint, took, error }) => [
      field("Endpoint", goQuote(endpoint)),
      field("Health", error === ""),
      field("Took", took),
      field("Error", error),
      END_OF_ITEM,
    ]),
};

/** The formats of `endpoint status`. @param is36 Adds the fields that etcdctl 3.6 introduced. */
export function statusFormats(is36: boolean): Formats<readonly EndpointResult<StatusResponse>[]> {
  const since36 = <T>(...parts: T[]): T[] => (is36 ? parts : []);
  const unset = is36 ? {} : { storageVersion: "", dbSizeQuota: 0n, downgradeInfo: undefined };
  return {
    ...endpointRows<StatusResponse>([
      ["ID", (status) => formatId(status.header?.memberId ?? 0n)],
      ["VERSION", ({ version }) => version],
      ...since36<Column<StatusResponse>>(["STORAGE VERSION", ({ storageVersion }) => storageVersion]),
      ["DB SIZE", ({ dbSize }) => formatHumanBytes(toNumber(dbSize))],
      ...since36<Column<StatusResponse>>(
        ["IN USE", ({ dbSizeInUse }) => formatHumanBytes(toNumber(dbSizeInUse))],
        ["PERCENTAGE NOT IN USE", (status) => `${computeUnusedPercent(status)}%`],
        // etcdctl reads the negative value of a disabled quota as unsigned.
        ["QUOTA", ({ dbSizeQuota }) => formatHumanBytes(dbSizeQuota < 0n ? 2 ** 64 : toNumber(dbSizeQuota))],
      ),
      ["IS LEADER", (status) => status.leader === status.header?.memberId],
      ["IS LEARNER", ({ isLearner }) => isLearner],
      ["RAFT TERM", ({ raftTerm }) => raftTerm],
      ["RAFT INDEX", ({ raftIndex }) => raftIndex],
      ["RAFT APPLIED INDEX", ({ raftAppliedIndex }) => raftAppliedIndex],
      ["ERRORS", ({ errors }) => errors.join(", ")],
      ...since36<Column<StatusResponse>>(
        ["DOWNGRADE TARGET VERSION", ({ downgradeInfo }) => downgradeInfo?.targetVersion ?? ""],
        ["DOWNGRADE ENABLED", ({ downgradeInfo }) => downgradeInfo?.enabled ?? false],
      ),
    ]),
    json: (all) =>
      formatByEndpoint(all, "Status", (each) => jsonMessage(StatusResponseSchema, { ...each, ...unset })),
    fields: (all) =>
      all.flatMap((status) => [
        ...headerFields(status),
        field("Version", goQuote(status.version)),
        ...since36(field("StorageVersion", goQuote(status.storageVersion))),
        field("DBSize", status.dbSize),
        ...since36(field("DBSizeInUse", status.dbSizeInUse), field("DBSizeQuota", status.dbSizeQuota)),
        field("Leader", status.leader),
        field("IsLearner", status.isLearner),
        field("RaftIndex", status.raftIndex),
        field("RaftTerm", status.raftTerm),
        field("RaftAppliedIndex", status.raftAppliedIndex),
        field("Errors", `[${status.errors.join(" ")}]`),
        field("Endpoint", goQuote(status.endpoint)),
        ...since36(
          field("DowngradeTargetVersion", goQuote(status.downgradeInfo?.targetVersion ?? "")),
          field("DowngradeEnabled", status.downgradeInfo?.enabled ?? false),
        ),
        END_OF_ITEM,
      ]),
  };
}

const computeUnusedPercent = ({ dbSize, dbSizeInUse }: StatusResponse): bigint =>
  dbSize === 0n ? 0n : 100n - (dbSizeInUse * 100n) / dbSize;

/** The formats of `endpoint hashkv`. @param is36 Adds the revision of the hash, which etcdctl 3.6 introduced. */
export function hashFormats(is36: boolean): Formats<readonly EndpointResult<HashKVResponse>[]> {
  const revision: Column<HashKVResponse> = ["HASH REVISION", ({ hashRevision }) => hashRevision];
  return {
    ...endpointRows<HashKVResponse>([["HASH", ({ hash }) => hash], ...(is36 ? [revision] : [])]),
    json: (all) =>
      formatByEndpoint(all, "HashKV", (each) =>
        jsonMessage(HashKVResponseSchema, is36 ? each : { ...each, hashRevision: 0n }),
      ),
    fields: (all) =>
      all.flatMap((each) => [
        ...headerFields(each),
        field("Endpoint", goQuote(each.endpoint)),
        field("Hash", each.hash),
        is36 ? field("HashRevision", each.hashRevision) : "",
        END_OF_ITEM,
      ]),
  };
}

/** Formats each endpoint's response as JSON. */
function formatByEndpoint<R>(
  all: readonly EndpointResult<R>[],
  name: string,
  format: (response: R) => string,
): string {
  return jsonList(
    all.map((each) => jsonObject({ Endpoint: toGoJsonString(each.endpoint), [name]: format(each) })),
  );
}
