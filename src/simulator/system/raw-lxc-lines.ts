import {CONSOLE_LOG_KEY, CONSOLE_LOG_SCRIPTS, TRIAL_LOG_PREFIX} from '../../domain/shell/console-log.js'
import {ADD_LXC_LINES, isOperation} from '../../domain/shell/node-commands.js'
import {rawLxcLines} from '../guest/backup-contents.js'
import type {GuestConfig} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {startupError} from '../lxc/oci.js'
import {type CommandResult, failed, scriptOf, success} from './shell.js'

/** Imitates the commands that edit the raw options in a container's config file. Returns undefined for others. */
export function editRawLxcLines(world: World, node: string, words: readonly string[]): CommandResult | undefined {
  if (isOperation('removeLxcLines', words)) {
    const [script = '', file = ''] = words.slice(2)
    const kept = [...script.matchAll(/\/([^/]+)\/b;/g)].map(([, pattern = '']) => new RegExp(pattern))
    const isKept = (line: string): boolean => kept.some((pattern) => pattern.test(line))
    return edit(world, node, Number(/\d+/.exec(file)), (lines) => lines.filter(isKept))
  }

  const {args = [], script} = scriptOf(words) ?? {}
  if (script !== ADD_LXC_LINES) return runConsoleLogScript(world, node, script, args)

  const [, vmid, owner = '', ...pairs] = args
  const printed = pairs.map((word, index) => (index % 2 === 0 ? `${word}: ` : `${word}\n`)).join('')
  const added = Buffer.from(printed, 'latin1').toString().split('\n').slice(0, -1)
  return edit(world, owner, Number(vmid), (lines) => [...lines, ...added])
}

function runConsoleLogScript(
  world: World,
  node: string,
  script: string | undefined,
  args: readonly string[],
): CommandResult | undefined {
  const vmid = Number(args[1])
  const option = `${CONSOLE_LOG_KEY}: ${args[3]}`
  const withoutLog = (lines: string[]) =>
    lines.filter((line) => !line.startsWith(`${CONSOLE_LOG_KEY}: ${TRIAL_LOG_PREFIX}`))
  if (script === CONSOLE_LOG_SCRIPTS.enable) return edit(world, node, vmid, (lines) => [option, ...withoutLog(lines)])
  if (script === CONSOLE_LOG_SCRIPTS.remove) return edit(world, node, vmid, withoutLog)
  if (script !== CONSOLE_LOG_SCRIPTS.follow) return undefined

  const config = world.store.of('guests').get(vmid)?.config ?? {}
  return rawLxcLines(config).includes(option) ? success(startupError(config)) : failed('tail: no files remaining')
}

function edit(world: World, node: string, vmid: number, change: (lines: string[]) => string[]): CommandResult {
  const guests = world.store.of('guests')
  const guest = guests.get(vmid)
  if (guest?.type !== 'lxc' || guest.node !== node) return failed(`${vmid}.conf: No such file or directory`)

  const {lxc: _lxc, ...options} = guest.config
  const lxc = change(rawLxcLines(guest.config)).map((line) => line.split(/: (.*)/s, 2))
  guests.update(vmid, {config: {...options, ...(lxc.length > 0 && {lxc})} as GuestConfig})
  return success()
}
