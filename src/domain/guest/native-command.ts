import {dictionary} from '../dictionary.js'
import type {GuestType} from '../guest.js'
import {oneLine} from '../text/lines.js'
import {Secret} from '../text/secret.js'
import {shellWord} from '../text/shell-words.js'

/** The value of one option. A list becomes several options, and a secret a shell variable. */
type NativeValue = boolean | number | Secret | string | readonly (number | string)[] | undefined
type NativeOptions = Readonly<Record<string, NativeValue>>

/** A command line for a shell on a node. `qm` and `pct` only know the guests of this node, `pvesh` all guests of the cluster. */
export interface NativeLine {
  readonly node: string
  readonly command: string
}

/** API calls below `/nodes/{node}/{type}/{vmid}` whose subcommand of `qm` and `pct` has another name. */
const VERBS = dictionary<string>({delete: 'destroy'})

/** Options that these tools read from a file; the API takes the text itself. */
const FROM_FILE: ReadonlySet<string> = new Set(['ssh-public-keys', 'sshkeys'])

/**
 * The equivalent command for a shell on the guest's node: `qm shutdown 100 --timeout 60`.
 * @param verb subcommand of the tool, or its name in the API: `delete` becomes `destroy`
 * @param operands arguments before the options: `[100]`, `[100, 101]` for a clone
 * @param options the API's parameters by their names; `sshkeys` as plain text, not percent-encoded
 */
export function guestCommand(
  type: GuestType,
  verb: string,
  operands: readonly (number | string)[],
  options: NativeOptions = {},
): string {
  return [
    type === 'qemu' ? 'qm' : 'pct',
    VERBS[verb] ?? verb,
    ...operands.map((operand) => shellWord(String(operand))),
    ...Object.entries(options).flatMap(([name, value]) => option(name, value, FROM_FILE.has(name))),
  ].join(' ')
}

/**
 * The equivalent command for any API call, for every node of the cluster: `pvesh create /pools --poolid lab`.
 * @param path below `/api2/json`
 */
export function pveshCommand(
  method: 'delete' | 'get' | 'post' | 'put',
  path: string,
  options: NativeOptions = {},
): string {
  const verb = {delete: 'delete', get: 'get', post: 'create', put: 'set'}[method]
  return [
    'pvesh',
    verb,
    shellWord(path),
    ...Object.entries(options).flatMap(([name, value]) => option(name, value, false)),
  ].join(' ')
}

/**
 * The equivalent command for a change of a storage, for every node of the cluster: `pvesm add dir files --path /srv/files`.
 * @param operands arguments before the options: `[dir, files]` for `add`
 */
export function pvesmCommand(
  verb: 'add' | 'remove' | 'set',
  operands: readonly string[],
  options: NativeOptions = {},
): string {
  return [
    'pvesm',
    verb,
    ...operands.map((operand) => shellWord(operand)),
    ...Object.entries(options).flatMap(([name, value]) => option(name, value, false)),
  ].join(' ')
}

/** Prints commands for the user, grouped by node. */
export function nativeScript(lines: readonly NativeLine[]): string {
  let node: string | undefined
  return lines
    .flatMap((line) => {
      const heading = line.node === node ? [] : [`# on ${oneLine(line.node)}`]
      node = line.node
      return [...heading, line.command]
    })
    .join('\n')
}

function option(name: string, value: NativeValue, fromFile: boolean): string[] {
  if (value === undefined) return []
  if (value instanceof Secret) return [`--${name} "$${name.toUpperCase().replaceAll('-', '_')}"`]
  if (typeof value === 'boolean') return [`--${name} ${Number(value)}`]
  if (typeof value === 'object') return value.map((item) => `--${name} ${shellWord(String(item))}`)

  const word = shellWord(String(value))
  return [`--${name} ${fromFile ? `<(printf '%s\\n' ${word})` : word}`]
}
