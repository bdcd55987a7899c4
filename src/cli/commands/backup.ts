/** `quorate backup`: copies the discovery service's registry, even while the service runs. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { readStoreOptions, STORE_FLAGS } from "#discovery/config/store-flags.ts";
import { copyBetween } from "#discovery/registry/copy/copy-between.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { UsageError } from "#lib/errors.ts";
import { formerly, text } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { defineCommand } from "../support/command.ts";
import { InstalledService } from "../support/installed-service.ts";

const FLAGS = {
  Registry: {
    "data-dir": formerly("data", text("data directory of `quorate serve`", "./quorate-data", "DIR")),
  },
  Store: STORE_FLAGS,
};

const HELP = `quorate backup: back up the discovery service's registry

Usage: quorate backup [--data-dir DIR] FILE

The service can keep running. To back up a cluster instead, use \`quorate ctl snapshot save\`.

Without flags, it backs up the service that the package runs on this machine, if there is one.
Otherwise, for a registry in etcd, use the service's --store flags. FILE has the same format for both stores.

To restore, stop the service and run \`quorate registry copy --from FILE --to DIR|URL\`.
`;

export const backup = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Back up the service that the .deb installed, as root\nquorate backup registry.db",
    "# Back up a registry that is kept in etcd\nquorate backup --store etcd --store-endpoints http://10.0.1.11:2379 registry.db",
  ],
  argumentsMax: 1,
  async run({ dataDir, ...store }, [file], { given }) {
    if (file === undefined) throw new UsageError("missing FILE; usage: quorate backup [--data-dir DIR] FILE");
    const installed = given.size === 0 ? InstalledService.find() : undefined;
    if (installed !== undefined && existsSync(join(dataDir, REGISTRY_FILE)))
      throw new UsageError(
        `both ${dataDir} and the installed service have a registry; set --data-dir, or run the command in another directory`,
      );
    const etcd = installed?.options().etcd ?? readStoreOptions(store, given);
    const { clusters, members } =
      etcd === undefined
        ? await backUpSqlite(join(installed?.dataDir() ?? dataDir, REGISTRY_FILE), file)
        : await copyBetween(etcd, { file, purpose: "backup" }, { isLive: true });
    process.stdout.write(
      `Registry saved at ${file}: ${plural(clusters, "token")}, ${plural(members, "member")}\n`,
    );
    return 0;
  },
});
