import {shellWord} from '../../../domain/text/shell-words.js'
import {ADD_STORAGE} from './target.js'

/**
 * Matches a `homelab autopilot` command that a message suggests, as in "To retry: homelab autopilot resume". The match
 * ends with the sentence or line. Commands that need no config file are not matched.
 */
const SUGGESTED = /(?<=[:;] )homelab autopilot (?!(?:init|recover|schema)\b).+?(?=[.;,](?: |$)|$)/gm
/**
 * Matches the commands that start a daemon. Never suggest them with `--local`, or the user could end up with two
 * daemons.
 */
const STARTS_DAEMON = /^homelab autopilot (?:deploy|install|serve)\b/

/**
 * Adds `--local` to the commands that a message suggests. They then run on this machine, instead of being forwarded to
 * the host on which the autopilot is deployed.
 */
export function withLocalFlag(text: string): string {
  return text.replaceAll(SUGGESTED, (command) =>
    command.includes(' --local') || STARTS_DAEMON.test(command) ? command : `${command} --local`,
  )
}

/** Adds `--file` to the commands that a text suggests, so that they use the same config file when they are pasted. */
export function withConfigFile(text: string, file: string | undefined): string {
  if (file === undefined) return text
  const withFlag = (command: string) =>
    command.includes(' --file ') ? command : `${command} --file ${shellWord(file)}`
  // Unlike other hints that suggest `init`, the one for a missing storage is about the existing config file.
  return text.replaceAll(SUGGESTED, withFlag).replaceAll(new RegExp(`${ADD_STORAGE}(?! --file )`, 'g'), withFlag)
}
