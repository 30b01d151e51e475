import generated from './result-fields.json' with {type: 'json'}

/** A command's class, or oclif's description of it. */
export interface CommandWithFields {
  /** E.g. `proxmox:vm:list`. */
  readonly id: string
  /** Computed by commands whose fields depend on their kind of entry, so that the result type does not name them. */
  readonly resultFields?: readonly string[] | undefined
}

/**
 * Returns the top-level JSON fields of a list, show or create command, sorted; empty for other commands.
 * `scripts/docs/result-fields.mjs` generates them from the result types.
 */
export function listResultFields({id, resultFields}: CommandWithFields): readonly string[] {
  const byCommand: Readonly<Record<string, readonly string[]>> = generated
  return (resultFields ?? byCommand[id] ?? []).toSorted()
}
