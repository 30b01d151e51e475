import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {withEmptyServices} from './edit.js'
import {insertSetting, removeAt, replaceAt, servicePath, valueAt, yamlValues, type Path} from './insert.js'
import {existingText, serviceFiles} from './load.js'
import {
  checkChanges,
  checkEditable,
  saveConfig,
  settingsAfter,
  type ConfigTarget,
  type ConfigFileChange,
} from './save.js'

/** Changes the text of a config file. It is also called for each file in `services.d`. */
export type TextEdit = (text: string) => Result<string, Failure>

/** A validated edit that has not been saved yet. */
export interface ConfigEdit {
  /** The files that change. */
  readonly files: readonly string[]
  /** The new text of all files. */
  readonly texts: readonly string[]
  /** Fails like `saveConfig`. */
  save(): ResultAsync<unknown, Failure>
}

/** The config keys whose values are names of services. */
const REFERENCE_KEYS = /(?:^|\.)(?:depends_on|services|steps\.restore|deploy\.(?!mount|ssh_from)\w+)$/

/**
 * Applies an edit to a config file and its `services.d` folder in memory. Fails with `refused` if the result is invalid,
 * or with the failure of `edit` or `checkEditable`.
 */
export function prepareEdit(target: ConfigTarget, edit: TextEdit): ResultAsync<ConfigEdit, Failure> {
  const main = target.file
  return safeTry(async function* () {
    const edited: ConfigFileChange[] = []
    for (const file of [main, ...serviceFiles(main)]) {
      const before = file === main ? yield* checkEditable(main, target.environment) : (existingText(file) ?? '')
      const after = yield* edit(before)
      // A file in services.d must define a service, so it goes with its last one.
      const isEmptied = file !== main && after !== before && yamlValues(after).length === 0
      edited.push({file, before, after: isEmptied ? undefined : after})
    }

    const changes = await withExplicitServices(target, edited)
    yield* checkChanges(target, changes)
    return ok({
      files: changes.filter(({after, before}) => after !== before).map(({file}) => file),
      texts: compact(changes.map(({after}) => after)),
      save: () => saveConfig(target, () => ok(changes)),
    })
  })
}

/** Adds `services: []` if the changes remove the last service, so that the config file does not count as emptied. */
async function withExplicitServices(
  target: ConfigTarget,
  changes: readonly ConfigFileChange[],
): Promise<readonly ConfigFileChange[]> {
  const omitted = async (texts: readonly ConfigFileChange[]) =>
    (await settingsAfter(target, texts).unwrapOr(undefined))?.omits
  const omits = await omitted(changes)
  if (omits === undefined || omits === (await omitted([]))) return changes
  return changes.map((change) =>
    change.file === target.file ? {...change, after: withEmptyServices(change.after ?? '')} : change,
  )
}

/** Removes a service's entry, and its name from the settings that refer to it. Fails like `removeAt`. */
export function removeService(before: string, name: string): Result<string, Failure> {
  return safeTry(function* () {
    const entry = servicePath(yamlValues(before), name)
    let text = entry === undefined ? before : yield* removeAt(before, entry)
    for (const path of referencesTo(name, yamlValues(text)).toReversed()) {
      const listPath = typeof path.at(-1) === 'number' ? path.slice(0, -1) : path
      const isLast = [valueAt(yamlValues(text), listPath)].flat().length === 1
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
    const values = yamlValues(before)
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
