/**
 * The peer path that members read for their status pages. etcd does not serve it, so we only show an etcd member's
 * version.
 */

import { getVersion } from "#etcd-api/peers/peer-requests.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { PeerReport } from "./interfaces.ts";

export const STATUS_PATH = "/quorate/status";

/** Enough for the lags of a thousand members. */
const RESPONSE_BYTES_MAX = 64 * 1024;
const RELEASE = /^\d[\w.+-]{0,31}$/;

/** Fetches the status of the member at `peerUrl`, leaving out malformed fields. Rejects if it does not respond. */
export async function getReport(peerUrl: string, options: MemberRequestOptions): Promise<PeerReport> {
  const request = { method: "GET", path: STATUS_PATH, responseBytesMax: RESPONSE_BYTES_MAX } as const;
  const { status, body } = await requestMember(peerUrl, request, options);
  if (status === 404) return { etcd: parseRelease((await getVersion(peerUrl, options)).server), lags: {} };
  const { etcd, quorate, lags } = parseJsonObject(body) ?? {};
  const counts = Object.entries(isJsonObject(lags) ? lags : {}).filter(
    (entry): entry is [string, number] => Number.isSafeInteger(entry[1]) && Number(entry[1]) >= 0,
  );
  return { etcd: parseRelease(etcd), quorate: parseRelease(quorate), lags: Object.fromEntries(counts) };
}

function parseRelease(value: unknown): string | undefined {
  return typeof value === "string" && RELEASE.test(value) ? value : undefined;
}
