/** `quorate backup`: copies the discovery service's registry, even while the service runs. */
import { join } from "node:path";
import { REGISTRY_FILE } from "../discovery/serve-flags.ts";
import { copyRegistry } from "../discovery/stores/registry-copy.ts";
import { UsageError } from "../lib/errors.ts";
import { text } from "../lib/flags/flags.ts";
import { type Command, defineCommand } from "./command.ts";

const FLAGS = {
  Registry: {
    data: text("folder that holds the registry: what `quorate serve` was given", "./quorate-data", "DIR"),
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
  async run({ data }, [file]) {
    if (file === undefined) throw new UsageError("into which file? quorate backup [--data DIR] FILE");
    const { clusters, members } = await copyRegistry(join(data, REGISTRY_FILE), file);
    process.stdout.write(`Registry saved at ${file}: tokens ${clusters}, members ${members}\n`);
    return 0;
  },
});
