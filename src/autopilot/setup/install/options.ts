import path from 'node:path'
import {parseArgs} from 'node:util'
import {defined} from '../../../domain/defined.js'

/** The flags of `autopilot serve` in a systemd unit. An absent flag has its default. */
export interface DaemonOptions {
  readonly file?: string | undefined
  readonly context?: string | undefined
  readonly listen?: string | undefined
  readonly host?: readonly string[] | undefined
  readonly 'read-only'?: boolean | undefined
  readonly tls?: boolean | undefined
  readonly 'tls-cert'?: string | undefined
  readonly 'tls-key'?: string | undefined
}

const FLAG_TYPES = {
  file: {type: 'string'},
  context: {type: 'string', short: 'c'},
  listen: {type: 'string'},
  host: {type: 'string', multiple: true},
  'read-only': {type: 'boolean'},
  tls: {type: 'boolean'},
  'tls-cert': {type: 'string'},
  'tls-key': {type: 'string'},
} as const

/** Reads the arguments that follow `autopilot serve`. Other flags, and flags without their value, are left out. */
export function parseOptions(args: readonly string[]): DaemonOptions {
  const {values} = parseArgs({args: [...args], options: FLAG_TYPES, strict: false})
  const text = (value: unknown) => (typeof value === 'string' ? value : undefined)
  const tls = values['no-tls'] === true ? false : values.tls
  return defined({
    file: text(values.file),
    context: text(values.context),
    listen: text(values.listen),
    host: values.host?.filter((name) => typeof name === 'string'),
    'read-only': values['read-only'] === undefined ? undefined : true,
    tls: typeof tls === 'boolean' ? tls : undefined,
    'tls-cert': text(values['tls-cert']),
    'tls-key': text(values['tls-key']),
  })
}

/** Converts options to arguments, with absolute paths so that they work from any directory. */
export function optionArguments(options: DaemonOptions, cwd: string): string[] {
  const words: string[] = []
  for (const name of ['file', 'context', 'listen'] as const) {
    const value = options[name]
    if (value !== undefined) words.push(`--${name}`, value)
  }

  for (const name of options.host ?? []) words.push('--host', name)
  if (options['read-only']) words.push('--read-only')
  if (options.tls !== undefined) words.push(options.tls ? '--tls' : '--no-tls')

  for (const name of ['tls-cert', 'tls-key'] as const) {
    const file = options[name]
    if (file !== undefined) words.push(`--${name}`, path.resolve(cwd, file))
  }

  return words
}

/** Returns the installed options that the given ones do not replace. */
export function keptOptions(installed: DaemonOptions, given: DaemonOptions): DaemonOptions {
  const replaced = new Set(Object.keys(defined(given)))
  // A kept certificate would override --no-tls.
  if (given.tls === false) replaced.add('tls-cert').add('tls-key')
  if (given['tls-cert'] !== undefined) replaced.add('tls')
  return Object.fromEntries(Object.entries(installed).filter(([name]) => !replaced.has(name)))
}
