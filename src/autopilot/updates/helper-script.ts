import {stripVTControlCharacters} from 'node:util'
import {ok, type Result} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import {fail, type Failure} from '../../domain/failure.js'
import {SCRIPT_ENVIRONMENT} from '../../domain/shell/container-environment.js'
import {exitText} from '../../domain/shell/signals.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Applied} from '../core/settings/update.js'

/**
 * The update command that the Proxmox community scripts install. It downloads the application's update script and runs
 * it.
 */
export const HELPER_COMMAND = '/usr/bin/update'

/**
 * Shell script that runs the update command of the Proxmox community scripts unattended. `PHS_SILENT` skips the menus.
 * The command records versions in `HOME`, which `systemd-run` does not set.
 */
export const HELPER_SCRIPT = `export PHS_SILENT=1 HOME=/root ${SCRIPT_ENVIRONMENT.join(' ')}
${HELPER_COMMAND}`

/** The exit codes with which the community scripts refuse an unattended update, taken from their `update-apps.sh`. */
const REFUSALS = dictionary({
  75: 'this update needs interactive input. Run the "update" command in the console of the container',
  113: 'the container has fewer cores or less memory than the update script requires',
  114: 'the container has too little free space',
})
const MAX_LINE_LENGTH = 500
// These patterns use Unicode escapes for check marks, crosses and the arrow. The bundled program must be ASCII, and the
// build does not escape regular expressions.
const SUCCESS_MARK = /^[\u2713\u2714]/
const ERROR_MARK = /^[\u2716\u2717]/
const NEW_VERSION = /Update available: (.+) (\S+) (?:\u2192|->) (\S+)$/

/**
 * Parses the result of an update by the Proxmox community scripts. They can exit with 0 after an error, such as a
 * failed download, so their output is checked too. Fails with `task-failed`.
 */
export function readHelperResult(code: string, log: string): Result<Applied, Failure> {
  const lines = trimmedLines(stripVTControlCharacters(log.replaceAll('\r', '\n'))).map((line) =>
    line.slice(0, MAX_LINE_LENGTH),
  )
  const outputSuffix = lines.length === 0 ? '' : `: ${lines.slice(-3).join('; ')}`
  const refusal = REFUSALS[code]
  if (refusal !== undefined) return fail('task-failed', `${HELPER_COMMAND} exited with code ${code}: ${refusal}`)
  if (code !== '0') return fail('task-failed', `${HELPER_COMMAND} ${exitText(code)}${outputSuffix}`)
  if (lines.every((line) => /^(?:curl|wget):/.test(line))) {
    return fail('task-failed', `${HELPER_COMMAND} could not download its script${outputSuffix}`)
  }

  const lastStatus = lines.findLast((line) => SUCCESS_MARK.test(line) || ERROR_MARK.test(line))
  if (lastStatus !== undefined && ERROR_MARK.test(lastStatus)) {
    return fail('task-failed', `${HELPER_COMMAND} reported an error${outputSuffix}`)
  }

  const updates = []
  for (const line of lines) {
    const [, name, installed = '', available = ''] = NEW_VERSION.exec(line) ?? []
    if (name !== undefined) updates.push({name, installed, available})
  }

  if (updates.length > 0) return ok({warnings: [], updates})

  const isUnchanged =
    lines.some((line) => /No update (?:available|required)/.test(line)) &&
    !lines.some((line) => /\b(?:Updated|Upgraded)\b/.test(line))
  return ok(isUnchanged ? {warnings: [], updates: [], isUnchanged} : {warnings: []})
}
