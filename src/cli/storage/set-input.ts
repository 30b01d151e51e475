import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {dictionary} from '../../domain/dictionary.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {BOOLEAN_OPTIONS} from '../../domain/storage/types.js'
import {normalBoolean} from '../../domain/text/property-string.js'
import type {ChangePreview, StorageSettings} from '../../services/storage/change.js'
import {textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {bwlimitFlag, keyringFlag, passwordFlags, sharedFlag, wordsOf} from './flags.js'

export const setFlags = {
  content: textFlag('Content types that the storage can hold, e.g. images,iso,backup.', 'TYPE,TYPE'),
  nodes: textFlag('Make the storage available only on these nodes.', 'NODE,NODE'),
  'add-content': Flags.string({
    description: 'Add these content types, and keep the others.',
    helpValue: 'TYPE,TYPE',
    exclusive: ['content'],
  }),
  'add-nodes': Flags.string({
    description: 'Make the storage available on these nodes too.',
    helpValue: 'NODE,NODE',
    exclusive: ['nodes', 'all-nodes'],
  }),
  'all-nodes': Flags.boolean({description: 'Make the storage available on all nodes.', exclusive: ['nodes']}),
  shared: Flags.boolean({...sharedFlag, allowNo: true}),
  ...bwlimitFlag,
  unset: Flags.string({
    aliases: ['delete'],
    description: 'Reset this storage option to its default.',
    helpValue: 'KEY',
    multiple: true,
    multipleNonGreedy: true,
  }),
  ...passwordFlags,
  ...keyringFlag,
}

const SECRETS = ['encryption-key', 'keyring', 'master-pubkey', 'password']
/** Options that other flags or commands change. */
const ELSEWHERE = dictionary<string>({
  delete: 'Use --unset KEY',
  disable: 'Use storage enable or storage disable',
  content: 'Use --content a,b',
  nodes: 'Use --nodes a,b or --all-nodes',
})

/** The settings in flags and `key=value` arguments; a `usage` failure if there are none, or a secret is visible. */
export function settingsFrom(
  flags: FlagValues<typeof setFlags>,
  pairs: Readonly<Record<string, string>>,
): Result<StorageSettings, Failure> {
  const secret = SECRETS.find((key) => pairs[key] !== undefined)
  if (secret !== undefined) {
    const hint = secret === 'keyring' ? 'Use --keyring-file FILE' : 'Use --password-stdin or --password-file'
    const message = `${secret} is not accepted on the command line, where other users of this machine can read it`
    return fail('usage', message, {hint, details: {field: secret}})
  }

  const field = Object.keys(ELSEWHERE).find((key) => pairs[key] !== undefined)
  if (field !== undefined) {
    return fail('usage', `cannot set ${field} here`, {hint: ELSEWHERE[field] ?? '', details: {field}})
  }

  const {bwlimit, shared} = flags
  const content = wordsOf(flags.content)
  const nodes = wordsOf(flags.nodes)
  const values = {
    ...Object.fromEntries(Object.entries(pairs).map(([key, value]) => [key, wireValue(key, value)])),
    ...defined({content, nodes, shared, bwlimit}),
  }
  const add = defined({content: wordsOf(flags['add-content']), nodes: wordsOf(flags['add-nodes'])})
  const remove = [...(flags.unset ?? []).flatMap((keys) => keys.split(',')), ...(flags['all-nodes'] ? ['nodes'] : [])]
  const secrets = flags['password-stdin'] || flags['password-file'] !== undefined || flags['keyring-file'] !== undefined
  if (Object.keys({...values, ...add}).length === 0 && remove.length === 0 && !secrets) {
    return fail('usage', 'nothing to change', {hint: 'Add --content, --nodes, key=value or --unset KEY'})
  }

  return ok({add, values, remove: [...new Set(remove)]})
}

/** Describes the change with a line for each option. */
export function changeText(
  {content, nodes, options, shared, storage}: StorageDefinition,
  {parameters, remove}: ChangePreview,
): string {
  const now: Readonly<Record<string, unknown>> = {...options, content, nodes, shared}
  const before = (option: string) => (now[option] === undefined ? 'not set' : String(now[option]))
  const lines = [
    ...Object.entries(parameters).map(([option, value]) => `  ${option}: ${before(option)} -> ${String(value)}`),
    ...remove.map((option) => `  ${option}: ${before(option)} -> not set`),
  ]
  return lines.length === 0
    ? `storage "${storage}": no changes`
    : [`would change storage "${storage}"`, ...lines].join('\n')
}

/** The API accepts only 1 and 0 (docs/proxmox/api.md, "Parameters"). */
function wireValue(key: string, value: string): string {
  return BOOLEAN_OPTIONS.has(key) ? normalBoolean(value) : value
}
