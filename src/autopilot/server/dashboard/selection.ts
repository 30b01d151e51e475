/**
 * Encodes the paths that a user selects for a restore as the form fields `path0`, `path1` and so on. Line breaks are
 * escaped, because browsers rewrite them when they submit a form.
 */

import {isDataLoss, isDeletion} from '../../backup/catalog/findings.js'
import {pathOfSubject} from '../../backup/changes/wording.js'
import type {StoredFinding} from '../../core/state/catalog-records.js'

export const isPathField = (name: string): boolean => /^path\d*$/.test(name)

/** Returns the name and the value of the form field for a path. */
export function pathField(path: string, index = 0): {readonly name: string; readonly value: string} {
  return {name: `path${index}`, value: path.replaceAll(/[%\n\r]/g, encodeURIComponent)}
}

export function selectionFields(paths: readonly string[]): Record<string, string> {
  const fields = paths.map((path, index) => pathField(path, index))
  return Object.fromEntries(fields.map(({name, value}) => [name, value]))
}

/** Returns the fields of the restore form that bring back the data of a finding. An empty `to` means a new folder. */
export function restoreFields({code, loss, subject}: StoredFinding): Record<string, string> {
  if (code === 'backup-bypassed') return {to: ''}
  if (!isDataLoss({kind: code})) return {}
  return isDeletion(loss) ? selectionFields([pathOfSubject(subject)]) : {to: ''}
}

/**
 * Returns the selected paths, unvalidated, or undefined if the form has no path fields. Browsers omit unchecked boxes,
 * so a form with checkboxes also has an empty field `path`.
 */
export function selectedPaths(form: Readonly<Record<string, string>>): string[] | undefined {
  const values = Object.entries(form)
    .filter(([name]) => isPathField(name))
    .map(([, value]) => value)
  if (values.length === 0) return undefined
  return values.filter((value) => value !== '').map((value) => value.replaceAll(/%(?:25|0A|0D)/g, decodeURIComponent))
}
