import type {Element} from '@xmldom/xmldom'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {CONFIG_FOLDER, disksOf, setImages, type DomainDisk, type Image} from './definition.js'
import {chainOf} from './inventory.js'
import {SHUT_OFF, type Domain} from './virsh.js'
import {textAt} from './xml.js'

// An overlay is a qcow2 file that receives all writes to a disk, so that the underlying image stays unchanged. The
// autopilot adds one before an update (`DISK.homelab-RUN`), and a temporary one during a backup (`*.homelab`).
//
// Overlays are not registered as libvirt snapshots, because libvirt before 9.9 cannot revert to external snapshots.

const BACKUP_SUFFIX = '.homelab'
const UPDATE_SUFFIX = /\.homelab-(\d{8}-\d{6}-[0-9a-z]{4})$/
/**
 * Glob pattern for the qcow2 overlays that are created before updates. These files disappear when they are merged into
 * their disks, so their absence from a later backup must not count as data loss.
 */
export const UPDATE_OVERLAYS = '*.homelab-????????-??????-????'

/**
 * Shell script that merges a qcow2 overlay into a disk of a running VM. It first aborts any block job left over from a
 * killed attempt.
 * $1: VM, $2: disk, $3: overlay, other arguments: options for `virsh blockcommit`
 */
const COMMIT_LIVE = `domain=$1 disk=$2 overlay=$3; shift 3
virsh blockjob --domain "$domain" "$disk" --abort >/dev/null 2>&1
virsh blockcommit --domain "$domain" "$disk" --shallow --wait "$@" && rm -f -- "$overlay"`
/**
 * Shell script that merges a qcow2 overlay of a stopped VM into the image below it.
 * $1: overlay, $2: image below it, $3: format of that image, $4: overlay above it, if any
 */
const COMMIT_OFFLINE = `qemu-img commit -q -d -f qcow2 "$1" || exit
[ -z "$4" ] || qemu-img rebase -u -f qcow2 -b "$2" -F "$3" "$4"`
/**
 * Shell script that takes a disk snapshot. If the guest agent is available, it first makes the filesystems consistent.
 */
const SNAPSHOT = `set -- snapshot-create-as --disk-only --atomic --no-metadata "$@"
virsh "$@" --quiesce 2>/dev/null || virsh "$@"`

/** Extracts the update's run ID from the file name of a qcow2 overlay. */
export function runOfOverlay(path: string): string | undefined {
  return UPDATE_SUFFIX.exec(path)?.[1]
}

export function isBackupOverlay(path: string): boolean {
  return path.endsWith(BACKUP_SUFFIX)
}

export function isOverlay(path: string): boolean {
  return isBackupOverlay(path) || runOfOverlay(path) !== undefined
}

/**
 * Converts the path of a pre-update qcow2 overlay to the path of the original VM disk. Returns other paths unchanged.
 */
export function withoutRun(path: string): string {
  return path.replace(UPDATE_SUFFIX, '')
}

/** Returns the path of the tar file in which a VM's UEFI variables and TPM state are saved before an update. */
export function stateFile(domain: Element, run: string): string {
  return `${CONFIG_FOLDER}/${textAt(domain, 'uuid')}.homelab-${run}`
}

/**
 * Returns the run IDs of the updates that still have a saved copy of the VM's UEFI and TPM state. Fails with
 * `task-failed` or `unreachable`.
 */
export function savedRuns({host}: Domain, definition: Element): ResultAsync<string[], Failure> {
  const script = String.raw`for file in "$1"*; do [ ! -e "$file" ] || printf '%s\n' "$file"; done`
  return host
    .shell(script, [stateFile(definition, '')])
    .map((text) => compact(text.split('\n').map((file) => runOfOverlay(file))))
}

/**
 * Snapshots all disks of a VM at once, by adding a qcow2 overlay to each. Fails with `task-failed` or `unreachable`.
 * @param run the run ID of an update. Omit it for a backup.
 */
export function addOverlays(domain: Domain, run?: string): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const overlays: string[] = []
    const specs = disksOf(yield* domain.current()).flatMap(({images: [top], isReadOnly, target}) => {
      if (top === undefined || isReadOnly) return ['--diskspec', `${target},snapshot=no`]

      const overlay = run === undefined ? top.path + BACKUP_SUFFIX : `${withoutRun(top.path)}.homelab-${run}`
      overlays.push(overlay)
      return ['--diskspec', `${target},snapshot=external,file=${overlay.replaceAll(',', ',,')}`]
    })
    if (overlays.length === 0) return ok('')

    // Delete any leftover qcow2 overlay files. They remain if an earlier merge into the disk was killed just before it
    // finished.
    yield* domain.host.shell('rm -f -- "$@"', overlays)
    return domain.host.shell(SNAPSHOT, ['--domain', domain.name, ...specs])
  })
}

/**
 * Returns a disk's qcow2 backing chain, and the overlays that the autopilot has added on top. Leaves out overlays that
 * a user's snapshot is based on, because they must not change. Passes on the failures of `chainOf`.
 */
export function ownLayers(domain: Domain, disk: DomainDisk): ResultAsync<{overlays: Image[]; chain: Image[]}, Failure> {
  const hasOverlay = isOverlay(disk.images[0]?.path ?? '')
  return chainOf(domain.host, hasOverlay ? disk : {...disk, images: []}).map((chain) => {
    const count = chain.findIndex(({path}) => !isOverlay(path))
    return {overlays: chain.slice(0, Math.max(count, 0)), chain}
  })
}

/**
 * Merges the autopilot's qcow2 overlays back into their disks, except those still needed to roll back an update. The VM
 * keeps its power state. Safe to repeat after a kill. Fails with `task-failed` or `unreachable`.
 */
export function mergeOverlays(domain: Domain): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const definition = yield* domain.current()
    const disks = disksOf(definition).filter(({images: [top]}) => top !== undefined && isOverlay(top.path))
    if (disks.length === 0) return ok()

    const needed: readonly unknown[] = yield* savedRuns(domain, definition)
    for (const disk of disks) {
      const {chain, overlays} = yield* ownLayers(domain, disk)
      for (const overlay of overlays.filter(({path}) => !needed.includes(runOfOverlay(path)))) {
        const index = chain.indexOf(overlay)
        yield* merge(domain, disk.target, chain, index)
        chain.splice(index, 1)
      }
    }

    return ok()
  })
}

function merge(domain: Domain, target: string, chain: readonly Image[], index: number): ResultAsync<unknown, Failure> {
  const {host, name} = domain
  const [above, overlay, below] = [chain[index - 1], chain[index]!, chain[index + 1]!]
  return safeTry(async function* () {
    if ((yield* domain.state()) !== SHUT_OFF) {
      const options = above === undefined ? ['--active', '--pivot'] : ['--top', overlay.path]
      return host.shell(COMMIT_LIVE, [name, target, overlay.path, ...options])
    }

    yield* host.shell(COMMIT_OFFLINE, [overlay.path, below.path, below.format, above?.path ?? ''])
    const definition = yield* domain.persistent()
    for (const disk of disksOf(definition)) {
      if (disk.target === target) setImages(disk.element, chain.toSpliced(index, 1))
    }

    yield* host.define(definition)
    return host.shell('rm -f -- "$1"', [overlay.path])
  })
}
