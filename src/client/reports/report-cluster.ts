/** Reports a cluster's members to its token. Any number of reporters may run at once. */

import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import type { EtcdClient } from "#wire/etcd/etcd-client.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { decoded } from "#wire/proto/wire.ts";
import {
  encodeReport,
  type Report,
  type ReportedMember,
  SIGNATURE_HEADER,
  sameMembers,
} from "#wire/report/report.ts";
import { isKey, newKey, publicKeyOf, REPORT_KEY_PATH, signatureOf } from "#wire/report/report-key.ts";
import type { TokenService } from "../http/token-service.ts";
import { noStatus, requestView, type TokenView } from "../http/token-status.ts";

export interface ReportOptions extends Pick<Report, "size" | "takeOver"> {
  /** A founder key, the owner key or an admin key. Only the first report, or the first with a new report key, needs one. */
  readonly credential?: string | undefined;
}

type Client = Pick<EtcdClient, "call">;

const CALL = { timeoutMs: 10_000 };
/** A reporter that loses against others this often gives up. The winners have reported by then. */
const ATTEMPTS_MAX = 5;
const KEY = utf8Encode(REPORT_KEY_PATH);

/**
 * Needs a quorum, and permission to read `REPORT_KEY_PATH`. The first report also writes that key.
 * @returns the token after the report.
 * @throws EtcdError, or the errors of `requestStatus`.
 */
export async function reportCluster(
  service: TokenService,
  client: Client,
  options: ReportOptions = {},
): Promise<TokenView> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await reportOnce(service, client, options);
    } catch (error) {
      const isStale = error instanceof RefusedError && error.code === "report_stale";
      if (!isStale || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function reportOnce(service: TokenService, client: Client, options: ReportOptions): Promise<TokenView> {
  const token = await requestView(service);
  const { challenge } = token;
  if (!token.isComplete)
    throw new RefusedError(
      "incomplete",
      `only ${token.members.length} of ${token.size} members have registered; start the others first`,
    );
  if (challenge === undefined) throw noStatus(service.url);
  const { key, clusterId, members } = await readCluster(client);
  const publicKey = publicKeyOf(key);
  const isKnown =
    token.publicKey === publicKey && token.clusterId === clusterId && sameMembers(token.members, members);
  if (isKnown && !token.isReportDue && options.size === undefined) return token;
  const body = encodeReport({ ...options, challenge, publicKey, clusterId, members });
  const headers = { "content-type": "application/json", [SIGNATURE_HEADER]: signatureOf(body, key) };
  const credential = token.publicKey === publicKey ? undefined : options.credential;
  return requestView({ ...service, key: credential }, { method: "POST", query: "report", headers, body });
}

/** etcd 3.4 lists members without asking a quorum. A linearizable read at the same member first brings it up to date. */
async function readCluster(client: Client): Promise<Pick<Report, "clusterId" | "members"> & { key: string }> {
  const read = await readOrCreateKey(client);
  const { header, members } = await client.call(rpc.Cluster.MemberList, { linearizable: true }, CALL);
  if (header === undefined || header.memberId !== read.header?.memberId)
    throw new RefusedError(
      "report_stale",
      "two members answered at one endpoint; use a member's own client URL",
    );
  const key = utf8Decode(decoded(read.kvs[0])?.value ?? new Uint8Array());
  if (!isKey(key))
    throw new RefusedError(
      "report_key_bad",
      `${REPORT_KEY_PATH} does not hold 64 hex digits; restore it, or delete it and report with --take-over`,
    );
  return { key, clusterId: formatId(header.clusterId), members: members.map(reportedMember) };
}

async function readOrCreateKey(client: Client): Promise<rpc.RangeResponse> {
  const range = rpc.newRangeRequest({ key: KEY });
  const found = await client.call(rpc.KV.Range, range, CALL);
  if (found.kvs.length > 0) return found;
  const isMissing = rpc.newCompare({ key: KEY, target: rpc.CompareTarget.mod, modRevision: 0 });
  const put = rpc.newRequestOp({ requestPut: rpc.newPutRequest({ key: KEY, value: utf8Encode(newKey()) }) });
  await client.call(
    { ...rpc.KV.Txn, isRepeatable: true },
    { compare: [isMissing], success: [put], failure: [] },
    CALL,
  );
  return client.call(rpc.KV.Range, range, CALL);
}

function reportedMember({ id, name, peerUrls, clientUrls, isLearner }: rpc.Member): ReportedMember {
  return {
    id: formatId(id),
    name,
    peerUrls: peerUrls.filter(isTcp),
    clientUrls: clientUrls.filter(isTcp),
    isLearner,
  };
}

/** A Unix socket means nothing on another machine. */
function isTcp(url: string): boolean {
  return url.startsWith("http");
}
