import type {GateRule} from '../../../src/autopilot/setup/deploy/gate/program.js'

export const PUBLIC_KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`

/** Returns the configuration file of a guest, or undefined if the guest does not exist. */
type ConfigOf = (vmid: number) => string | undefined

/** Decides whether a forced command runs a command. */
export type Gate = (program: string, words: readonly string[], configOf: ConfigOf) => boolean

/** Applies the policy of a forced command without Perl, which only system tests may use. */
export const policyGate: Gate = (program, words, configOf) => {
  const {rules} = JSON.parse(program.split('\n__DATA__\n')[1]!) as {rules: GateRule[]}
  return rules.some((rule) => allows(rule, words, configOf))
}

function allows(rule: GateRule, words: readonly string[], configOf: ConfigOf): boolean {
  const {guest, overrides, required = [], rest = [], words: expected} = rule
  const matches = (word: string | undefined, pattern: string) =>
    word !== undefined && new RegExp(`^(?:${pattern})$`).test(word)
  const startsRight = expected.every((word, index) =>
    typeof word === 'string' ? words[index] === word : matches(words[index], word.pattern),
  )
  if (!startsRight) return false

  for (let index = expected.length; rest !== 'any' && index < words.length; index += 2) {
    if (!rest.some(([option, value]) => matches(words[index], option) && matches(words[index + 1], value))) return false
  }

  // The current config of the backed-up guest stands in for the one in its backup.
  const saved = overrides && configOf(Number(/\d+/.exec(words[overrides.word]!)))
  const savedKeys = saved?.match(new RegExp(`^(?:${overrides!.keys})`, 'gm')) ?? []
  if (![...required, ...savedKeys.map((key) => `--${key}`)].every((option) => words.includes(option))) return false

  const config = guest && configOf(Number(/\d+/.exec(words[guest.word]!)))
  return config === undefined || guest!.lines.every((line) => config.split('\n').some((text) => matches(text, line)))
}

/** Reverses `shellLine`. */
export function splitLine(line: string): string[] {
  const words = line.match(/(?:'[^']*'|\\['\\]|[^\s'\\])+/g) ?? []
  return words.map((word) => word.replaceAll(/'([^']*)'|\\(['\\])/g, '$1$2'))
}
