import {shellWord} from '../../domain/text/shell-words.js'

/**
 * Matches a `homelab autopilot` command that a message suggests, as in "To retry: homelab autopilot resume". The match
 * ends with the sentence or line.
 */
const SUGGESTED =
  /(?<=: )homelab autopilot (?:ack|add|edit|backup|check|estimate|notify|restore-test|resume|rollback|runs|status|validate)\b.*?(?=[.;,](?: |$)|$)/gm

/**
 * Adds `--local` to the commands that a message suggests. They then run on this machine, instead of being forwarded to
 * the host on which the autopilot is deployed.
 */
export function withLocalFlag(text: string): string {
  return text.replaceAll(SUGGESTED, (command) => (command.includes(' --local') ? command : `${command} --local`))
}

/** Adds `--file` to the commands that a text suggests, so that they use the same config file when they are pasted. */
export function withConfigFile(text: string, file: string | undefined): string {
  if (file === undefined) return text
  return text.replaceAll(SUGGESTED, (command) =>
    command.includes(' --file ') ? command : `${command} --file ${shellWord(file)}`,
  )
}
