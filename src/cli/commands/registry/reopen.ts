/** `quorate registry reopen`: lets the tokens that a restore has paused take founders again. */
import { defineCommand } from "#cli/support/command.ts";
import { reopenTokens } from "#discovery/registry/reopen-tokens.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { extractToken } from "#discovery-api/client/http/token-url.ts";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, withoutVariable } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { findRegistry, REGISTRY_FLAGS } from "./find-registry.ts";

const HELP = `quorate registry reopen: let restored tokens take founders again

Usage: quorate registry reopen TOKEN|URL|--all [FLAGS]

A token that was still waiting for members in a backup takes no new founders after a restore,
because its cluster may have formed since, and they would found a second one. Reopen a token if
its cluster never started, or all of them if the service was stopped when the backup was taken.

Run this on the service's machine while the service is running. It needs no key. Unless it is the
packaged service, give its --data-dir, or its --store flags if it has any.
`;

export const reopen = defineCommand({
  flags: { Tokens: { all: withoutVariable(boolean("reopen every paused token")) }, ...REGISTRY_FLAGS },
  help: HELP,
  examples: ['quorate registry reopen "$URL"', "quorate registry reopen --all --data-dir quorate-data"],
  argumentWords: [],
  argumentsMax: 1,
  async run(values, [name], { given }) {
    if (values.all === (name !== undefined)) throw new UsageError("give either a token or --all");
    const hash = name === undefined ? undefined : hashToken(extractToken(toPageUrl(name)) as Token);
    const count = await reopenTokens(findRegistry(values, given).store, hash);
    if (count === 0 && hash !== undefined)
      throw new RefusedError("token_unknown", "this token is not paused, or the registry does not have it", {
        advice: 'check the token with `curl "$URL?status"`',
      });
    process.stdout.write(`Reopened ${plural(count, "token")}\n`);
    return 0;
  },
});
