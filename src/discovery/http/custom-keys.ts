/**
 * Creates custom tokens with `PUT /v2/keys/ANY/PATH/_config/size` and `value=N`, as etcd's guides do with a real etcd.
 * token.ts handles all other requests below `/v2/keys`.
 */

import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { SEND_KEY } from "../access/access.ts";
import type { HttpContext } from "./context.ts";
import { getRequestCredentials, OWNER_KEY_HEADER } from "./credentials.ts";
import type { KeyName } from "./key-path.ts";
import { quote } from "./parameters.ts";
import type { HttpServices } from "./services.ts";
import { V2Rejection, v2Response } from "./v2-error.ts";
import { formatEventBody, sizeNode } from "./v2-node.ts";

/** Builds the error for an unknown custom token, with the command that creates it. */
export function createUnknownCustomTokenError({ key }: KeyName, baseUrl: string): V2Rejection {
  const path = key.split("/").map(encodeURIComponent).join("/");
  return new V2Rejection(
    "keyNotFound",
    `this custom token does not exist or has expired; create it: curl -X PUT ${baseUrl}/v2/keys${path}/_config/size -d value=3`,
  );
}

/**
 * Creates a custom token.
 * @param value The size as text, or null if it is missing.
 */
export async function putSize(
  services: HttpServices,
  c: HttpContext,
  key: KeyName,
  value: string | null,
  prevExist: boolean | undefined,
  label: string | undefined,
): Promise<Response> {
  const { access, discovery, rateLimit } = services;
  if (key.kind === "minted") {
    throw new V2Rejection("readOnly", "the size of a token cannot be changed; get a new token instead");
  }
  if (value === null || !/^\d+$/.test(value) || !Number.isSafeInteger(Number(value))) {
    const given = value === null ? "is missing" : `is ${quote(value)}`;
    throw new V2Rejection("invalidField", `the size ${given}; expected value=N, the number of members`);
  }
  const credentials = getRequestCredentials(services, c);
  rateLimit.admit(credentials.from, access.isStrongCreator(credentials.key));
  const caller = access.authenticateCreator(credentials, SEND_KEY);
  if (prevExist !== undefined) {
    const exists = (await discovery.find(key.token)).type === "live";
    if (exists !== prevExist)
      throw new V2Rejection(exists ? "alreadyExists" : "keyNotFound", `${key.key}/_config/size`);
  }
  const owner = access.generateOwnerKey();
  const { cluster, created, index } = await discovery.createCustom(key.token, Number(value), {
    caller,
    label: label && copyStrings(label),
    ownerKeyHash: owner?.hash,
  });
  const headers = created && owner !== undefined ? { [OWNER_KEY_HEADER]: owner.key } : undefined;
  return v2Response(created ? 201 : 200, formatEventBody("set", sizeNode(key, cluster)), index, headers);
}
