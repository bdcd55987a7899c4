/** Rejects the join URLs of quorate 0.3, `SERVER/TOKEN#SECRET`, which may still be in a machine's settings. Pure. */
import { RefusedError } from "#lib/errors.ts";
import { hasOldJoinSecret } from "#lib/hide-secrets.ts";

/** @throws RefusedError bad_secret. The message does not quote the URL, because it contains the secret. */
export function checkNotOldJoinUrl(text: string): void {
  if (hasOldJoinSecret(text))
    throw new RefusedError("bad_secret", "this is a join URL of quorate 0.3, which no longer works", {
      advice:
        "while the cluster runs, get a new one with `quorate adopt --endpoints CLIENT_URL --server SERVICE_URL`, " +
        "and use it instead (see `quorate docs cluster/upgrade-from-0.3`)",
    });
}
