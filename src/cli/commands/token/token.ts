/** `quorate token`: the operator's commands for the tokens of a discovery service. */

import { defineCommand, printNote } from "#cli/support/command.ts";
import { commandGroup } from "#cli/support/command-group.ts";
import type { Manual } from "#cli/support/manual.ts";
import {
  installedIfReadable,
  installedUnlessNamed,
  SERVICE_FLAGS,
  type ServiceValues,
  serviceClient,
} from "#cli/support/service-flags.ts";
import type { DiscoveryClient } from "#client/discovery-client.ts";
import { tokenIn } from "#client/http/token-url.ts";
import { isSigned, readJoinUrl, withSecret } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { EXTENSION, TOKEN_FILTERS } from "#discovery/rules/admin-parameters.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, integer } from "#lib/flags/flags.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";
import { resize } from "./resize.ts";
import { detailsText, listText } from "./text.ts";

const COMMON_FLAGS = {
  Output: { json: boolean("print JSON, which includes the secret tokens") },
  ...SERVICE_FLAGS,
};

const HELP = `quorate token: list, inspect, extend, resize and delete discovery tokens

Usage: quorate token COMMAND [FLAGS]

A join URL is enough for \`resize\` and \`delete\`. Otherwise, you need an admin key.
On the server, run the command with sudo: it finds the installed service and its key.
Elsewhere, set \`--server\`, and \`--access-key-file\` to a key from the service's \`--admin-key\` file.
To create a token, use \`quorate new\`.
`;

const list = defineCommand({
  flags: {
    Filters: { ...TOKEN_FILTERS, limit: integer("stop after this many tokens", 1000, 1, 100_000) },
    ...COMMON_FLAGS,
  },
  ...manualOf("list", "list tokens, and why their clusters do not form", "--state waiting"),
  async run(values, _, { given }) {
    const { label, domain, state, refused, createdBy, olderThan, newerThan, limit } = values;
    const ages = { olderThanMs: olderThan, newerThanMs: newerThan };
    const found = await adminClient(values, given).list({
      label,
      domain,
      state,
      refused,
      createdBy,
      ...ages,
      limit: limit + 1,
    });
    const tokens = found
      .slice(0, limit)
      .toSorted((a, b) => Date.parse(a.created_at) - Date.parse(b.created_at));
    print(values, tokens, listText(tokens, Date.now()));
    if (found.length > limit)
      printNote(`stopped at --limit ${limit}, and more tokens match; raise it or add a filter`);
    return 0;
  },
});

const show = defineCommand({
  flags: COMMON_FLAGS,
  ...manualOf("show", "show a token's members and refused registrations", '"$URL"'),
  argumentsMax: 1,
  async run(values, [name = ""], { given }) {
    const details = await adminClient(values, given).show(name);
    print(values, details, detailsText(details));
    return 0;
  },
});

const extend = defineCommand({
  flags: { Lifetime: { by: EXTENSION }, ...COMMON_FLAGS },
  ...manualOf("extend", "postpone a token's expiry", '"$URL" --by 30d'),
  argumentsMax: 1,
  async run(values, [name = ""], { given }) {
    const details = await adminClient(values, given).extend(name, values.by);
    print(values, details, printable(`Token ${nameOf(details)} now expires at ${details.expires_at}`));
    return 0;
  },
});

const remove = defineCommand({
  flags: { ...COMMON_FLAGS, Service: { ...SERVICE_FLAGS.Service, ...SECRET_FLAGS } },
  help: `quorate token delete: delete a token and its DNS names

Usage: quorate token delete JOIN_URL [FLAGS]
       quorate token delete HASH|TOKEN|URL [FLAGS]
`,
  examples: ['quorate token delete "$JOIN_URL"', 'quorate token delete "$URL" --access-key-file admin.key'],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [name = ""], { given }) {
    const isJoinUrl = values.accessKeyFile === "" && isSigned(name) && name.includes("://");
    const hasSecret = isJoinUrl && (name.includes("#") || secretFrom(values.secretFile) !== undefined);
    const details = await (hasSecret || (isJoinUrl && installedIfReadable(given) === undefined)
      ? serviceClient(values).delete(joinUrlOf(name, values.secretFile))
      : adminClient(values, given).delete(isSigned(name) ? tokenIn(name) : name));
    print(
      values,
      details ?? { token: tokenIn(name) },
      printable(`Token ${details === undefined ? "" : `${nameOf(details)} `}deleted`),
    );
    return 0;
  },
});

export const token = commandGroup("token", HELP, { list, show, extend, resize, delete: remove });

/** @throws RefusedError bad_secret, also if there is no secret. */
function joinUrlOf(url: string, secretFile: string): string {
  const joinUrl = withSecret(url, secretFrom(secretFile));
  readJoinUrl(joinUrl);
  return joinUrl;
}

function adminClient(values: ServiceValues, given: ReadonlySet<string>): DiscoveryClient {
  const installed = values.accessKeyFile === "" ? installedUnlessNamed(given) : installedIfReadable(given);
  if (values.accessKeyFile === "" && installed === undefined)
    throw new UsageError("missing --access-key-file", {
      advice: "it needs a key from the service's --admin-key file",
    });
  return serviceClient(values, installed, true);
}

function manualOf(name: string, summary: string, example: string): Omit<Manual, "flags"> {
  const usage = `quorate token ${name}${name === "list" ? "" : " HASH|TOKEN|URL"} [FLAGS]`;
  return {
    help: `quorate token ${name}: ${summary}\n\nUsage: ${usage}\n`,
    examples: [`quorate token ${name} ${example} --access-key-file admin.key`],
    argumentWords: [],
  };
}

function nameOf({ hash, label }: TokenSummary): string {
  return label === undefined ? hash : `${hash} (${label})`;
}

function print({ json }: { readonly json: boolean }, value: unknown, text: string): void {
  const lines = json ? JSON.stringify(value, undefined, 2).split("\n").map(printable) : [text];
  process.stdout.write(`${lines.join("\n")}\n`);
}
