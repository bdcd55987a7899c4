/** Checks whether members have the same data. */
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { RawClient } from "./client.ts";

/**
 * Returns each member's HashKV once all have applied the same entries. @param token Root's token, if auth is enabled.
 */
export async function fetchHashes(
  clients: readonly RawClient[],
  token?: string,
): Promise<readonly unknown[]> {
  const metadata = token === undefined ? {} : { token };
  return eventually("all have applied all there is", async () => {
    const pending = clients.map(async (client) =>
      client.call("etcdserverpb.Maintenance/Status", {}, metadata),
    );
    const applied = (await Promise.all(pending)).map(({ message }) => message?.["raftAppliedIndex"]);
    if (new Set(observe(applied)).size !== 1) return undefined;
    const hashed = clients.map(async (client) =>
      client.call("etcdserverpb.Maintenance/HashKV", {}, metadata),
    );
    return (await Promise.all(hashed)).map(({ message }) => message?.["hash"]);
  });
}
