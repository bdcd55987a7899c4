/** `/v2/members`. Source: etcd `client/members.go@v3.4.23`. */
import type { RequestLimits, V2Client, V2Request } from "./client.ts";
import { parseBody, RequestError } from "./failures.ts";

export interface V2Member {
  /** The id in hexadecimal. */
  readonly id: string;
  /** Empty until the member has started. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
}

const PATH = "/v2/members";
const HTTP = { ok: 200, created: 201, noContent: 204, notFound: 404, conflict: 409, gone: 410 } as const;

/** @throws RequestError */
export async function listMembers(client: V2Client, limits: RequestLimits): Promise<readonly V2Member[]> {
  const body = await send(client, limits, { method: "GET", path: PATH }, HTTP.ok);
  return (body as { readonly members?: readonly V2Member[] }).members ?? [];
}

/** @throws RequestError */
export async function leaderOf(client: V2Client, limits: RequestLimits): Promise<V2Member> {
  return (await send(client, limits, { method: "GET", path: `${PATH}/leader` }, HTTP.ok)) as V2Member;
}

/** @throws RequestError */
export async function addMember(
  client: V2Client,
  limits: RequestLimits,
  peerUrls: readonly string[],
): Promise<V2Member> {
  const body = { type: "json", value: { peerURLs: peerUrls } } as const;
  return (await send(client, limits, { method: "POST", path: PATH, body }, HTTP.created)) as V2Member;
}

/** @throws RequestError */
export async function updateMember(
  client: V2Client,
  limits: RequestLimits,
  id: string,
  peerUrls: readonly string[],
): Promise<void> {
  const body = { type: "json", value: { peerURLs: peerUrls } } as const;
  await send(client, limits, { method: "PUT", path: `${PATH}/${id}`, body }, HTTP.noContent);
}

/** Succeeds if the member has already been removed. @throws RequestError */
export async function removeMember(client: V2Client, limits: RequestLimits, id: string): Promise<void> {
  const { status } = await client.send({ method: "DELETE", path: `${PATH}/${id}` }, limits);
  if (status !== HTTP.noContent && status !== HTTP.gone) throw unexpected(status);
}

async function send(
  client: V2Client,
  limits: RequestLimits,
  request: V2Request,
  expected: number,
): Promise<unknown> {
  const { status, body } = await client.send(request, limits);
  if (status === expected) return body === "" ? undefined : parseBody(body);
  if (status !== HTTP.conflict && (status !== HTTP.notFound || request.method !== "PUT"))
    throw unexpected(status);
  throw new RequestError((parseBody(body) as { readonly message: string }).message);
}

const unexpected = (status: number): RequestError => new RequestError(`unexpected status code ${status}`);
