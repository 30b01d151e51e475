import type {Interfaces} from '@oclif/core'
import {dictionary} from '../domain/dictionary.js'
import {failure, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import {takesValue} from './flag-values.js'

/** The commands that run a command in a guest. This is a table because it is needed before a command is loaded. */
const REMOTE_COMMANDS = dictionary<'exec' | 'ssh'>({
  'proxmox:guest:ssh': 'ssh',
  'proxmox:lxc:exec': 'exec',
  'proxmox:lxc:ssh': 'ssh',
  'proxmox:vm:exec': 'exec',
  'proxmox:vm:ssh': 'ssh',
})

/** True for the ID of a command whose last arguments are a command for a guest. */
export function hasRemoteArguments(id: string): boolean {
  return REMOTE_COMMANDS[id] !== undefined
}

/**
 * Finds a flag after the first word of a remote command that has no `--` before it, as in `vm ssh web grep -v error`.
 * The parser would take it for our own flag, and the guest would run another command than the one that was typed.
 * @param argv the words after the name of the command
 * @returns a usage failure, and the words before the remote command; undefined if the command line is unambiguous
 */
export function misplacedFlag(
  id: string,
  argv: readonly string[],
  flags: Interfaces.FlagInput,
): {readonly failed: Failure; readonly ownWords: readonly string[]} | undefined {
  const isExec = REMOTE_COMMANDS[id] === 'exec'
  // For exec, all arguments before `--` are guests.
  if (!hasRemoteArguments(id) || (isExec && argv.includes('--'))) return undefined

  const isFlag = (word: string) => /^-./s.test(word)
  const positions = [...argv.keys()].filter((index) => !isFlag(argv[index]!) && !takesValue(argv[index - 1], flags))
  const hasSelector = isExec && argv.slice(0, positions[0]).some((word) => /^(-l|--selector|--all$)/.test(word))
  const start = positions[hasSelector ? 0 : 1]
  if (start === undefined || argv.slice(0, start).includes('--')) return undefined

  const flag = argv.slice(start).find((word) => isFlag(word))
  if (flag === undefined) return undefined

  // The value of a flag or a variable may be a password, so only its name is repeated.
  const name = /^(--[^=]*|-.)/s.exec(flag)?.[0]
  const program = argv[start]!.replace(/=.*/s, '=VALUE')
  const ownWords = argv.slice(0, start)
  const guest = hasSelector ? ownWords : [argv[positions[0]!]!]
  const line = homelab`${id.split(':')} ${guest} -- ${program} ...`
  const failed = failure('usage', `cannot tell whether ${name} is for homelab or for "${program}"`, {
    hint: prose`Put the flags of homelab before --, and the whole command after it: ${line}`,
  })
  return {failed, ownWords}
}

/** Explains a usage failure of `ssh` or `exec` on Windows, where the user may have typed a `--` that never arrived. */
export function withSeparatorHint(
  failed: Failure,
  id: string,
  argv: readonly string[],
  platform: NodeJS.Platform,
): Failure {
  if (platform !== 'win32' || failed.kind !== 'usage' || !hasRemoteArguments(id) || argv.includes('--')) return failed

  const advice = "PowerShell may remove --, so type '--' with the quotes"
  return {...failed, hint: failed.hint === undefined ? advice : prose`${advice}. ${failed.hint}`}
}
