import {guestLabel, commandTopic} from '../../domain/guest.js'
import {isApplicationContainer} from '../../domain/guest/application.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import type {PendingValue} from '../../services/guest-config/config.js'
import type {ShownGuest} from '../../services/overview/show.js'
import {diskText, joined, nicText} from '../output/devices.js'
import type {Hints} from '../output/hints.js'
import {asBytes, asPercent, asRelativeTime, asShareOf, asTime, asUptime} from '../output/human.js'
import {stateColors} from '../output/render.js'
import {printable, truncateMiddle} from '../output/text-width.js'
import {wrapProse} from '../output/wrap.js'

/** Falsy values are not printed. */
type Fact = 0 | false | Prose | undefined
/** A label, and its values with one line each. */
type Field = readonly [label: string, ...values: Fact[]]

interface Screen {
  readonly hints: Hints
  readonly nowMs: number
  /** In terminal cells; undefined for a pipe. */
  readonly width: number | undefined
}

const LABEL_WIDTH = 15
const MIN_VALUE_WIDTH = 25
const MAX_LISTED = 5

/** Describes a guest as it is now: state, login, usage, hardware, snapshots and last backup. Pending changes come last. */
export function guestText(guest: ShownGuest, screen: Screen): string {
  const blocks = [
    stateFields(guest),
    usageFields(guest),
    hardwareFields(guest),
    backupFields(guest, screen),
    pendingFields(guest),
  ]
  const texts = blocks.map((fields) => fields.flatMap((field) => fieldLines(field, screen)).join('\n'))
  return [printable(`${guestLabel(guest)} on ${guest.node}`), ...texts.filter(Boolean)].join('\n\n')
}

/** Makes the title of `guestText` bold, and colors the status as in tables. */
export async function paintGuest(text: string): Promise<string> {
  const [{Chalk}, paintState] = await Promise.all([import('chalk'), stateColors()])
  const chalk = new Chalk({level: 1})
  return text
    .replace(/^.*/, (title) => chalk.bold(title))
    .replace(/(?<=^Status +)\w+/m, (status) => paintState(status, {key: 'status'}))
    .replace(/^After restart/m, (label) => chalk.yellow(label))
}

function stateFields(guest: ShownGuest): Field[] {
  const {address, config, status, uptimeSeconds} = guest
  const isRunning = status === 'running'
  return [
    [
      'Status',
      guest.template ? 'template' : joined(status, isRunning && uptimeSeconds && `up ${asUptime(uptimeSeconds)}`),
    ],
    ['Lock', guest.lock],
    ['HA state', guest.haState],
    ['Start at boot', !guest.template && (config['onboot'] === true ? 'yes' : 'no')],
    ['Protected', config['protection'] === true && 'yes'],
    ['Pool', guest.pool],
    ['Tags', guest.tags.join(', ')],
    ['Addresses', limited(guest.ipAddresses ?? []).join(', ')],
    ['User', guest.user],
    [
      'Login',
      isRunning &&
        !isApplicationContainer(config) &&
        address &&
        homelab`proxmox ${commandTopic(guest.type)} ssh ${guest.vmid}`,
    ],
  ]
}

function usageFields({cpus, cpuUsage, fileSystems = [], memoryBytes, memoryUsedBytes, status}: ShownGuest): Field[] {
  const isRunning = status === 'running'
  const fullestFirst = fileSystems.toSorted((a, b) => Math.round(b.usedShare * 100) - Math.round(a.usedShare * 100))
  const usage = fullestFirst.map(
    ({mountpoint, totalBytes, usedBytes}) => `${asShareOf(usedBytes, totalBytes)} on ${mountpoint}`,
  )
  return [
    ['CPUs', cpus && (isRunning && cpuUsage ? `${cpus} (${asPercent(cpuUsage)} busy)` : String(cpus))],
    ['Memory', isRunning ? asShareOf(memoryUsedBytes, memoryBytes) : memoryBytes && asBytes(memoryBytes)],
    ['Disk usage', ...limited(usage)],
  ]
}

function hardwareFields({config, disks = [], nics = [], pending}: ShownGuest): Field[] {
  // Without the pending changes, `config` does not tell what is attached.
  if (pending === undefined) return []

  const active = {...config, ...Object.fromEntries(pending.map(({key, value}) => [key, value]))}
  const devices = Object.entries(active).filter(([key, value]) => /^(?:usb|hostpci|dev)\d+$/.test(key) && value)
  return [
    ['Disks', ...disks.filter((disk) => disk.pending !== 'add').map(diskText)],
    ['Networks', ...nics.filter((nic) => nic.pending !== 'add').map(nicText)],
    ['Devices', ...devices.map(([key, value]) => `${key}: ${optionsOf(value).join(', ')}`)],
    ['Features', optionsOf(active['features']).join(', ')],
  ]
}

function backupFields({backupsSkipped, hasBackups, lastBackup, snapshots}: ShownGuest, screen: Screen): Field[] {
  const newestFirst = (snapshots ?? []).toReversed()
  const lines = newestFirst.map(({createdAt, name, snapState}) =>
    joined(name, createdAt && timeText(createdAt, screen), snapState && 'incomplete'),
  )
  return [
    ['Snapshots', ...limited(lines), snapshots?.length === 0 && 'none'],
    [
      'Last backup',
      lastBackup && `${timeText(lastBackup.createdAt, screen)} on ${lastBackup.storage}`,
      lastBackup?.unverified && 'unverified: it may be of another guest with this VMID',
      hasBackups === false && 'none',
      backupsSkipped && prose`unknown: ${backupsSkipped}`,
    ],
  ]
}

function pendingFields({pending = []}: ShownGuest): Field[] {
  return [['After restart', ...pending.map((change) => `${change.key}: ${pendingText(change)}`)]]
}

/** Only the first line has the label, so that a line break from the server cannot start a fake field. */
function fieldLines([label, ...values]: Field, {hints, width}: Screen): string[] {
  const valueWidth = width && Math.max(MIN_VALUE_WIDTH, width - LABEL_WIDTH)
  const lines: string[] = []
  for (const value of values) {
    if (!value) continue

    const isPlain = typeof value === 'string'
    const wrapped = wrapProse(isPlain ? printable(value) : hints.adapt(value), valueWidth).trimStart()
    // A command is never shortened, because it must work when it is copied.
    for (const line of wrapped.split('\n')) lines.push(isPlain && valueWidth ? truncateMiddle(line, valueWidth) : line)
  }

  return lines.map((line, index) => (index === 0 ? label : '').padEnd(LABEL_WIDTH) + line)
}

/** Piped text may be read much later, so only a terminal gets the age. */
function timeText(time: string, {nowMs, width}: Screen): string {
  return width === undefined ? asTime(time) : `${asRelativeTime(time, nowMs)} (${asTime(time)})`
}

function limited(lines: readonly string[]): readonly string[] {
  return lines.length <= MAX_LISTED ? lines : [...lines.slice(0, MAX_LISTED), `and ${lines.length - MAX_LISTED} more`]
}

/** Names only the options that differ: `set ssd=1`, `tag=10 -> tag=20`. */
function pendingText({deleted, key, pending, value}: PendingValue): string {
  if (deleted) return 'remove'

  const [before, after] = [optionsOf(value), optionsOf(pending)]
  const removed = before.filter((option) => !after.includes(option)).join(', ')
  const added = after.filter((option) => !before.includes(option)).join(', ')
  if (removed === '') return added === '' ? 'change' : `set ${added}`
  if (added === '') return `remove ${removed}`
  return `${removed} -> ${added}${key === 'memory' ? ' MiB' : ''}`
}

function optionsOf(value: PendingValue['value']): string[] {
  return value === undefined ? [] : String(value).split(',')
}
