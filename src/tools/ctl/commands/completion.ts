/** `completion …`: prints shell scripts that call `quorate ctl __complete` for each word. */
import { type Command, command } from "../command.ts";
import { write } from "../output.ts";

const BASH = `_quorate_ctl() {
  [ "\${COMP_WORDS[1]}" = ctl ] && [ "$COMP_CWORD" -gt 1 ] || return
  local word
  COMPREPLY=()
  while IFS=$'\\t' read -r word _; do COMPREPLY+=("$word"); done \\
    < <("\${COMP_WORDS[0]}" ctl __complete "\${COMP_WORDS[@]:2:COMP_CWORD-1}" 2>/dev/null)
}
complete -o default -F _quorate_ctl quorate
`;

const ZSH = `#compdef quorate
_quorate_ctl() {
  [[ $words[2] == ctl && $CURRENT -gt 2 ]] || return 1
  local -a found
  found=("\${(@f)$($words[1] ctl __complete "\${(@)words[3,CURRENT]}" 2>/dev/null | sed 's/:/\\\\:/g; s/\\t/:/')}")
  [[ -n $found ]] && _describe 'quorate ctl' found || _files
}
compdef _quorate_ctl quorate
`;

const FISH = `function __quorate_ctl
  set -l words (commandline -opc) (commandline -ct)
  test (count $words) -gt 2; and test $words[2] = ctl; or return
  set -l found ($words[1] ctl __complete $words[3..-1] 2>/dev/null)
  count $found >/dev/null; and printf '%s\\n' $found; or __fish_complete_path $words[-1]
end
complete -c quorate -n '__fish_seen_subcommand_from ctl' -f -a '(__quorate_ctl)'
`;

const POWERSHELL = `Register-ArgumentCompleter -Native -CommandName quorate -ScriptBlock {
  param($word, $ast, $cursor)
  $words = @($ast.CommandElements | Where-Object { $_.Extent.EndOffset -lt $cursor } | ForEach-Object { "$_" }) + $word
  if ($words.Count -lt 3 -or $words[1] -cne 'ctl') { return }
  $line = @($words | Select-Object -Skip 2)
  & $words[0] ctl __complete @line 2>$null | ForEach-Object {
    $found, $what = $_ -split "\`t", 2
    [Management.Automation.CompletionResult]::new($found, $found, 'ParameterValue', $what)
  }
}
`;

const completion = (shell: string, script: string, how: string): Command =>
  command({
    usage: shell,
    more: how,
    // oxlint-disable-next-line require-await -- commands are async
    async run() {
      write(script);
    },
  });

export const completionBash = completion(
  "bash",
  BASH,
  "Add `source <(quorate ctl completion bash)` to ~/.bashrc.",
);
export const completionZsh = completion(
  "zsh",
  ZSH,
  "Add `source <(quorate ctl completion zsh)` to ~/.zshrc, after compinit.",
);
export const completionFish = completion(
  "fish",
  FISH,
  "Add `quorate ctl completion fish | source` to ~/.config/fish/config.fish.",
);
export const completionPowershell = completion(
  "powershell",
  POWERSHELL,
  "Add `quorate ctl completion powershell | Out-String | Invoke-Expression` to $PROFILE.",
);
