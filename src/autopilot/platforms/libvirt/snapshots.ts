import type {Element} from '@xmldom/xmldom'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Limitation} from '../../core/settings/limitation.js'
import {timeOfRun} from '../../core/settings/run.js'
import type {RollbackPoint, RollbackProvider} from '../../core/settings/update.js'
import {disksOf, emulatedTpmOf, nvramOf, setImages} from './definition.js'
import {firmwareStateOf} from './inventory.js'
import {
  addOverlays,
  isBackupOverlay,
  isOverlay,
  mergeOverlays,
  ownLayers,
  runOfOverlay,
  savedRuns,
  stateFile,
} from './overlays.js'
import type {Domain} from './virsh.js'
import {find} from './xml.js'

const SNAPSHOT_NAME = /^homelab-(\d{8}-\d{6}-[0-9a-z]{4})$/

/** Shell script that saves a VM's UEFI variables and TPM state, given as paths, to the tar file $1. */
const SAVE_STATE = `file=$1; shift
tar --create --file="$file.new" --dereference --numeric-owner --absolute-names --files-from=/dev/null "$@" &&
sync "$file.new" && mv -- "$file.new" "$file"`
/**
 * Shell script that restores a VM's UEFI variables and TPM state from the tar file $1. It first empties the TPM folder
 * $2, so that no newer files remain.
 */
const LOAD_STATE = `tar --list --absolute-names --file="$1" >/dev/null || exit
[ ! -d "$2" ] || find "$2/" -type f -delete || exit
tar --extract --file="$1" --overwrite --keep-directory-symlink --preserve-permissions --numeric-owner --absolute-names`
/**
 * Shell script that discards a qcow2 overlay's changes by replacing it with an empty one.
 * $1: overlay, $2: its backing image, $3: format of the backing image
 */
const EMPTY_OVERLAY = 'qemu-img create -q -f qcow2 -b "$2" -F "$3" "$1.new" && mv -- "$1.new" "$1"'

/** Returns why an update of the libvirt VM cannot be rolled back, or undefined if it can. */
export function rollbackLimitation(definition: Element): Limitation | undefined {
  const disk = disksOf(definition).find(({images, isReadOnly}) => images.length === 0 && !isReadOnly)
  return (
    disk && {
      feature: 'rollback',
      text: `no snapshot can be taken before an update, because disk ${disk.target} is not an image file`,
      remedy: 'To update without a rollback point, set update.snapshot to false',
    }
  )
}

/**
 * True if an internal libvirt snapshot can capture the whole VM, including its memory. This requires qcow2 disks. It is
 * not possible if the VM has UEFI variables, a TPM, a passed-through device or a shared folder.
 */
export function allowsInternalSnapshot(definition: Element): boolean {
  if (['devices/hostdev', 'devices/filesystem'].some((path) => find(definition, path) !== undefined)) return false

  const hasFirmwareState = nvramOf(definition) !== undefined || emulatedTpmOf(definition) !== undefined
  const tops = disksOf(definition).flatMap(({images, isReadOnly}) => (isReadOnly ? [] : images.slice(0, 1)))
  return !hasFirmwareState && tops.every(({format, path}) => format === 'qcow2' && !isOverlay(path))
}

/**
 * Creates and reverts the pre-update snapshots of a libvirt VM. It uses an internal snapshot if that covers the whole
 * VM, and qcow2 overlays otherwise.
 */
export function domainSnapshots(domain: Domain): RollbackProvider {
  const isInternal = ({run}: RollbackPoint): ResultAsync<boolean, Failure> =>
    internalRuns(domain).map((runs) => runs.includes(run))
  return {
    createRollbackPoint: async (run) => keep(domain, run),
    rollbackPoints: async () => rollbackPoints(domain),
    rollBack: async (point) =>
      isInternal(point).andThen((internal) =>
        internal ? revertInternal(domain, point) : revertOverlays(domain, point),
      ),
    deleteRollbackPoint: async (point) => isInternal(point).andThen((internal) => forget(domain, point, internal)),
  }
}

function pointOf(run: string): RollbackPoint {
  return {id: `homelab-${run}`, run, time: timeOfRun(run)}
}

function internalRuns(domain: Domain): ResultAsync<string[], Failure> {
  return domain
    .virsh('snapshot-list', '--name')
    .map((text) => compact(trimmedLines(text).map((name) => SNAPSHOT_NAME.exec(name)?.[1])))
}

function rollbackPoints(domain: Domain): ResultAsync<RollbackPoint[], Failure> {
  return safeTry(async function* () {
    const definition = yield* domain.current()
    const used = disksOf(definition).flatMap(({images}) => images.map(({path}) => runOfOverlay(path)))
    const external = (yield* savedRuns(domain, definition)).filter((run) => used.includes(run))
    const points = [...external, ...(yield* internalRuns(domain))].map((run) => pointOf(run))
    return ok(points.toSorted((a, b) => b.time - a.time))
  })
}

function keep(domain: Domain, run: string): ResultAsync<RollbackPoint, Failure> {
  const {host} = domain
  const point = pointOf(run)
  return safeTry(async function* () {
    const runs = (yield* rollbackPoints(domain)).map((known) => known.run)
    if (runs.includes(run)) return ok(point)

    // A killed backup may have left its temporary qcow2 overlay on the disk.
    yield* mergeOverlays(domain)
    const definition = yield* domain.current()
    const limitation = rollbackLimitation(definition)
    if (limitation !== undefined) return fail('not-supported', limitation.text, {hint: limitation.remedy!})
    if (allowsInternalSnapshot(definition)) {
      return domain.virsh('snapshot-create-as', '--name', point.id, '--atomic').map(() => point)
    }

    // Earlier snapshots saved the VM's UEFI and TPM state in separate files. Delete the files whose snapshot no longer
    // exists, as happens after an in-place restore.
    const unused = (yield* savedRuns(domain, definition)).filter((saved) => !runs.includes(saved))
    yield* deleteStates(domain, definition, unused)
    const {nvram, tpm} = yield* firmwareStateOf(host, definition)
    yield* host.shell(SAVE_STATE, [stateFile(definition, run), ...compact([nvram, tpm])])
    return addOverlays(domain, run).map(() => point)
  })
}

function deleteStates({host}: Domain, definition: Element, runs: readonly string[]): ResultAsync<unknown, Failure> {
  const files = runs.map((run) => stateFile(definition, run))
  return host.shell('rm -f -- "$@"', files)
}

function revertInternal(domain: Domain, {id}: RollbackPoint): ResultAsync<void, Failure> {
  return mergeOverlays(domain)
    .andThen(() => domain.virsh('snapshot-revert', '--snapshotname', id, '--running'))
    .map(() => undefined)
}

/**
 * Rolls a VM's disks back to before an update, by discarding everything written to their qcow2 overlays since then. The
 * snapshot is kept, so it can be used again.
 */
function revertOverlays(domain: Domain, {id, run}: RollbackPoint): ResultAsync<void, Failure> {
  const {host, name} = domain
  return safeTry(async function* () {
    const points = yield* rollbackPoints(domain)
    if (!points.some((point) => point.run === run)) return fail('not-found', `${name} has no snapshot ${id}`)

    const definition = yield* domain.persistent()
    const emptied: string[][] = []
    const discarded: string[] = []
    for (const disk of disksOf(definition)) {
      const {chain, overlays} = yield* ownLayers(domain, disk)
      const index = overlays.findIndex(({path}) => runOfOverlay(path) === run)
      // Do not roll back a disk that was added after the update, because the update's snapshot does not include it.
      if (index < 0 && !disk.images.some(({path}) => runOfOverlay(path) === run)) continue
      if (index < 0) return foreignSnapshot(name, disk.target)

      const below = chain[index + 1]!
      emptied.push([chain[index]!.path, below.path, below.format])
      discarded.push(...chain.slice(0, index).map(({path}) => path))
      setImages(disk.element, chain.slice(index))
    }

    const {tpm = ''} = yield* firmwareStateOf(host, definition)
    yield* domain.destroy()
    yield* host.define(definition)
    for (const args of emptied) yield* host.shell(EMPTY_OVERLAY, args)

    yield* host.shell(LOAD_STATE, [stateFile(definition, run), tpm])
    const newerStates = compact(discarded.map((path) => runOfOverlay(path))).map((newer) =>
      stateFile(definition, newer),
    )
    yield* host.shell('rm -f -- "$@"', [...discarded, ...newerStates])
    // Force a fresh boot, because any memory state that libvirt has saved belongs to the discarded disks.
    return domain.virsh('start', '--force-boot').map(() => undefined)
  })
}

function foreignSnapshot(domain: string, disk: string): Result<never, Failure> {
  return fail(
    'conflict',
    `cannot roll back ${domain}: disk ${disk} has a newer snapshot that the autopilot did not create`,
    {
      hint: 'Delete that snapshot first, or restore a backup',
    },
  )
}

function forget(domain: Domain, {id, run}: RollbackPoint, isInternal: boolean): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const definition = yield* domain.current()
    if (disksOf(definition).some(({images: [top]}) => isBackupOverlay(top?.path ?? ''))) {
      return fail('locked', `cannot delete the snapshot ${id} while ${domain.name} is being backed up`)
    }

    if (isInternal) return domain.virsh('snapshot-delete', '--snapshotname', id).map(() => undefined)

    // Delete the snapshot's record before merging its qcow2 overlays. Otherwise, if the merge is interrupted, a user
    // could roll back to a half-merged disk.
    yield* deleteStates(domain, definition, [run])
    return mergeOverlays(domain)
  })
}
