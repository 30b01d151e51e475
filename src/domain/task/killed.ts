import type {Failure} from '../failure.js'

/** The exit status of a task that could not clean up. */
export const KILLED = 'unexpected status'

/** True if the task of a failure has ended without cleaning up. */
export function wasKilled({details}: Failure): boolean {
  return details?.exitStatus === KILLED
}

const NEW_ID = /^new volume ID is '([^']+)'$/
const NEW_NAME = /^(?:\s*Logical volume "|Formatting '[^']*\/)([^"'/]+)(?:" created\.$|', fmt=)/

/**
 * Returns the IDs of the volumes that a task has provably created. Only a VM restore logs IDs. Other tasks log names,
 * which repeat on every storage, so the volume must also be as new as the task, and have no such namesake.
 * @param listed all volumes of the guest on the storages that the task wrote to
 */
export function createdVolumes(
  listed: readonly {readonly volume: string; readonly createdAt?: string}[],
  log: readonly string[],
  startTime: Date,
): string[] {
  const logged = (pattern: RegExp) => log.map((line) => pattern.exec(line)?.[1]).filter((text) => text !== undefined)
  const ids = logged(NEW_ID)
  if (ids.length > 0) return listed.map(({volume}) => volume).filter((volume) => ids.includes(volume))

  const names = logged(NEW_NAME)
  const recent = listed
    .filter(({createdAt}) => createdAt !== undefined && new Date(createdAt) >= startTime)
    .map(({volume}) => ({volume, name: volume.split(/[/:]/).at(-1)}))
  const proven = recent.filter(({name}) => {
    const namesakes = recent.filter((other) => other.name === name)
    return namesakes.length === names.filter((other) => other === name).length
  })
  return proven.map(({volume}) => volume)
}

/** The VMID that a clone wrote to, according to its log. Its UPID names only the source. */
export function clonedVmid(log: readonly string[]): number | undefined {
  const name = log.map((line) => NEW_NAME.exec(line)?.[1]).find((text) => text !== undefined)
  const vmid = /^vm-(\d+)-/.exec(name ?? '')?.[1]
  return vmid === undefined ? undefined : Number(vmid)
}
