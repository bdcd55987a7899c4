/** `quorate token resize`. The proof is either a key for the service or a report from the cluster. */

import { clientTls, ENDPOINTS_FLAG } from "#cli/support/client-flags.ts";
import { defineCommand } from "#cli/support/command.ts";
import { SERVICE_FLAGS, type ServiceValues, serviceClient } from "#cli/support/service-flags.ts";
import { tokenService } from "#client/http/token-service.ts";
import type { TokenView } from "#client/http/token-status.ts";
import { UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";

const HELP = `quorate token resize: let more machines join a running cluster

Usage: quorate token resize URL SIZE [FLAGS]

The command proves its right by reading a key from the cluster, with the credentials in etcdctl's variables.
With \`--access-key-file\`, it instead sends the token's owner key or an admin key to \`--server\`.
`;

export const resize = defineCommand({
  flags: { Cluster: { endpoints: ENDPOINTS_FLAG }, ...SERVICE_FLAGS },
  help: HELP,
  examples: ['quorate token resize "$URL" 5'],
  argumentsMax: 2,
  argumentWords: [],
  async run(values, [url = "", given = ""]) {
    if (!/^[1-9]\d{0,8}$/.test(given))
      throw new UsageError(
        `the size is ${JSON.stringify(given)}; expected a discovery URL and a number of members, such as 5`,
      );
    const { size, members } = await (values.accessKeyFile === ""
      ? resizeByReport(values, url, Number(given))
      : serviceClient(values).resize(url, Number(given)));
    const room =
      size -
      members.filter((member) => ("role" in member ? member.role === "member" : !member.isLearner)).length;
    const next = room > 0 ? `; start ${plural(room, "more machine")} with \`quorate join\`` : "";
    process.stdout.write(`The token is now for ${plural(size, "member")}${next}\n`);
    return 0;
  },
});

async function resizeByReport(
  values: ServiceValues & { readonly endpoints: readonly string[] },
  url: string,
  size: number,
): Promise<TokenView> {
  const service = { ...tokenService(url, clientTls(values)), timeoutMs: values.timeout };
  const { reportThrough } = await import("#cli/support/report-through.ts");
  return reportThrough(service, values.endpoints, { size });
}
