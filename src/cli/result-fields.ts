import generated from './result-fields.json' with {type: 'json'}

/** A command's class, or oclif's description of it. */
export interface CommandWithFields {
  /** E.g. `proxmox:vm:list`. */
  readonly id: string
}

/** The sorted top-level JSON fields of a command, by the occasion on which it prints them. */
export interface ResultFields {
  /** For one target, or in each row of a list. */
  readonly result?: readonly string[]
  /** For several targets: `results`, `summary` and sometimes more. */
  readonly several?: readonly string[]
  /** The fields of `.results[]` that are not in `result` or `plan`. */
  readonly targets?: readonly string[]
  /** If `--if-exists` or `--if-not-exists` leaves nothing to do. */
  readonly unchanged?: readonly string[]
  /** With `--dry-run`. */
  readonly plan?: readonly string[]
  /** With `--print-native`. */
  readonly native?: readonly string[]
  /** If `autopilot resume` finishes a drill. */
  readonly drill?: readonly string[]
  /** With `autopilot status --lost`. */
  readonly lost?: readonly string[]
  /** What `--all-contexts` adds. */
  readonly contexts?: readonly string[]
  /** Set if there are further fields, whose names the server or the user chooses. */
  readonly isOpen?: boolean
}

/** Returns the ID that belongs to a command's file. Its `id` may be that of an alias. */
export function fileIdOf({relativePath = []}: {readonly relativePath?: readonly string[] | undefined}): string {
  const file = relativePath.slice(relativePath.indexOf('commands') + 1).join(':')
  return file.replace(/(:index)?\.\w+$/, '')
}

/** Returns the JSON fields of a command. `scripts/docs/result-fields.mjs` generates them from the result types. */
export function resultFieldsOf({id}: CommandWithFields): ResultFields {
  const byCommand: Readonly<Record<string, ResultFields>> = generated
  return byCommand[id] ?? {}
}

/** Returns the section JSON FIELDS of the help, or undefined for a command without known fields. */
export function resultFieldsText(command: CommandWithFields): string | undefined {
  const {contexts, drill, isOpen, lost, native, plan, result, several, targets, unchanged} = resultFieldsOf(command)
  const main = result ?? several
  if (main === undefined) return undefined

  const notes = ['Fields without a value are omitted.']
  const addNote = (label: string, fields: readonly string[] = []): void => {
    if (fields.length > 0) notes.push(`${label}: ${fields.join(', ')}`)
  }

  if (isOpen) notes.push('The server or your settings determine the other fields.')
  if (result !== undefined) addNote('For several targets', several)

  addNote('With --all-contexts', contexts)
  addNote(result === undefined ? 'In .results[]' : 'In .results[], also', targets)

  if (!main.includes('changed')) addNote('If there is nothing to do', unchanged)

  addNote('For a drill', drill)
  addNote('With --lost', lost)
  addNote('With --dry-run', plan)
  addNote('With --print-native', native)
  return [main.join(', '), '', ...notes].join('\n')
}
