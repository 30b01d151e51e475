/** The disk on which an autopilot that runs on the cluster stores its file backups. */

import {ok, type Result} from 'neverthrow'
import type {Answers, Choice, Question} from '../../../cli/terminal/questions.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {canHoldDisks, type NodeStorage} from '../../../domain/storage/storage.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize, parseSize} from '../../../domain/text/size.js'
import type {Pve} from '../../../repositories/pve.js'
import {fanOut} from '../../../services/operation/fan-out.js'
import {readDisks} from '../../platforms/proxmox/deployed.js'
import {refusalOf, typedAnswer} from '../add/questions.js'

/** Where the container mounts the disk. */
export const CONTAINER_ROOT = '/mnt/backups'
export const DISK_RISK = "deleting the autopilot's container deletes the backups on its disk"

const GIB = 1024 ** 3
const MIN_SUGGESTED_GIB = 32
/** Leaves space for older versions and new data. */
const GROWTH = 1.5

/** Returns the size in bytes of a disk such as `nas:500GiB`. Fails with `usage`. */
export function diskBytes(disk: string): Result<number, Failure> {
  const [, size] = /^[A-Za-z][\w.-]*:([^\s,]+)$/.exec(disk) ?? []
  if (size === undefined) {
    return fail('usage', `--mount: invalid value "${disk}"`, {hint: 'Use STORAGE:SIZE, e.g. nas:500GiB'})
  }

  return parseSize(size, {unit: 'GiB'})
}

/** Fails with `no-capacity` if the first backup does not fit on the disk. */
export function checkDiskSize(sizeBytes: number, neededBytes: number): Result<void, Failure> {
  if (neededBytes < sizeBytes) return ok()

  const message = `the backups will not fit on a disk of ${formatSize(sizeBytes)}: the first backup needs about ${formatSize(neededBytes)}`
  return fail('no-capacity', message, {hint: 'Choose a larger disk'})
}

/** Returns the storage of each disk of these guests. Skips guests that cannot be read. */
export async function guestDiskStorages(pve: Pve, guests: readonly Guest[]): Promise<string[]> {
  const read = (guest: Guest) => readDisks(pve, guest)
  const results = await fanOut(guests, ({vmid}) => String(vmid), read, {parallel: 4})
  const disks = results.filter((result) => result.ok).flatMap(({value}) => value)
  return compact(disks.filter(({kind}) => kind !== 'cdrom').map(({storage}) => storage))
}

export interface DiskFacts {
  readonly storages: readonly NodeStorage[]
  /** Returns the result of `guestDiskStorages`. */
  guestDisks(): Promise<readonly string[]>
  neededBytes(answers: Answers): number
}

/** Returns the prompts for `--mount`. */
export function diskQuestions(facts: DiskFacts): Question[] {
  const free = freeByStorage(facts.storages)
  const storageIn = (answers: Answers): string => answers['?disk-storage']![0]!
  const freeIn = (answers: Answers): number => free.get(storageIn(answers)) ?? 0
  return [
    {
      key: '?disk-storage',
      ask: "Storage for the container's backup disk:",
      choices: async (answers) => storageChoices(free, await facts.guestDisks(), facts.neededBytes(answers)),
      none: (answers) => `No storage for container disks has ${formatSize(facts.neededBytes(answers))} free.`,
    },
    {
      ...typedAnswer,
      key: '?disk-size',
      ask: (answers) => `Size of the disk, for ${formatSize(facts.neededBytes(answers))} of data:`,
      suggested(answers) {
        const wanted = Math.max(MIN_SUGGESTED_GIB, Math.ceil((facts.neededBytes(answers) * GROWTH) / GIB))
        return `${Math.min(wanted, Math.floor(freeIn(answers) / GIB))}GiB`
      },
      check(text, answers) {
        const size = parseSize(text, {unit: 'GiB'})
        if (size.isErr()) return 'enter a size such as 500GiB'
        if (size.value > freeIn(answers)) return `${storageIn(answers)} has only ${formatSize(freeIn(answers))} free`
        return refusalOf(checkDiskSize(size.value, facts.neededBytes(answers)))
      },
    },
    {key: '--mount', follows: (answers) => [`${storageIn(answers)}:${answers['?disk-size']![0]!.replaceAll(' ', '')}`]},
  ]
}

/** A local storage counts with the node on which it has the most free space. */
function freeByStorage(storages: readonly NodeStorage[]): Map<string, number> {
  const free = new Map<string, number>()
  for (const candidate of storages) {
    const {available, storage, totalBytes = 0, usedBytes = 0} = candidate
    if (available && canHoldDisks(candidate, 'lxc')) {
      free.set(storage, Math.max(free.get(storage) ?? 0, totalBytes - usedBytes))
    }
  }

  return free
}

/** Lists the storages with the fewest guest disks first, because the applications usually run in a guest. */
function storageChoices(
  free: ReadonlyMap<string, number>,
  guestDisks: readonly string[],
  neededBytes: number,
): Choice[] {
  return [...free]
    .map(([name, freeBytes]) => ({name, freeBytes, disks: guestDisks.filter((storage) => storage === name).length}))
    .filter(({freeBytes}) => freeBytes > neededBytes)
    .sort((a, b) => a.disks - b.disks || b.freeBytes - a.freeBytes)
    .map(({disks, freeBytes, name}) => {
      const risk = disks === 0 ? 'holds no guests' : `would be lost together with ${counted(disks, 'guest disk')}`
      return {value: name, text: `${name}  ${formatSize(freeBytes)} free, ${risk}`, details: DISK_RISK}
    })
}
