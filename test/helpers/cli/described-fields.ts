import type {Config} from '@oclif/core'
import {expect} from 'chai'
import {fileIdOf, resultFieldsOf} from '../../../src/cli/result-fields.js'
import {jsonOutput} from '../../../src/domain/text/suggestions.js'

/**
 * Fails if a command's result has a top-level field that its help does not list. The help comes from the result type,
 * which a cast or a spread can make incomplete. This needs no `--json`, so every test of a command checks its fields.
 */
export function expectDescribedFields(config: Config, argv: readonly string[], result: unknown): void {
  const id = commandIdOf(config, argv)
  if (id === undefined || typeof result !== 'object' || result === null) return

  const {isOpen, targets = [], ...forms} = resultFieldsOf({id})
  if (isOpen) return

  const printed = JSON.parse(JSON.stringify(jsonOutput(result)))
  const rows: object[] = [printed, forms.several || forms.contexts ? (printed.results ?? []) : []].flat()
  const described = new Set([...Object.values(forms).flat(), ...targets])
  const missing = new Set(rows.flatMap(Object.keys).filter((name) => !described.has(name)))
  if (missing.size === 0) return

  const fields = [...missing].join(', ')
  expect.fail(`the help of ${id} lacks the JSON fields ${fields}. Add them to the result type, and run: npm run docs`)
}

/** Returns the ID of the command that the longest start of the line names, also through an alias. */
function commandIdOf(config: Config, argv: readonly string[]): string | undefined {
  const ids = argv.map((_, index) => argv.slice(0, index + 1).join(':'))
  const command = ids.map((id) => config.findCommand(id)).findLast((found) => found !== undefined)
  return command && fileIdOf(command)
}
