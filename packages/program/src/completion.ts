import type { Described } from "./command.ts";
import { byFlag, type Settings } from "./setting.ts";

/** The first word of a command line that asks for completions of the others. */
export const completeWord = "__complete";

/**
 * What could stand in place of the last word of a command line.
 *
 * @param words - Without the name of the program; the last one is what was typed of it so far.
 * @returns Nothing where only the user knows, as for a file: shells then offer file names.
 */
export function completions(
  program: Described,
  globals: Settings,
  words: readonly string[],
): readonly string[] {
  const begun = words.at(-1) ?? "";
  let node = program;
  let flag: string | undefined;
  for (const word of words.slice(0, -1)) {
    const next = "commands" in node ? node.commands.find(({ name }) => name === word) : undefined;
    if (next !== undefined && flag === undefined) node = next;
    flag = word.startsWith("-") && !word.includes("=") ? word : undefined;
  }
  const flags = byFlag({ ...("flags" in node ? node.flags : {}), ...globals });
  const [, valueOf, value] = /^--([a-z-]+)=(.*)$/.exec(begun) ?? [];
  if (valueOf !== undefined && value !== undefined) {
    const choices = flags.get(valueOf)?.choices ?? [];
    return choices.filter((each) => each.startsWith(value)).map((each) => `--${valueOf}=${each}`);
  }
  const open = [...flags].find(
    ([name, { short }]) => flag === `--${name}` || (short !== undefined && flag === `-${short}`),
  )?.[1];
  if (open?.placeholder !== undefined) {
    return (open.choices ?? []).filter((each) => each.startsWith(begun));
  }
  const names = begun.startsWith("-")
    ? [...new Set([...flags.keys(), "help"])].map((name) => `--${name}`)
    : "commands" in node
      ? node.commands.map(({ name }) => name)
      : [];
  return names.filter((name) => name.startsWith(begun));
}

/**
 * The script for bash, zsh or fish, which asks the program each time; undefined for another shell.
 */
export function completionScript(name: string, shell: string): string | undefined {
  const id = name.replaceAll("-", "_");
  const scripts = new Map([
    [
      "bash",
      `_${id}() {
  # Bash splits words at "=", the program does not.
  local line="\${COMP_LINE:0:COMP_POINT}" words begun
  read -ra words <<< "$line"
  [[ "$line" == *" " ]] && words+=("")
  mapfile -t COMPREPLY < <("\${words[0]}" ${completeWord} "\${words[@]:1}" 2> /dev/null)
  begun="\${words[-1]}"
  [[ "$begun" == *=* ]] && COMPREPLY=("\${COMPREPLY[@]#"\${begun%%=*}="}")
}
complete -o default -F _${id} ${name}
`,
    ],
    [
      "zsh",
      `#compdef ${name}
_${id}() {
  local -a found
  found=("\${(@f)$("\${words[1]}" ${completeWord} "\${(@)words[2,CURRENT]}" 2> /dev/null)}")
  if [[ -n "$found" ]]; then compadd -- "\${found[@]}"; else _files; fi
}
if [[ "$funcstack[1]" == _${id} ]]; then _${id} "$@"; else compdef _${id} ${name}; fi
`,
    ],
    [
      "fish",
      `function __${id}
  set -l words (commandline -opc) (commandline -ct)
  set -l found ($words[1] ${completeWord} $words[2..] 2> /dev/null)
  if set -q found[1]
    printf '%s\\n' $found
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c ${name} -f -a "(__${id})"
`,
    ],
  ]);
  return scripts.get(shell);
}
