import type {Failure} from '../../domain/failure.js'
import {shellWord} from '../../domain/text/shell-words.js'

/** Makes the commands in a text act on this context instead of the current one. */
export function withContextInHints(text: string, context: string): string {
  const name = shellWord(context)
  // A hint that repeats the typed command line has the flag already, and a second one is refused.
  const flags = [` --context=${name}`, ` --context ${name}`, ` -c ${name}`, ` -c${name}`, ` -c=${name}`]
  const addContext = (line: string) => (flags.some((flag) => line.includes(flag)) ? line : addToCommands(line, name))
  return text
    .split('\n')
    .map((line) => addContext(line))
    .join('\n')
}

function addToCommands(line: string, name: string): string {
  return line
    .replaceAll(/\bhomelab(?= (?:proxmox|doctor|auth (?!login))\b)/g, () => `homelab -c ${name}`)
    .replaceAll(/\bhomelab auth login(?!.* --name )/g, (login) => `${login} --name ${name}`)
}

/** Applies `withContextInHints` to every string of a JSON value. */
export function withContextInFields<T extends object>(value: T, context: string): T {
  const rewrite = (_key: string, field: unknown) =>
    typeof field === 'string' ? withContextInHints(field, context) : field
  return JSON.parse(JSON.stringify(value, rewrite)) as T
}

/** Names the context in the message and the hint of a failure. */
export function failureIn(context: string, failed: Failure): Failure {
  return withContextInFields({...failed, message: `${context}: ${failed.message}`}, context)
}
