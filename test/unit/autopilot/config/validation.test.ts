import {expect} from 'chai'
import {loadAutopilot} from '../../../../src/autopilot/config/load.js'
import {autopilotJsonSchema} from '../../../../src/autopilot/config/schema.js'
import type {ConfigProblem} from '../../../../src/config/problem.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'

interface JsonSchema {
  readonly anyOf?: readonly JsonSchema[]
  readonly oneOf?: readonly JsonSchema[]
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly additionalProperties?: JsonSchema | boolean
  readonly items?: JsonSchema
  readonly const?: unknown
  readonly enum?: readonly unknown[]
}

/** YAML values that have crashed parsers. */
const MISTAKES = ['constructor', '__proto__', '&a [*a]', '{constructor: 1}', '[null]', 'null', '1e999', '"\\0"']

/** Returns one YAML text for every key of the schema, with `value` at that key. */
function textsWith(value: string, schema: JsonSchema): string[] {
  const {additionalProperties, items, properties = {}} = schema
  const type = properties['type']?.const ?? properties['type']?.enum?.[0]
  const siblings = {...(type !== undefined && {type}), ...('backup_paths' in properties && {name: 'app'})}
  const entries = Object.entries(properties)
  if (typeof additionalProperties === 'object') entries.push(['constructor', additionalProperties])

  const inMaps = entries.flatMap(([key, child]) => {
    const others = Object.entries(siblings).filter(([name]) => name !== key)
    const prefix = others.map(([name, text]) => `${name}: ${JSON.stringify(text)}, `).join('')
    return textsWith(value, child).map((text) => `{${prefix}${key}: ${text}}`)
  })
  const inLists = items === undefined ? [] : textsWith(value, items).map((text) => `[${text}]`)
  const inVariants = (schema.anyOf ?? schema.oneOf ?? []).flatMap((variant) => textsWith(value, variant))
  return [...new Set([value, ...inMaps, ...inLists, ...inVariants])]
}

describe('mistakes in the autopilot configuration', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  async function problemsOf(text: string): Promise<ConfigProblem[]> {
    const options = {file: folder.file, text, timeZone: 'UTC', signal: new AbortController().signal, onUnapproved() {}}
    const loaded = await loadAutopilot(folder.environment(), options)
    if (loaded.isOk()) return []

    expect(loaded.error.kind).to.equal('config-invalid')
    return loaded.error.details!['problems'] as ConfigProblem[]
  }

  for (const [mistake, line] of Object.entries({
    'an alias inside its own anchor': 'except: &a [*a]',
    'a map that merges itself': 'backup: &a {<<: *a}',
    'an alias without an anchor': 'except: [*test]',
    'a list as a key': '[a]: 1',
    'a merge of something that is not a map': 'backup: {<<: 3}',
    'a null character': String.raw`backup: {root: "/mnt/a\0b"}`,
    'very deep nesting': `except: ${'['.repeat(500)}${']'.repeat(500)}`,
    'a schedule named like a built-in property': 'backup: {schedule: constructor}',
  })) {
    it(`${mistake} is reported with its line number`, async () => {
      const problems = await problemsOf(`timezone: UTC\n${line}\n`)
      expect(problems.map((problem) => problem.line)).to.deep.equal([2])
    })
  }

  for (const value of MISTAKES) {
    it(`no key crashes the loader with the value ${value}`, async () => {
      // `global` repeats the top-level keys.
      const texts = textsWith(value, autopilotJsonSchema() as JsonSchema).filter(
        (text) => !text.startsWith('{global: {'),
      )
      expect(texts.length).to.be.above(100)
      const crashes: string[] = []
      for (const text of texts) {
        try {
          const problems = await problemsOf(text)
          if (problems.some(({remedy}) => typeof remedy !== 'string')) crashes.push(`${text}: the remedy is no text`)
        } catch (error) {
          crashes.push(`${text}: ${String(error)}`)
        }
      }

      expect(crashes.join('\n')).to.equal('')
    })
  }
})
