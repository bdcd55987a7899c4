/**
 * Stops the members of an existing cluster from using a new open token, with which other machines would found a second
 * cluster.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { formatMemberValue } from "#client/registration/initial-cluster.ts";
import { TokenClient } from "#client/token-client.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { openRegistrationMark } from "#etcd/data-dir/registration-mark.ts";
import { RefusedError } from "#lib/errors.ts";
import { computeMemberId } from "#wire/proto/member-id.ts";

/** A member with data starts after this long, even if the service has not answered. */
const READ_MS = 2000;

/**
 * Throws if the token is incomplete and does not list this member. It only checks at the member's first start with that
 * token. Otherwise anybody with the URL could block the member's restarts.
 * @throws RefusedError token_unused
 */
export async function checkTokenInUse(config: NodeConfig): Promise<void> {
  const { name, advertisePeerUrls: peerUrls, dataDir } = config;
  const count = await Promise.race([
    countIfAbsent(config).catch(() => undefined),
    sleep(READ_MS, undefined, { ref: false }),
  ]);
  if (count === undefined) return;
  throw new RefusedError(
    "token_unused",
    `${dataDir} has the data of a cluster that this token did not found: ${count} have registered, without ${formatMemberValue(name, peerUrls)}, ` +
      "so other machines could found a second cluster",
    { advice: "get a join URL for the running cluster with `quorate adopt --endpoints URL`" },
  );
}

async function countIfAbsent(config: NodeConfig): Promise<string | undefined> {
  const { name, advertisePeerUrls: peerUrls } = config;
  const client = new TokenClient(config, config.discoveryTls, AbortSignal.timeout(READ_MS));
  const { token } = client.protocol;
  const mark = openRegistrationMark(getDataPaths(config).member, token, computeMemberId(peerUrls, token));
  if (mark.exists()) return undefined;
  const { size, values } = await client.read();
  if (values.length < size && !values.includes(formatMemberValue(name, peerUrls)))
    return `${values.length} of ${size} members`;
  mark.put();
  return undefined;
}
