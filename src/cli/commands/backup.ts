/** `quorate backup`: copies the discovery service's registry, even while the service runs. */

import { join } from "node:path";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { readStoreOptions, STORE_FLAGS } from "#discovery/config/store-flags.ts";
import { copyBetween } from "#discovery/registry/copy/copy-between.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { UsageError } from "#lib/errors.ts";
import { formerly, text } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { defineCommand } from "../support/command.ts";

const FLAGS = {
  Registry: {
    "data-dir": formerly("data", text("data directory of `quorate serve`", "./quorate-data", "DIR")),
  },
  Store: STORE_FLAGS,
};

const HELP = `quorate backup: back up the discovery service's registry

Usage: quorate backup [--data-dir DIR] FILE

The service can keep running. To back up a cluster instead, use \`quorate ctl snapshot save\`.

For a registry in etcd, use the service's --store flags. FILE has the same format for both stores.

To restore, stop the service and run \`quorate registry copy --from FILE --to DIR|URL\`.
`;

export const backup = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Back up the service that the .deb installed\nquorate backup --data-dir /var/lib/quorate/discovery registry.db",
    "# Back up a registry that is kept in etcd\nquorate backup --store etcd --store-endpoints http://10.0.1.11:2379 registry.db",
  ],
  argumentsMax: 1,
  async run({ dataDir, ...store }, [file], { given }) {
    if (file === undefined) throw new UsageError("missing FILE; usage: quorate backup [--data-dir DIR] FILE");
    const etcd = readStoreOptions(store, given);
    const { clusters, members } =
      etcd === undefined
        ? await backUpSqlite(join(dataDir, REGISTRY_FILE), file)
        : await copyBetween(etcd, { file, purpose: "backup" }, { isLive: true });
    process.stdout.write(
      `Registry saved at ${file}: ${plural(clusters, "token")}, ${plural(members, "member")}\n`,
    );
    return 0;
  },
});
