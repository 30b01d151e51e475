/** A word as `shellWord` writes it, or in double quotes. Punctuation at its end belongs to the sentence around it. */
const WORD = String.raw`(?:'[^'\n]*'|\\'|"[^"\s][^"\n]*"(?!\w)|\{[\w,-]+\}|[^\s'"(){}&|;.,]|[.,]+(?=[^\s.,")]))+`
/** A command for this machine. Messages do not mark commands, so it runs to the end of its clause. */
const COMMAND = String.raw`(?:homelab(?= (?:auth|autopilot|completion|config|context|doctor|help|proxmox|simulator|top|-c)\b)|ssh(?= -t ))(?: ${WORD})+`
/** Commands that `&&` joins. */
const CHAIN = new RegExp(String.raw`(?<![\w/.'-])${COMMAND}(?: && ${COMMAND})*`, 'g')

/** The Unix programs that hints suggest for this machine, and their replacements. */
const UNIX_PROGRAMS: readonly (readonly [RegExp, string])[] = [
  [/\bwatch -n (\d+) (homelab .*?)(?=, or\b|$)/g, 'while (1) { $2; Start-Sleep $1 }'],
  [/\bpass show \S+(?= \| homelab )/g, 'Get-Content FILE'],
  [
    /\bssh-copy-id ((?:-p \d+ )?\S+@[^\s,]+)/g,
    String.raw`Get-Content ~/.ssh/id_ed25519.pub | ssh $1 'mkdir -p .ssh; tr -d \\r >> .ssh/authorized_keys'`,
  ],
]

/**
 * Rewrites the commands that a text suggests for this machine from POSIX syntax to Windows PowerShell 5.1. Commands for
 * nodes and guests stay unchanged. A second call changes nothing more.
 */
export function forPowerShell(text: string): string {
  const quoted = text.replaceAll(CHAIN, (chain) => powerShellChain(chain))
  return UNIX_PROGRAMS.reduce((adapted, [program, replacement]) => adapted.replaceAll(program, replacement), quoted)
}

/** PowerShell 5.1 has no `&&`, and a plain `;` would run the next command after a failure too. */
function powerShellChain(chain: string): string {
  const commands = chain.match(new RegExp(COMMAND, 'g')) ?? []
  return commands
    .map((command) => command.replaceAll(new RegExp(WORD, 'g'), (word) => powerShellWord(word)))
    .reduceRight((rest, command) => `${command}; if ($?) { ${rest} }`)
}

function powerShellWord(word: string): string {
  // PowerShell also ends a string at a typographic quote, which a name from a server may contain.
  if (word.startsWith("'")) return word.replaceAll(String.raw`'\''`, "''").replaceAll(/([\u2018-\u201B])\1?/g, '$1$1')
  // Without quotes, `--` is removed, `a,b` is an array, braces are a script block and `@a` is a variable.
  return /^--$|^@|[,{]/.test(word) && !/['"]/.test(word) ? `'${word}'` : word
}
