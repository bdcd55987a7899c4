/** `quorate token networks` shows who uses a service's storage, and `quorate token purge` deletes tokens in bulk. */
import { defineCommand, printNote } from "#cli/support/command.ts";
import { NETWORK_FILTERS, PURGE_FILTERS } from "#discovery/rules/admin/admin-parameters.ts";
import { PERMANENT_DELETION_RISK, UNLABELLED_PURGE_RISK } from "#discovery/rules/lifetime.ts";
import {
  NETWORKS_MAX,
  type StorageUse,
  selectNetworks,
  sumPurgeCounts,
} from "#discovery-api/messages/admin-api.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, integer, withoutVariable } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { COMMON_FLAGS, createAdminClient, print } from "./admin-client.ts";
import { formatEscapedTable } from "./text.ts";

export const networks = defineCommand({
  flags: {
    Filters: { limit: withoutVariable(integer("stop after this many networks", 100, 1, NETWORKS_MAX)) },
    ...COMMON_FLAGS,
  },
  help: `quorate token networks: show which networks use the storage

Usage: quorate token networks [FLAGS]

A network is an IPv4 /24 or an IPv6 /48. Tokens that were created with a key are listed under that key.
REJECTIONS counts what this front end has rejected since it started, because of --storage-limit,
--rate-limit or --client-limit.
`,
  examples: ["quorate token networks --access-key-file admin.key"],
  argumentWords: [],
  async run(values, _, { given }) {
    const use = await createAdminClient(values, given).showStorage(values.limit);
    const rows = use.networks.map((it) => [it.network, formatBinarySize(it.bytes), String(it.rejections)]);
    const free = `${formatBinarySize(use.free_bytes)} of ${formatBinarySize(use.limit_bytes)} are free`;
    print(values, use, `${formatEscapedTable([["NETWORK", "STORAGE", "REJECTIONS"], ...rows])}\n\n${free}`);
    warnIfCounting(use);
    return 0;
  },
});

export const purge = defineCommand({
  flags: {
    Filters: { ...PURGE_FILTERS, ...NETWORK_FILTERS },
    Deletion: { yes: withoutVariable(boolean("delete the tokens, instead of only counting them")) },
    ...COMMON_FLAGS,
  },
  help: `quorate token purge: delete tokens and tombstones by network, label, age or silence

Usage: quorate token purge [FLAGS]

Shows the tokens that match all of your filters, and deletes them if you add --yes. Tombstones,
which are the records of deleted and expired tokens, are included.

The command keeps protected tokens unless you add --include-protected. A token is protected if it is
new, is in the middle of a bootstrap, belongs to a cluster that reports or is seen running, is
permanent, or was created with a key. A cluster that the service cannot see may still need its
token, so do not select tokens by age alone.

--silent-for selects the open and DNS tokens whose cluster was seen running, and of which no member
answers any more. It never selects a cluster that the service cannot look at, unless a sync has
found it silent.

A purge cannot be undone, because it keeps no copy for \`quorate token restore\`. It leaves no
tombstone either, so a running cluster creates its signed token again with its next report.
`,
  examples: [
    "quorate token purge --label ci --older-than 1d --access-key-file admin.key",
    "quorate token purge --silent-for 7d --access-key-file admin.key",
    "quorate token purge --network 203.0.113.0/24 --access-key-file admin.key",
    "quorate token purge --min-rejections 100 --newer-than 2h --include-protected --access-key-file admin.key",
  ],
  argumentWords: [],
  async run(values, _, { given }) {
    const {
      network,
      largerThan,
      minRejections,
      label,
      olderThan,
      newerThan,
      silentFor,
      includeProtected,
      yes,
    } = values;
    if (
      [network, largerThan, minRejections, label, olderThan, newerThan, silentFor].every(
        (filter) => filter === undefined,
      )
    )
      throw new UsageError("no filter is set, so this would delete every token", {
        advice: "add --label, --silent-for, --network, --larger-than or --min-rejections",
      });
    const client = createAdminClient(values, given);
    const needsSums = largerThan !== undefined || minRejections !== undefined;
    const use = needsSums ? await client.showStorage(NETWORKS_MAX) : undefined;
    if (use !== undefined) warnIfCounting(use);
    const counts = await client.purge({
      networks:
        use === undefined ? network : selectNetworks(use, { among: network, largerThan, minRejections }),
      label,
      olderThanMs: olderThan,
      newerThanMs: newerThan,
      silentForMs: silentFor,
      includeProtected,
      confirm: yes,
    });
    const total = sumPurgeCounts(counts);
    const rows = counts.map((it) => [
      it.network,
      ...[it.tokens, it.tombstones, it.protected].map(String),
      formatBinarySize(it.bytes),
    ]);
    const heads = ["NETWORK", "TOKENS", "TOMBSTONES", "PROTECTED", "STORAGE"];
    const amount = `${plural(total.tokens, "token")} and ${plural(total.tombstones, "tombstone")} (${formatBinarySize(total.bytes)})`;
    const quotedFilter = silentFor === undefined ? "" : " --state silent";
    const summary = yes
      ? `Deleted ${amount}`
      : `This would delete ${amount}. A purge cannot be undone, because it keeps no copy.\nCheck the tokens first with \`quorate token list${quotedFilter}\`. To delete them, add --yes`;
    print(
      values,
      counts,
      rows.length === 0 ? "No token matches" : `${formatEscapedTable([heads, ...rows])}\n\n${summary}`,
    );
    if (total.tokens > 0 && !yes && label === undefined && silentFor === undefined)
      printNote(`warning: ${UNLABELLED_PURGE_RISK}`);
    if (total.permanent)
      printNote(
        `warning: this includes ${plural(total.permanent, "permanent token")}: ${PERMANENT_DELETION_RISK}`,
      );
    if (total.protected > 0)
      printNote(
        `this keeps ${plural(total.protected, "protected token")}; to delete those too, add --include-protected`,
      );
    return 0;
  },
});

function warnIfCounting({ counting }: StorageUse): void {
  if (counting === true)
    printNote("the service is still counting its tokens, so the sizes are too low; try again in a minute");
}
