import {okAsync, ResultAsync} from 'neverthrow'
import type {ZodMiniType} from 'zod/mini'
import type {ContextSettings, MachineClass} from '../../config/configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import {splitArguments, type NewGuestSettings} from '../../domain/access/command-line.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import type {Runtime} from '../process/runtime.js'
import {keyOption} from './access-flags.js'
import {containerFlags, containerOptions, containerSpec} from './container-options.js'
import {readGuestSpecs} from './description-file.js'
import {creationFlags} from './guest-options.js'
import {fileKey} from './options.js'
import {machineClassNamed} from './read.js'
import {cloudInitKeys, vmFlags, vmOptions, vmSpec} from './vm-options.js'

/** Where the settings of a new guest come from, besides the command line. */
export interface SettingSources {
  readonly context: Pick<ContextSettings, 'defaults' | 'login' | 'nodes'>
  readonly environment: AppEnvironment
  readonly runtime: Runtime
}

type Fields = Readonly<Record<string, unknown>>
type Setting = NewGuestSettings[number]

interface Grammar {
  readonly flags: Readonly<
    Record<string, {readonly type: string; readonly aliases?: readonly string[]; readonly allowNo?: boolean}>
  >
  readonly options: Readonly<Record<string, object>>
  readonly schema: ZodMiniType<Fields>
}

const GRAMMARS: Readonly<Record<GuestType, Grammar>> = {
  qemu: {flags: vmFlags, options: {...vmOptions, ...cloudInitKeys}, schema: vmSpec},
  lxc: {flags: containerFlags, options: {...containerOptions, ...keyOption}, schema: containerSpec},
}
/** These need no privileges, but their values must not be taken for a template. */
const GLOBAL_OPTIONS = {context: {type: 'option', char: 'c'}, output: {type: 'option', char: 'o'}, jq: {type: 'option'}}
const SOURCES = new Set(['template', 'iso', 'image', 'empty', 'oci'])

/**
 * Collects the settings of each guest that a create command would make: from its flags, its file, the machine class and the
 * defaults. Unlike the command itself, this accepts a missing name and flags without values, and reads no keys or passwords.
 * @returns the failure of a file or machine class that cannot be read
 */
export function requestedSettings(
  type: GuestType,
  args: readonly string[],
  {context, environment, runtime}: SettingSources,
): ResultAsync<NewGuestSettings[], Failure> {
  const grammar = GRAMMARS[type]
  const typed = parseArguments(args, grammar)
  const file = findValue(typed, 'file')
  if (file === '') return failAsync('usage', 'missing file name after -f', {hint: 'The privileges depend on the file'})

  const specs: ResultAsync<readonly Fields[], Failure> =
    file === undefined ? okAsync([{}]) : readGuestSpecs(file, grammar.schema, runtime).map(({values}) => values)
  const isAboutGuest = ([flag]: Setting): boolean => flag === 'wait-for' || !Object.hasOwn(creationFlags, flag)
  const defaults = [context.defaults, ...Object.values(context.nodes)]
    .flatMap((layer) => settingsOfLayer(layer))
    // The machine that uses the role may have no default pool, and most commands ignore it.
    .filter(([flag]) => flag !== 'pool')
  return specs.andThen((all) =>
    ResultAsync.combine(
      all.map((spec) => {
        const own = merge(typed.filter(isAboutGuest), settingsOfFile(spec, grammar))
        const name = findValue(own, 'class') ?? ''
        const machineClass: ResultAsync<MachineClass, Failure> =
          name === '' ? okAsync({}) : machineClassNamed(environment, name)
        const others = own.filter(([flag]) => flag !== 'class')
        return machineClass.map((layer) => [...merge(others, settingsOfLayer(layer)), ...defaults])
      }),
    ),
  )
}

/**
 * Merges two layers of settings. The upper layer's source replaces the lower one's. Other settings accumulate, because
 * most privileges depend only on their names.
 */
function merge(upper: readonly Setting[], lower: readonly Setting[]): Setting[] {
  const hasSource = upper.some(([flag]) => SOURCES.has(flag))
  return [...upper, ...lower.filter(([flag]) => !hasSource || !SOURCES.has(flag))]
}

function findValue(settings: readonly Setting[], name: string): string | undefined {
  return settings.find(([flag]) => flag === name)?.[1]
}

function parseArguments(args: readonly string[], {flags}: Grammar): Setting[] {
  const {flags: given, positional} = splitArguments(args, {...GLOBAL_OPTIONS, ...flags})
  const settings = given
    .filter(([flag]) => flag !== 'no-download' && flag !== 'no-ssh-key')
    .map(([flag, value]): Setting => [
      Object.hasOwn(flags, flag.replace(/^no-/, '')) ? flag.replace(/^no-/, '') : flag,
      value,
    ])
    .filter(([flag]) => Object.hasOwn(flags, flag))
    .map(([flag, value]): Setting => {
      const [key = '', ...rest] = value.split('=')
      return flag === 'set' ? [key, rest.join('=')] : [flag, value]
    })

  const [, template] = positional
  return template === undefined ? settings : [['template', template], ...settings]
}

function settingsOfFile({cloudInit, options, template, ...fields}: Fields, grammar: Grammar): Setting[] {
  const values: Fields = {...fields, ...(cloudInit as Fields | undefined)}
  const entries = Object.entries(grammar.options).flatMap(([flag, option]) => {
    const value = values[fileKey(flag, option)]
    // `start: false` needs no privilege, but `onBoot: false` changes the template's value.
    const isOff = value === false && (flag === 'download' || grammar.flags[flag]?.allowNo !== true)
    return isOff ? [] : [[flag, value] as const]
  })
  return toSettings([['template', template], ...entries, ...Object.entries((options as Fields | undefined) ?? {})])
}

function settingsOfLayer({
  bridge,
  cores,
  diskBytes,
  image,
  memoryBytes,
  node,
  pool,
  storage,
  tags,
  template,
}: MachineClass): Setting[] {
  return toSettings(
    Object.entries({
      bridge,
      cores,
      image,
      node,
      pool,
      storage,
      template,
      'disk-size': diskBytes,
      memory: memoryBytes,
      tag: tags,
    }),
  )
}

function toSettings(entries: readonly (readonly [string, unknown])[]): Setting[] {
  return entries
    .filter(([, value]) => value !== undefined && value !== null)
    .flatMap(([flag, value]) => [value].flat().map((item): Setting => [flag, String(item)]))
}
