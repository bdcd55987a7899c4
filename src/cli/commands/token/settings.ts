/** The commands of `quorate token` that change a token's settings and its owner key. */
import { existsSync } from "node:fs";
import { defineCommand, printNote, syncOutput } from "#cli/support/command.ts";
import { rejectOwnerKeyFile, saveOwnerKey } from "#cli/support/owner-key.ts";
import { CLIENT_URL_FLAGS, FOLLOW_FLAG, SERVICE_FLAGS, SETTING_FLAGS } from "#cli/support/service-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, text, withoutVariable } from "#lib/flags/flags.ts";
import { chooseClient, createAdminClient, printLines } from "./admin-client.ts";
import { formatSettingChange } from "./text.ts";

export const set = defineCommand({
  flags: {
    Settings: {
      "client-port": SETTING_FLAGS["client-port"],
      ...CLIENT_URL_FLAGS,
      follow: FOLLOW_FLAG,
    },
    Output: { json: boolean("print JSON") },
    ...SERVICE_FLAGS,
  },
  help: `quorate token set: change where a token's client records lead, or stop following its cluster

Usage: quorate token set HASH|TOKEN|URL [FLAGS]

--client-port and --client-scheme win over what the members advertise. The records lead to the hosts
of the members' peer URLs. If clients use another network, --client-host advertised publishes the
members' client URLs instead. With --follow=false, the service stops looking at the cluster, and the
client records keep the last members that it saw.

A setting stays as it is unless you give its flag. To remove it, give --client-port=0, or an empty
--client-scheme= or --client-host=.

The token's URL is enough, unless the token has an owner key. In that case, put that key or an admin
key in --access-key-file, and name the service with --server.
`,
  examples: [
    'quorate token set "$URL" --client-port 4001',
    'quorate token set "$URL" --client-host advertised',
  ],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [token], { given }) {
    const settings = {
      clientPort: given.has("client-port") ? values.clientPort : undefined,
      clientScheme: given.has("client-scheme") ? values.clientScheme : undefined,
      clientHost: given.has("client-host") ? values.clientHost : undefined,
      follow: given.has("follow") ? values.follow : undefined,
    };
    if (!token || Object.values(settings).every((value) => value === undefined))
      throw new UsageError(
        "expected the token's URL, and --client-port, --client-scheme, --client-host or --follow",
      );
    const result = await chooseClient(token, values, given).setSettings(token, settings);
    for (const warning of result.warnings) printNote(`warning: ${warning}`);
    const lines = result.settings.map(formatSettingChange);
    printLines(values, result, lines.length > 0 ? lines : ["The token already has these settings"]);
    return 0;
  },
});

export const issueKey = defineCommand({
  flags: {
    Key: {
      "owner-key-file": text("new file for the owner key; defaults to standard output", "", "FILE"),
      replace: withoutVariable(boolean("replace the token's owner key, which then stops working")),
    },
    ...SERVICE_FLAGS,
  },
  help: `quorate token issue-key: give an existing token an owner key

Usage: quorate token issue-key HASH|TOKEN|URL [FLAGS]

The token's owner needs such a key for \`quorate token sync\`. From then on, the token's URL is no
longer enough to edit or delete it. The command needs an admin key, and the service cannot show the
new key again.
`,
  examples: ['quorate token issue-key "$URL" --access-key-file admin.key --owner-key-file owner.key'],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [token = ""], { given }) {
    const { ownerKeyFile, replace } = values;
    if (existsSync(ownerKeyFile)) rejectOwnerKeyFile(ownerKeyFile);
    const key = await createAdminClient(values, given).issueOwnerKey(token, { replace });
    if (ownerKeyFile !== "" && saveOwnerKey(key, ownerKeyFile) !== 0) return 1;
    process.stdout.write(`${ownerKeyFile === "" ? key : `Owner key saved in ${ownerKeyFile}`}\n`);
    syncOutput();
    return 0;
  },
});
