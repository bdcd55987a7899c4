/** The `completion` group of both APIs. The scripts complete the commands of the API that `ETCDCTL_API` selects. */
import { type CommandGroup, from } from "./command.ts";

const scripts = async () => import("./completion.ts");

export const COMPLETION: CommandGroup<unknown> = {
  summary: "what makes a shell complete these commands",
  commands: {
    bash: from(scripts, "completionBash", "print it for bash"),
    zsh: from(scripts, "completionZsh", "print it for zsh"),
    fish: from(scripts, "completionFish", "print it for fish"),
    powershell: from(scripts, "completionPowershell", "print it for PowerShell"),
  },
};
