/** A token's keys in the v3 protocol, and its addresses for the requests that quorate adds over HTTP. */
import { resolve } from "node:path/posix";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import { buildTokenUrl } from "../http/token-url.ts";
import type { DiscoveryV3Config } from "./config.ts";
import { type DiscoveryRpc, openDiscoveryRpc, type RegistryPair } from "./rpc.ts";

export interface V3Listing {
  /** The stored text, which may not be a number. */
  readonly size: string;
  /** The revision at which the members were read. */
  readonly revision: number;
  /** In the order of registration, including those beyond the size. */
  readonly members: readonly RegistryPair[];
  readonly isQuorate?: boolean | undefined;
}

/** Runs `readRegistry` on a connection of its own. @throws RpcError, or the errors of `openDiscoveryRpc`. */
export async function readV3(config: DiscoveryV3Config): Promise<V3Listing | undefined> {
  const rpc = await openDiscoveryRpc(config);
  return readRegistry(rpc, config.token).finally(() => rpc.close());
}

/** Reads a token's size and members. @returns undefined if the size key is missing. */
export async function readRegistry(
  rpc: Pick<DiscoveryRpc, "range">,
  token: string,
): Promise<V3Listing | undefined> {
  const folder = getRegistryFolder(token);
  const [size] = (await rpc.range(`${folder}/_config/size`)).pairs;
  if (size === undefined) return undefined;
  const { revision, pairs, isQuorate } = await rpc.range(`${folder}/members`, `${folder}/membert`);
  const members = pairs
    .filter((pair) => isMemberPair(folder, pair))
    .toSorted((a, b) => a.createRevision - b.createRevision);
  return { size: size.value, revision, members, isQuorate };
}

/** Returns the common prefix of a token's keys, `/_etcd/registry/TOKEN`. Like etcd, it drops a trailing slash. */
export const getRegistryFolder = (token: string): string => resolve("/_etcd/registry", `./${token}`);

/** Like etcd, the client skips a key that holds no `NAME=URL`. */
export const isMemberPair = (folder: string, { key, value }: RegistryPair): boolean =>
  key.startsWith(`${folder}/members/`) && value.includes("=");

/**
 * Returns the token's HTTP URL at each endpoint, because quorate also serves HTTP on its v3 port. Unix sockets are left
 * out.
 */
export function listTokenHttpUrls({ endpoints, useTls, token }: DiscoveryV3Config): readonly URL[] {
  return endpoints
    .map((endpoint) => (endpoint.includes("://") ? endpoint : `${useTls ? "https" : "http"}://${endpoint}`))
    .filter((url) => /^https?:/.test(url) && ZonedUrl.canParse(url))
    .map((url) => buildTokenUrl(url, token, "_etcd/registry/"));
}
