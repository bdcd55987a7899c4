/** Creates at most one token for an idempotency key, even if several front ends get the request at once. */
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Registry } from "../registry/registry.ts";
import { repeatedCluster } from "../rules/idempotency.ts";
import type { CreateRequest } from "../rules/requests.ts";
import type { Discovery } from "./discovery-port.ts";

export async function createOnce(
  discovery: Pick<Discovery, "create" | "find">,
  registry: Registry,
  request: CreateRequest,
): ReturnType<Discovery["createOnce"]> {
  const hash = must(request.idempotencyHash, () => "the request has no idempotency key");
  let token = await registry.tokenOfIdempotencyHash(hash);
  if (token === undefined) {
    try {
      return { cluster: await discovery.create(request), created: true };
    } catch (error) {
      // A concurrent request with this key may have taken the key, the domain or the last free space.
      if (error instanceof RefusedError) token = await registry.tokenOfIdempotencyHash(hash);
      if (token === undefined) throw error;
    }
  }
  const found = await discovery.find(token);
  return {
    cluster: repeatedCluster(found.type === "live" ? found.cluster : found.tombstone, request),
    created: false,
  };
}
