import {ADD_LXC_LINES, isOperation} from '../../domain/shell/node-commands.js'
import {rawLxcLines} from '../guest/backup-contents.js'
import type {GuestConfig} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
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
  if (script !== ADD_LXC_LINES) return undefined

  const [, vmid, owner = '', ...pairs] = args
  const printed = pairs.map((word, index) => (index % 2 === 0 ? `${word}: ` : `${word}\n`)).join('')
  const added = Buffer.from(printed, 'latin1').toString().split('\n').slice(0, -1)
  return edit(world, owner, Number(vmid), (lines) => [...lines, ...added])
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
