/** `quorate resize`: changes the size of a signed token, and removes the surplus members. */

import type { SignedTokenCalls } from "#agent/token/token-reader.ts";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { JOIN_URL_FLAGS, openSignedToken, resolveJoinUrl } from "#cli/support/open-signed-token.ts";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { OPEN_TOKEN_SIZE, resizeToken } from "#discovery-api/client/signed/manage-token.ts";
import { countReportedVoters } from "#discovery-api/client/signed/next-report.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { createDeadline, defineRemovalFlags } from "../support/removal-flags.ts";

const HELP = `quorate resize: grow or shrink a managed cluster

Usage: quorate resize SIZE [FLAGS]

To grow a cluster, the command only needs the join URL. It raises the token's size, so that more
machines can join.

To shrink a cluster, it also removes members one at a time, as \`quorate leave\` does, so it must be
able to reach their client URLs. It removes the members whose names sort last, as Kubernetes does with
pods, and waits while any other member is down. To choose the members yourself, first run
\`quorate leave --force\` for each. The command is safe to repeat.

Exit codes: 0 the token has that size, 1 the resize was rejected or timed out, 2 bad usage.
`;

export const resize = defineCommand({
  flags: { Cluster: JOIN_URL_FLAGS, ...defineRemovalFlags("2m") },
  help: HELP,
  examples: ["quorate resize 5"],
  argumentsMax: 1,
  argumentWords: [],
  async run(values, [given = ""], { typed }) {
    if (!/^[1-9]\d{0,8}$/.test(given))
      throw new UsageError(`the size is ${JSON.stringify(given)}`, {
        advice: "expected a number of members, such as 5",
      });
    const size = Number(given);
    const joinUrl = resolveJoinUrl(values);
    // A damaged join URL must be rejected here, and not later by the deadline's timer.
    const page = toPageUrl(joinUrl);
    const signal = createDeadline(values.timeout, () => `the discovery service at ${page}`);
    const token = openSignedToken(joinUrl, values, OPEN_TOKEN_SIZE, { signal });
    const missing = await resizeCluster(token, size, async (cluster) => {
      if (!typed.has("join-url")) printNote(`shrinking the cluster of ${page}`);
      // The imports are dynamic, so that growing a cluster does not load the member API.
      const { openRemoval } = await import("../support/open-removal.ts");
      const { shrinkCluster } = await import("#agent/membership/remove-members.ts");
      await shrinkCluster(await openRemoval({ token, cluster, signal }, values), size);
    });
    const next = missing > 0 ? `; start ${plural(missing, "more machine")} with \`quorate join\`` : "";
    process.stdout.write(`The token is now for ${plural(size, "member")}${next}\n`);
    return 0;
  },
});

/** Changes the token's size, or calls `shrink` if there are too many members. @returns how many voters are missing. */
export async function resizeCluster(
  token: SignedTokenCalls,
  size: number,
  shrink: (cluster: Report) => Promise<void>,
): Promise<number> {
  const { report } = await token.read();
  const hasSurplus = report !== undefined && report.members.length > size;
  if (!hasSurplus) return size - countReportedVoters(await resizeToken(token, size));
  await shrink(report);
  return 0;
}
