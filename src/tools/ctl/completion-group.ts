/** The `completion` group of both APIs. The scripts complete the commands of the API that `ETCDCTL_API` selects. */
import { type CommandGroup, from } from "./command.ts";

const scripts = async () => import("./commands/completion.ts");

export const COMPLETION: CommandGroup<unknown> = {
  summary: "print a shell completion script",
  commands: {
    bash: from(scripts, "completionBash", "print the completion script for bash"),
    zsh: from(scripts, "completionZsh", "print the completion script for zsh"),
    fish: from(scripts, "completionFish", "print the completion script for fish"),
    powershell: from(scripts, "completionPowershell", "print the completion script for PowerShell"),
  },
};
