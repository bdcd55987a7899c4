/** `/v2/auth`. Source: etcd `client/auth_user.go@v3.4.23`, `client/auth_role.go`. */
import type { RequestLimits, V2Client, V2Request } from "./client.ts";
import { parseBody, RequestError } from "./failures.ts";

export interface PermissionsJson {
  readonly kv: { readonly read: readonly string[] | null; readonly write: readonly string[] | null };
}

export interface RoleJson {
  readonly role: string;
  readonly permissions: PermissionsJson;
}

export interface UserJson {
  readonly user: string;
  /** Members respond with either whole roles or only their names. */
  readonly roles?: readonly (string | RoleJson)[] | null;
}

const SUCCESS_STATUSES: readonly number[] = [200, 201];

/**
 * @param path `users/NAME`, `roles`, `enable`
 * @throws RequestError with the member's message.
 */
export async function requestAuth(
  client: V2Client,
  limits: RequestLimits,
  method: V2Request["method"],
  path: string,
  value?: object,
): Promise<unknown> {
  const request: V2Request = {
    method,
    path: `/v2/auth/${path}`,
    ...(value && { body: { type: "json", value } }),
  };
  const { status, body } = await client.send(request, limits);
  const response = body === "" ? undefined : parseBody(body);
  if (SUCCESS_STATUSES.includes(status)) return response;
  const { message = `unexpected status code ${status}` } = (response ?? {}) as { readonly message?: string };
  throw new RequestError(message);
}
