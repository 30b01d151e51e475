import fs from 'node:fs'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {insertSetting, removeAt, replaceAt, servicePath, valueAt, valuesOf, type Path} from './insert.js'
import {existingText, loadAutopilot, serviceFiles, type AutopilotOptions} from './load.js'
import {changeConfig, checkEditable, overwriteConfig} from './save.js'

/** Changes the text of a config file. It is also called for each file in `services.d`. */
export type TextEdit = (text: string) => Result<string, Failure>

/** A validated edit that has not been saved yet. */
export interface ConfigEdit {
  /** The files that change. */
  readonly files: readonly string[]
  /** The new text of all files. */
  readonly texts: readonly string[]
  /** Fails with `conflict` if a file has changed since the edit was prepared, or like `changeConfig`. */
  save(): ResultAsync<void, Failure>
}

/** The config keys whose values are names of services. */
const REFERENCE_KEYS = /(?:^|\.)(?:depends_on|services|steps\.restore|deploy\.(?!mount|ssh_from)\w+)$/

/**
 * Applies an edit to a config file and its `services.d` folder in memory. Fails with `refused` if the result is invalid,
 * or with the failure of `edit` or `checkEditable`.
 */
export function prepareEdit(
  edit: TextEdit,
  environment: AppEnvironment,
  options: AutopilotOptions & {readonly file: string},
): ResultAsync<ConfigEdit, Failure> {
  const main = options.file
  return safeTry(async function* () {
    const edits: {file: string; before: string; after: string}[] = []
    for (const file of [main, ...serviceFiles(main)]) {
      const before = file === main ? yield* checkEditable(main, environment) : (existingText(file) ?? '')
      edits.push({file, before, after: yield* edit(before)})
    }

    const changed = edits.filter(({after, before}) => after !== before)
    // A file in services.d must define a service, so it goes with its last one.
    const emptied = changed
      .filter(({after, file}) => file !== main && valuesOf(after).length === 0)
      .map(({file}) => file)
    const serviceTexts = new Map(edits.map(({after, file}) => [file, emptied.includes(file) ? undefined : after]))
    yield* loadAutopilot(environment, {...options, text: edits[0]!.after, serviceTexts}).mapErr((invalid): Failure => ({
      kind: 'refused',
      message: `nothing was changed, because the result would be invalid: ${invalid.message}`,
      hint: prose`Change those settings first: ${homelab`autopilot edit`}`,
    }))
    const save = () =>
      changeConfig(main, environment, () => {
        if (edits.some(({before, file}) => existingText(file) !== before)) {
          return fail('conflict', `${main} was changed in the meantime, so nothing was saved`, {
            hint: 'Run the command again',
          })
        }

        for (const {after, file} of changed) {
          if (emptied.includes(file)) fs.rmSync(file)
          else overwriteConfig(file, after, environment)
        }

        return ok()
      })
    return ok({files: changed.map(({file}) => file), texts: edits.map(({after}) => after), save})
  })
}

/** Removes a service's entry, and its name from the settings that refer to it. Fails like `removeAt`. */
export function removeService(before: string, name: string): Result<string, Failure> {
  return safeTry(function* () {
    const entry = servicePath(valuesOf(before), name)
    let text = entry === undefined ? before : yield* removeAt(before, entry)
    for (const path of referencesTo(name, valuesOf(text)).toReversed()) {
      const listPath = typeof path.at(-1) === 'number' ? path.slice(0, -1) : path
      const isLast = [valueAt(valuesOf(text), listPath)].flat().length === 1
      // An absent list means "all services", so it must stay. Only dependencies are different.
      const mustStay = isLast && listPath.at(-1) !== 'depends_on'
      text = yield* mustStay ? replaceAt(text, listPath, []) : removeAt(text, path)
    }

    return ok(text)
  })
}

/**
 * Renames a service in its entry and in the settings that refer to it. Fails like `replaceAt`.
 * @param storedAs the name under which its backups are stored
 */
export function renameService(before: string, from: string, to: string, storedAs: string): Result<string, Failure> {
  return safeTry(function* () {
    const values = valuesOf(before)
    const entry = servicePath(values, from)
    let text = before
    for (const path of referencesTo(from, values)) text = yield* replaceAt(text, path, to)
    if (entry === undefined) return ok(text)

    text = yield* replaceAt(text, [...entry, 'name'], to)
    if (to === storedAs) return removeAt(text, [...entry, 'stored_as'])
    if (valueAt(values, [...entry, 'stored_as']) !== undefined) return ok(text)
    return insertSetting(text, {service: to, keys: ['stored_as'], value: storedAs})
  })
}

function referencesTo(name: string, value: unknown, path: Path = []): Path[] {
  const keys = path.filter((key) => typeof key === 'string')
  if (value === name) return REFERENCE_KEYS.test(keys.join('.')) ? [path] : []
  // Only a plugin knows what its options mean.
  if (typeof value !== 'object' || value === null || keys.at(-1) === 'options') return []

  const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
  return entries.flatMap(([key, inner]) => referencesTo(name, inner, [...path, key]))
}
