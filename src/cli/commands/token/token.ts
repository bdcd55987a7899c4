/** `quorate token`: the operator's commands for the tokens of a discovery service. */

import { defineCommand, printNote } from "#cli/support/command.ts";
import { commandGroup } from "#cli/support/command-group.ts";
import { SERVICE_FLAGS, type ServiceValues, serviceClient } from "#cli/support/service-flags.ts";
import type { DiscoveryClient } from "#client/discovery-client.ts";
import { EXTENSION, TOKEN_FILTERS } from "#discovery/rules/admin-parameters.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, integer } from "#lib/flags/flags.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";
import { resize } from "./resize.ts";
import { detailsText, listText } from "./text.ts";

const COMMON_FLAGS = {
  Output: { json: boolean("print JSON, which includes the secret tokens") },
  ...SERVICE_FLAGS,
};

const SUMMARIES = {
  list: "list tokens, and why their clusters do not form",
  show: "show a token's members and refused registrations",
  extend: "postpone a token's expiry",
  resize: "let more machines join a running cluster",
  delete: "delete a token and its DNS names",
};

const HELP = `quorate token: list, inspect, extend, resize and delete discovery tokens

Usage: quorate token COMMAND --access-key-file FILE [FLAGS]

The key must be in the service's \`--admin-key\` file, except for \`resize\`. To create a token, use \`quorate new\`.

Commands:

${Object.entries(SUMMARIES)
  .map(([name, summary]) => `  ${name.padEnd(6)}  ${summary}\n`)
  .join("")}`;

const list = defineCommand({
  flags: {
    Filters: { ...TOKEN_FILTERS, limit: integer("stop after this many tokens", 1000, 1, 100_000) },
    ...COMMON_FLAGS,
  },
  help: helpOf("list", ""),
  async run(values) {
    const { label, domain, state, refused, createdBy, olderThan, newerThan, limit } = values;
    const ages = { olderThanMs: olderThan, newerThanMs: newerThan };
    const found = await adminClient(values).list({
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
  help: helpOf("show"),
  argumentsMax: 1,
  async run(values, [name = ""]) {
    const details = await adminClient(values).show(name);
    print(values, details, detailsText(details));
    return 0;
  },
});

const extend = defineCommand({
  flags: { Lifetime: { by: EXTENSION }, ...COMMON_FLAGS },
  help: helpOf("extend"),
  argumentsMax: 1,
  async run(values, [name = ""]) {
    const details = await adminClient(values).extend(name, values.by);
    print(values, details, `Token ${nameOf(details)} now expires at ${details.expires_at}`);
    return 0;
  },
});

const remove = defineCommand({
  flags: COMMON_FLAGS,
  help: helpOf("delete"),
  argumentsMax: 1,
  async run(values, [name = ""]) {
    const details = await adminClient(values).delete(name);
    print(values, details, `Token ${nameOf(details)} deleted`);
    return 0;
  },
});

export const token = commandGroup("token", HELP, { list, show, extend, resize, delete: remove });

function adminClient(values: ServiceValues): DiscoveryClient {
  if (values.accessKeyFile === "")
    throw new UsageError("missing --access-key-file; it needs a key from the service's --admin-key file");
  return serviceClient(values);
}

function helpOf(name: keyof typeof SUMMARIES, args = " HASH|TOKEN|URL"): string {
  return `quorate token ${name}: ${SUMMARIES[name]}\n\nUsage: quorate token ${name}${args} --access-key-file FILE [FLAGS]\n`;
}

function nameOf({ hash, label }: TokenSummary): string {
  return label === undefined ? hash : `${hash} (${label})`;
}

function print({ json }: { readonly json: boolean }, value: unknown, text: string): void {
  process.stdout.write(`${json ? JSON.stringify(value, undefined, 2) : text}\n`);
}
