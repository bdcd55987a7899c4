/** `quorate token resize`. */

import { defineCommand } from "#cli/support/command.ts";
import { SERVICE_FLAGS, serviceClient } from "#cli/support/service-flags.ts";
import { withSecret } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { UsageError } from "#lib/errors.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { plural } from "#lib/plural.ts";

const HELP = `quorate token resize: let more machines join a running cluster

Usage: quorate token resize JOIN_URL SIZE [FLAGS]

The command needs only the join URL's secret. To shrink a cluster, remove its members first.
`;

export const resize = defineCommand({
  flags: { Service: { ...SECRET_FLAGS, timeout: SERVICE_FLAGS.Service.timeout }, TLS: SERVICE_FLAGS.TLS },
  help: HELP,
  examples: ['quorate token resize "$JOIN_URL" 5'],
  argumentsMax: 2,
  argumentWords: [],
  async run(values, [url = "", given = ""]) {
    if (!/^[1-9]\d{0,8}$/.test(given))
      throw new UsageError(
        `the size is ${JSON.stringify(given)}; expected a join URL and a number of members, such as 5`,
      );
    const client = serviceClient({
      ...values,
      server: SERVICE_FLAGS.Service.server.fallback,
      accessKeyFile: "",
    });
    const { size, missing } = await client.resize(
      withSecret(url, secretFrom(values.secretFile)),
      Number(given),
    );
    const next = missing > 0 ? `; start ${plural(missing, "more machine")} with \`quorate join\`` : "";
    process.stdout.write(`The token is now for ${plural(size, "member")}${next}\n`);
    return 0;
  },
});
