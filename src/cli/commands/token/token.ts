/** `quorate token`: the operator's commands for the tokens of a discovery service. */

import { defineCommand, printNote } from "#cli/support/command.ts";
import { defineCommandGroup } from "#cli/support/command-group.ts";
import { findReadableService } from "#cli/support/installed-service.ts";
import type { Manual } from "#cli/support/manual.ts";
import { JOIN_URL_FLAGS } from "#cli/support/open-signed-token.ts";
import { createServiceClient, type ServiceValues } from "#cli/support/service-flags.ts";
import { EXTENSION, TOKEN_FILTERS } from "#discovery/rules/admin/admin-parameters.ts";
import { PERMANENT_DELETION_RISK } from "#discovery/rules/lifetime.ts";
import type { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { buildTokenUrl, extractToken } from "#discovery-api/client/http/token-url.ts";
import { findJoinUrl, type JoinUrlFlags } from "#discovery-api/client/signed/find-join-url.ts";
import { isJoinUrl, isSigned, requireJoinUrl, toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import type { TokenSummary } from "#discovery-api/messages/admin-api.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, integer, withoutVariable } from "#lib/flags/flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { COMMON_FLAGS, createAdminClient, print } from "./admin-client.ts";
import { removeMember, restore, setMember, setMembers, zone } from "./members.ts";
import { issueKey, set } from "./settings.ts";
import { networks, purge } from "./storage.ts";
import { sync } from "./sync.ts";
import { formatTokenDetails, formatTokenList } from "./text.ts";

const HELP = `quorate token: list, show, edit, extend and delete discovery tokens

Usage: quorate token COMMAND [FLAGS]

These commands need an admin key, except that a join URL is enough for \`delete\`, a token's URL is
enough for \`zone\`, and a token's owner can edit, sync and delete it. On the server, run them
with sudo, and they find the installed service and its admin key. From another machine, set --server,
and set --access-key-file to a file with one of the service's admin keys.

To create a token, use \`quorate new\`. To change the size of a cluster, use \`quorate resize\`.
`;

const list = defineCommand({
  flags: {
    Filters: { ...TOKEN_FILTERS, limit: integer("stop after this many tokens", 1000, 1, 100_000) },
    ...COMMON_FLAGS,
  },
  ...buildManual("list", "list tokens, their clusters and their problems", "--state degraded"),
  async run(values, _, { given }) {
    const { label, domain, state, refused, createdBy, olderThan, newerThan, limit } = values;
    const ages = { olderThanMs: olderThan, newerThanMs: newerThan };
    const found = await createAdminClient(values, given).list({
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
    print(values, tokens, formatTokenList(tokens, Date.now()));
    if (found.length > limit)
      printNote(`stopped at --limit ${limit}, and more tokens match; raise it or add a filter`);
    return 0;
  },
});

const show = defineCommand({
  flags: { Token: JOIN_URL_FLAGS, ...COMMON_FLAGS },
  ...buildManual("show", "show a token's members and rejected registrations", '"$URL"'),
  argumentsMax: 1,
  async run(values, [name], { given }) {
    const details = await createAdminClient(values, given).show(name ?? findToken(values));
    print(values, details, formatTokenDetails(details));
    return 0;
  },
});

const extend = defineCommand({
  flags: { Token: JOIN_URL_FLAGS, Lifetime: { by: EXTENSION }, ...COMMON_FLAGS },
  ...buildManual("extend", "postpone a token's expiry", '"$URL" --by 30d'),
  argumentsMax: 1,
  async run(values, [name], { given }) {
    const details = await createAdminClient(values, given).extend(name ?? findToken(values), values.by);
    const end = details.expires_at === undefined ? "never expires" : `now expires at ${details.expires_at}`;
    print(values, details, toPrintable(`Token ${formatTokenName(details)} ${end}`));
    return 0;
  },
});

const remove = defineCommand({
  flags: {
    Token: {
      ...JOIN_URL_FLAGS,
      yes: withoutVariable(
        boolean("delete a permanent token, or the token of the join URL that was found without an argument"),
      ),
    },
    ...COMMON_FLAGS,
  },
  help: `quorate token delete: delete a token and its DNS names

Usage: quorate token delete JOIN_URL [FLAGS]
       quorate token delete HASH|TOKEN|URL [FLAGS]
       quorate token delete --yes [FLAGS]

Without an argument, the command looks for a join URL in the usual places, such as QUORATE_JOIN_URL.
Because that may belong to a different cluster than you think, it only prints which token it would
delete, unless you add --yes.

With a token or its URL, --access-key-file may hold the token's owner key instead of an admin key.

A permanent token, which has a member list or a domain, also needs --yes, because a cluster that
booted with --discovery-srv stops working without its DNS names.
`,
  examples: [
    'quorate token delete "$QUORATE_JOIN_URL"',
    'quorate token delete "$URL" --access-key-file admin.key',
  ],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [argument], { given }) {
    // The token's name would be read from the segment before, so `$URL/$ID` without an ID would delete the token.
    if (/\/\.*$/.test(argument ?? ""))
      throw new UsageError("nothing was deleted, because the argument ends with a slash or a dot segment", {
        advice: "check for an unset variable, or else remove the extra slash",
      });
    const name = argument ?? findToken(values);
    const page = toPageUrl(name);
    if (argument === undefined && !values.yes)
      throw new UsageError(`this would delete the token ${page} and its DNS names`, {
        advice: "if that is the right token, add --yes",
      });
    const hasKey = values.accessKeyFile !== "";
    const isSignedUrl = isSigned(page) && page.includes("://");
    const needsSecret =
      isSignedUrl && !hasKey && (isJoinUrl(name) || findReadableService(given) === undefined);
    // If the user gave only the page's URL, the error should ask for the join URL, and not for an admin key.
    if (needsSecret) requireJoinUrl(name);
    const client = needsSecret ? createServiceClient(values) : createAdminClient(values, given);
    if (!values.yes)
      rejectPermanent(await (needsSecret ? client.status(page) : readStatus(client, page, values)));
    const details = await client.delete(needsSecret ? name : page);
    print(
      values,
      details ?? { token: extractToken(page) },
      toPrintable(`Token ${details === undefined ? "" : `${formatTokenName(details)} `}deleted`),
    );
    return 0;
  },
});

/** The admin API shows nothing to an owner key, but anybody who knows the token can read its status. */
async function readStatus(
  client: DiscoveryClient,
  name: string,
  values: ServiceValues,
): Promise<TokenStatus> {
  try {
    return await client.show(name);
  } catch (error) {
    if (values.accessKeyFile === "") throw error;
    return client.status(buildTokenUrl(values.server, extractToken(name)).href).catch(() => {
      throw error;
    });
  }
}

function rejectPermanent({ permanent, domain }: TokenStatus): void {
  if (!permanent) return;
  const token = domain === undefined ? "this token" : `the token of ${domain}`;
  throw new UsageError(`${token} is permanent, and was not deleted: ${PERMANENT_DELETION_RISK}`, {
    advice: "if its cluster is gone or does not use those names, add --yes",
  });
}

export const token = defineCommandGroup("token", HELP, {
  list,
  show,
  extend,
  set,
  sync,
  "issue-key": issueKey,
  "set-member": setMember,
  "set-members": setMembers,
  "remove-member": removeMember,
  zone,
  restore,
  delete: remove,
  networks,
  purge,
});

/**
 * Finds the join URL for a command without an argument. An empty argument does not get this default, because it usually
 * comes from an unset variable.
 */
function findToken(flags: JoinUrlFlags): string {
  const joinUrl = findJoinUrl(flags);
  if (joinUrl !== undefined) return joinUrl;
  throw new UsageError("missing token", {
    advice: "give its hash, its discovery URL or the token itself, or set QUORATE_JOIN_URL",
  });
}

function buildManual(name: string, summary: string, example: string): Omit<Manual, "flags"> {
  const usage = `quorate token ${quoteForShell(name)}${name === "list" ? "" : " [HASH|TOKEN|URL]"} [FLAGS]`;
  return {
    help: `quorate token ${name}: ${summary}\n\nUsage: ${usage}\n`,
    examples: [`quorate token ${quoteForShell(name)} ${example} --access-key-file admin.key`],
    argumentWords: [],
  };
}

function formatTokenName({ hash, label }: TokenSummary): string {
  return label === undefined ? hash : `${hash} (${label})`;
}
