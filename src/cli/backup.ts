/** `quorate backup`: copies the discovery service's registry, even while the service runs. */

import { join } from "node:path";
import { REGISTRY_FILE } from "../discovery/serve-flags.ts";
import { copyRegistry } from "../discovery/stores/registry-copy.ts";
import { UsageError } from "../lib/errors.ts";
import { formerly, text } from "../lib/flags/flags.ts";
import { plural } from "../lib/plural.ts";
import { type Command, defineCommand } from "./command.ts";

const FLAGS = {
  Registry: {
    "data-dir": formerly("data", text("data directory of `quorate serve`", "./quorate-data", "DIR")),
  },
};

const HELP = `quorate backup: back up the discovery service's registry

Usage: quorate backup [--data-dir DIR] FILE

The service can keep running. To back up a cluster instead, use \`quorate ctl snapshot save\`.

To restore, stop the service and copy FILE over registry.db in the data directory.
Then delete registry.db-wal and start the service.
`;

export const backup: Command = defineCommand({
  flags: FLAGS,
  help: HELP,
  argumentsMax: 1,
  async run({ dataDir }, [file]) {
    if (file === undefined) throw new UsageError("missing FILE; usage: quorate backup [--data-dir DIR] FILE");
    const { clusters, members } = await copyRegistry(join(dataDir, REGISTRY_FILE), file);
    process.stdout.write(
      `Registry saved at ${file}: ${plural(clusters, "token")}, ${plural(members, "member")}\n`,
    );
    return 0;
  },
});
