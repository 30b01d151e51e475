import {stripVTControlCharacters} from 'node:util'
import {redactUserData, type UserData} from '../guest-config/user-data.js'
import {trimmedLines} from '../text/lines.js'

const MAX_LINES = 10
const MAX_CHARACTERS = 4096

/** How shells report a missing program. */
const MISSING_PROGRAM = /(?<=^|: )([\w./+-]+): (?:command )?not found$/
/** The first two words after `NAME=`, unless they are part of a command substitution. */
const ASSIGNED_WORDS = /(?<=\w)=["']?([\w./+-]*)(?:[^\s$`;&|=]* +["']?([\w./+-]+))?/g
/** How APT, DNF, apk, pacman and zypper report a missing package. URLs do not match, because they can contain credentials. */
const MISSING_PACKAGE = [
  /(?<=^E: )Unable to locate package [\w.+-]+$/,
  /(?<=^E: )Package '[\w.+-]+' has no installation candidate$/,
  /^No match for argument: [\w.+-]+$/,
  /^Error: Unable to find a match: [\w .+-]+$/,
  /^[\w.+-]+ \(no such package\):$/,
  /^error: target not found: [\w.+-]+$/,
  /^No provider of '[\w.+-]+' found\.$/,
]

/** The last non-empty lines of a script's output, without control characters. They are not masked. */
export function lastLines(output: string): string[] {
  const text = stripVTControlCharacters(output).replaceAll('\r', '\n')
  // A secret that was cut in two would not be recognized.
  const end = text.length > MAX_CHARACTERS ? text.slice(-MAX_CHARACTERS).replace(/^\S+/, '') : text
  return trimmedLines(end.replaceAll(/[^\P{Cc}\n]/gu, ' ')).slice(-MAX_LINES)
}

/** The last message of a shell about a missing program among the last lines of a script's output. It is not masked. */
export function missingProgramLine(output: string): string | undefined {
  return lastLines(output).findLast((line) => /\d: \S+: (?:command )?not found$/.test(line))
}

/** Masks the words of the script in a line of its output, except in a message about a missing program or package. */
export function maskScriptLine(line: string, userData: UserData): string {
  const messages = [missingProgram(line, userData), ...MISSING_PACKAGE.map((pattern) => pattern.exec(line))]
  const readableFrom = messages.find((match) => match !== null)?.index ?? line.length
  return redactUserData(line.slice(0, readableFrom), userData) + line.slice(readableFrom)
}

/** Values stay masked: a misplaced `$PASSWORD`, `PASSWORD=two words` or `PASSWORD=a&b` is reported as a missing program too. */
function missingProgram(line: string, userData: UserData): RegExpExecArray | null {
  const match = MISSING_PROGRAM.exec(line)
  if (match === null) return null

  const name = match[1]!
  const script = userData.text.reveal()
  const values = [...script.matchAll(ASSIGNED_WORDS)].flatMap((words) => words.slice(1))
  const afterOperators = (script.match(/\w=\S+/g) ?? []).flatMap((word) => word.split(/[;&|]/).slice(1))
  return values.includes(name) || afterOperators.some((rest) => rest.startsWith(name)) ? null : match
}
