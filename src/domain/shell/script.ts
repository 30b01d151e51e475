/** Turns script files into the text that a shell runs. docs/development/add-a-script.md says how to add one. */

import {shellWord} from '../text/shell-words.js'

const COMMENT_LINE = /^[ \t]*#.*\n/gm
const VARIABLES_LINE = /^# Variables: (.+)$/gm

/**
 * Joins the parts of a shell script, and defines quoted variables in front of them. The variables are not exported.
 * They must not be secrets, because a script usually becomes an argument of `sh -c`.
 * @param parts the shared functions, and then the script
 * @throws if a part lists a variable under `# Variables:` that is not given. A shell would take it as empty.
 */
export function shellScript(
  parts: readonly string[],
  variables: Readonly<Record<string, number | string>> = {},
): string {
  const needed = [...parts.join('\n').matchAll(VARIABLES_LINE)].flatMap(([, names]) => names!.split(', '))
  const missing = needed.find((name) => variables[name] === undefined)
  if (missing !== undefined) throw new Error(`a script needs the variable ${missing}`)

  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`)
  return [...assignments, ...parts.map((part) => withoutComments(part))].join('\n')
}

/**
 * Removes the lines that start with `#` from a script in shell, awk, sed or Python. Scripts travel on command lines,
 * which Windows limits to 32,767 characters.
 */
export function withoutComments(script: string): string {
  return script.replaceAll(COMMENT_LINE, '').trim()
}
