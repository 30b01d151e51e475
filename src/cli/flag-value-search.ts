import type {Command} from '@oclif/core'
import {stemsOf} from '../domain/text/word-search.js'
import {resultFieldsOf} from './result-fields.js'

type Definition = Pick<typeof Command, 'examples' | 'flags' | 'id'>

/**
 * Finds the flag that takes the name of an unknown flag as its value: `--for cloud-init` for `--cloud-init`. It searches
 * the command's choices, then its examples, and then the columns of a list.
 */
export function flagWithValue(typed: string, definition: Definition, flagNames: readonly string[]): string | undefined {
  const {examples = [], flags = {}} = definition
  const choices = Object.entries(flags).flatMap(([name, flag]) =>
    flag.type === 'option' ? (flag.options ?? []).map((value) => `--${name} ${value}`) : [],
  )
  const lines = examples.map((example) => (typeof example === 'string' ? example : example.command))
  const shown = lines.flatMap((line) => line.match(/--[\w-]+ [a-z][\w-]*(?= |$)/g) ?? [])
  const takesValue = (use: string) => flags[use.slice(2, use.indexOf(' '))]?.type === 'option'
  const found = [...choices, ...shown.filter(takesValue)].find((use) => use.endsWith(` ${typed}`))
  if (found !== undefined || !flagNames.includes('selector') || !flagNames.includes('columns')) return found

  const {result = []} = resultFieldsOf(definition)
  const column = result.find((field) => stemsOf(field).join() === stemsOf(typed).join())
  if (column === undefined || column === 'name' || !result.includes('name')) return undefined
  return `--columns name,${column} --sort ${column}`
}
