/**
 * `quorate completion`: prints a script that runs `quorate __complete` on each Tab, so the script still works after an
 * upgrade. `support/complete.ts` describes that command's output.
 */
import { UsageError } from "#lib/errors.ts";
import { defineCommand } from "../support/command.ts";

// COMP_WORDS is also split at the = and : in flags and URLs. bash replaces only the last such piece, which is $2.
const BASH = `_quorate() {
  local words word found
  COMPREPLY=()
  read -rd '' -a words <<< "\${COMP_LINE:0:COMP_POINT}."
  local typed=\${words[\${#words[@]}-1]%.}
  found=$("\${1/#\\~/$HOME}" __complete "\${words[@]:1:\${#words[@]}-2}" "$typed" 2>/dev/null) || return 0
  compopt +o default 2>/dev/null
  while IFS=$'\\t' read -r word _; do
    [ -z "$word" ] || COMPREPLY+=("\${word#"\${typed%"$2"}"}")
  done <<< "$found"
}
complete -o default -F _quorate quorate
`;

const ZSH = `#compdef quorate
_quorate() {
  local -a found
  if found=(\${(f)"$(\${~words[1]} __complete "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"}); then
    found=("\${(@)\${(@)found//:/\\\\:}/$'\\t'/:}")
    _describe quorate found
  else
    compset -P '-*='
    _files
  fi
}
if [[ $funcstack[1] == _quorate ]]; then _quorate "$@"; else compdef _quorate quorate; fi
`;

const FISH = `function __quorate_complete
  set -l words (commandline -opc)
  set -l typed (commandline -ct)
  set -g __quorate_found ($words[1] __complete $words[2..] "$typed" 2>/dev/null)
end
complete -c quorate -n __quorate_complete -f -a '$__quorate_found'
`;

const POWERSHELL = `Register-ArgumentCompleter -Native -CommandName quorate -ScriptBlock {
  param($word, $ast, $cursor)
  $words = @($ast.CommandElements | Where-Object { $_.Extent.EndOffset -lt $cursor } | ForEach-Object { "$_" }) + $word
  $line = @($words | Select-Object -Skip 1)
  & $words[0] __complete @line 2>$null | ForEach-Object {
    $parts = $_ -split "\`t", 2
    [Management.Automation.CompletionResult]::new($parts[0], $parts[0], 'ParameterValue', $parts[-1])
  }
}
`;

export const SCRIPTS = { bash: BASH, zsh: ZSH, fish: FISH, powershell: POWERSHELL };

const HELP = `quorate completion: print a completion script for a shell

Usage: quorate completion bash|zsh|fish|powershell

The .deb installs the scripts for bash, zsh and fish. Otherwise, add one of these lines to the shell's start-up file.
`;

export const completion = defineCommand({
  flags: {},
  help: HELP,
  examples: [
    "# ~/.bashrc\nsource <(quorate completion bash)",
    "# ~/.zshrc, after compinit\nsource <(quorate completion zsh)",
    "# ~/.config/fish/config.fish\nquorate completion fish | source",
    "# $PROFILE\nquorate completion powershell | Out-String | Invoke-Expression",
  ],
  argumentsMax: 1,
  argumentWords: Object.keys(SCRIPTS),
  run(_values, [shell = ""]) {
    const script = new Map(Object.entries(SCRIPTS)).get(shell);
    const problem = shell === "" ? "missing shell" : `unknown shell ${JSON.stringify(shell)}`;
    if (script === undefined) throw new UsageError(problem, { advice: "use bash, zsh, fish or powershell" });
    process.stdout.write(script);
    return 0;
  },
});
