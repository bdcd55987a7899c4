/** `quorate registry`: the commands for the discovery service's own data. */

import { defineCommandGroup } from "#cli/support/command-group.ts";
import { registryBackup } from "./backup.ts";
import { copy } from "./copy.ts";
import { reopen } from "./reopen.ts";

const HELP = `quorate registry: back up, restore or move the discovery service's registry

Usage: quorate registry COMMAND [FLAGS]
`;

export const registry = defineCommandGroup("registry", HELP, { backup: registryBackup, copy, reopen });
