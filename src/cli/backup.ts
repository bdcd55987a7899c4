/** `quorate backup`: copies the discovery service's registry, even while the service runs. */
import { plural } from "../lib/plural.ts";
import { join } from "node:path";
import { REGISTRY_FILE } from "../discovery/serve-flags.ts";
import { copyRegistry } from "../discovery/stores/registry-copy.ts";
import { UsageError } from "../lib/errors.ts";
import { formerly, text } from "../lib/flags/flags.ts";
import { type Command, defineCommand } from "./command.ts";

const FLAGS = {
  Registry: {
    "data-dir": formerly("data", text("data directory of `quorate serve`", "./quorate-data", "DIR")),
  },
};

const HELP = `quorate backup: copy the discovery service's registry into a file, also while the service runs

Usage: quorate backup [--data DIR] FILE

FILE is a registry itself. To restore it, stop the service, copy it over registry.db in the folder, remove
registry.db-wal, and start the service. A node is backed up by \`quorate ctl snapshot save\`.
`;

export const backup: Command = defineCommand({
  flags: FLAGS,
  help: HELP,
  argumentsMax: 1,
  async run({ dataDir }, [file]) {
    if (file === undefined) throw new UsageError("missing FILE; usage: quorate backup [--data-dir DIR] FILE");
    const { clusters, members } = await copyRegistry(join(dataDir, REGISTRY_FILE), file);
    process.stdout.write(`Registry saved at ${file}: ${plural(clusters, "token")}, ${plural(members, "member")}\n`);
    return 0;
  },
});
