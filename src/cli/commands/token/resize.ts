/** `quorate token resize`. */

import { clientTls } from "#cli/support/client-flags.ts";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { SERVICE_FLAGS } from "#cli/support/service-flags.ts";
import { tokenService } from "#client/http/token-service.ts";
import { withPatience } from "#client/http/with-patience.ts";
import { readJoinUrl, withSecret } from "#client/signed/join-url.ts";
import { OPEN_TOKEN_SIZE, resizeToken } from "#client/signed/manage-token.ts";
import { votersIn } from "#client/signed/next-report.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { UsageError } from "#lib/errors.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { plural } from "#lib/plural.ts";
import type { Report } from "#wire/signed/messages.ts";

const HELP = `quorate token resize: grow or shrink a running cluster

Usage: quorate token resize JOIN_URL SIZE [FLAGS]

To grow, the command needs only the join URL. More machines can then join.

To shrink, it also removes members one at a time, as \`quorate leave\` does: unhealthy ones first, and then the last names.
It needs their client URLs and etcdctl's variables, such as ETCDCTL_USER. To choose the members yourself, let them leave first.
`;

/** The time limit of a shrink, for each member that it removes. */
const REMOVAL_MS = 60_000;

export const resize = defineCommand({
  flags: { Service: { ...SECRET_FLAGS, timeout: SERVICE_FLAGS.Service.timeout }, TLS: SERVICE_FLAGS.TLS },
  help: HELP,
  examples: ['quorate token resize "$JOIN_URL" 5'],
  argumentsMax: 2,
  argumentWords: [],
  async run(values, [joinUrl = "", given = ""]) {
    if (!/^[1-9]\d{0,8}$/.test(given))
      throw new UsageError(
        `the size is ${JSON.stringify(given)}; expected a join URL and a number of members, such as 5`,
      );
    const size = Number(given);
    const { url, key } = readJoinUrl(withSecret(joinUrl, secretFrom(values.secretFile)));
    const service = { ...tokenService(url, clientTls(values)), timeoutMs: values.timeout };
    if (key === undefined) throw new UsageError(OPEN_TOKEN_SIZE);
    const token = new SignedToken(withPatience(service), key);
    const { report } = await token.read();
    const shrinks = report !== undefined && report.members.length > size;
    if (shrinks) await shrink(token, report, size);
    const missing = shrinks ? 0 : size - votersIn(await resizeToken(token, size));
    const next = missing > 0 ? `; start ${plural(missing, "more machine")} with \`quorate join\`` : "";
    process.stdout.write(`The token is now for ${plural(size, "member")}${next}\n`);
    return 0;
  },
});

/** The other `token` commands do not load the member API. */
async function shrink(token: SignedToken, report: Report, size: number): Promise<void> {
  const { credentialsIn, operatorAccess } = await import("#node/replace/cluster-access.ts");
  const { removeMembers } = await import("#tools/leave/remove-members.ts");
  const access = operatorAccess(credentialsIn(process.env));
  const timeoutMs = REMOVAL_MS * (report.members.length - size);
  const signal = AbortSignal.timeout(timeoutMs);
  await removeMembers({ token, report, access, signal, timeoutMs, note: printNote }, async (departure) => {
    // The token keeps its size unless the cluster has a quorum and accepts the credentials.
    await departure.roster();
    await resizeToken(token, size, true);
    await departure.shrink(size);
  });
}
