import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Capturer} from '../../core/drivers/source.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileCapturer} from '../files/capture.js'
import type {ServiceFiles} from '../files/kind.js'
import {checkPaths} from '../files/paths.js'
import {definitionFile, disksOf, leftOutOf, tpmCandidates, type LeftOut} from './definition.js'
import {chainOf, firmwareStateOf} from './inventory.js'
import {addOverlays, isBackupOverlay, isOverlay, mergeOverlays} from './overlays.js'
import {domainOf, SHUT_OFF, type Domain} from './virsh.js'
import {attribute, textAt} from './xml.js'

/** Shell script that writes its input to the file $1. */
const WRITE = 'cat >"$1.new" && mv -- "$1.new" "$1" || { rm -f -- "$1.new"; exit 1; }'

interface Inventory {
  readonly uuid: string
  /**
   * The files of a libvirt VM, in backup order. The definition, UEFI variables and TPM state come first. The disk
   * snapshot does not cover them, so reading them early gives them less time to change.
   */
  readonly paths: readonly string[]
  readonly leftOut: readonly LeftOut[]
}

/** Lists the files of a libvirt VM. Fails with `task-failed` or `not-found` if one of its disk images is missing. */
export function takeInventory(service: ServiceSettings, domain: Domain): ResultAsync<Inventory, Failure> {
  const {host} = domain
  return safeTry(async function* () {
    const current = yield* domain.current()
    const isActive = attribute(current, 'id') !== undefined
    // Inspect both the running and the persistent definition of the VM. A device might be attached only temporarily, or
    // only from the next boot on.
    const definitions = isActive ? [current, yield* domain.persistent()] : [current]
    const disks = definitions.flatMap((definition) => disksOf(definition))
    const images: string[] = []
    for (const disk of disks) {
      if (images.includes(disk.images[0]?.path ?? '')) continue

      const chain = yield* chainOf(host, disk)
      images.push(...chain.flatMap(({dataFile, path}) => (dataFile === undefined ? [path] : [path, dataFile])))
    }

    const {nvram, tpm} = yield* firmwareStateOf(host, current)
    const files = compact([nvram, tpm, ...images.filter((path) => !isBackupOverlay(path))])
    const leftOut = new Map(definitions.flatMap((entry) => leftOutOf(entry)).map((entry) => [entry.name, entry]))
    const candidates = tpmCandidates(current)
    if (isActive && tpm === undefined && candidates.length > 0) {
      leftOut.set('TPM', unprotected('TPM', `no TPM state files were found in ${candidates.join(' or ')}`))
    }

    if (disks.length > 0 && images.length === 0) {
      leftOut.set('disks', unprotected('disks', 'no disk of the VM is an image file'))
    }

    return ok({
      uuid: textAt(current, 'uuid'),
      paths: [definitionFile(domain.name), ...(yield* checkPaths(service, files, host.programs))],
      leftOut: [...leftOut.values()],
    })
  })
}

function unprotected(name: string, reason: string): LeftOut {
  return {name, leftOut: reason, problem: reason}
}

function thaw(domain: Domain): ResultAsync<void, Failure> {
  return domain.host.shell('rm -f -- "$1"', [definitionFile(domain.name)]).andThen(() => mergeOverlays(domain))
}

function freeze(domain: Domain): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    yield* thaw(domain)
    // The saved definition names volumes by their paths, so that a restore needs no storage pool.
    const definition = yield* domain.persistent()
    yield* domain.host.shell(WRITE, [definitionFile(domain.name)], definition.toString())
    if ((yield* domain.state()) !== SHUT_OFF) yield* addOverlays(domain)
    return ok()
  })
}

/** A libvirt VM is backed up as files: its XML definition, UEFI variables, TPM state and disks. */
export const domainFiles: ServiceFiles = {
  paths: async (service, programs) => takeInventory(service, domainOf(service, programs)).map(({paths}) => paths),
  hasDiskImages: true,
  freeze: async (service, programs) => freeze(domainOf(service, programs)),
  thaw: async (service, programs) => thaw(domainOf(service, programs)),
}

/**
 * Returns the backup implementation for a libvirt VM. Anything that is not stored in the VM's files is reported as
 * excluded from the backup.
 */
export function domainCapturer(service: ServiceSettings, autopilot: Autopilot): Capturer {
  const domain = domainOf(service, autopilot.programs)
  return {
    ...fileCapturer(service, domainFiles, autopilot),
    capture(context, use) {
      let inventory: Inventory
      const paths: ServiceFiles['paths'] = async () =>
        takeInventory(service, domain).map((taken) => {
          inventory = taken
          return taken.paths
        })
      return fileCapturer(service, {...domainFiles, paths}, autopilot)
        .capture(context, use)
        .map((captured) => ({...captured, components: componentsOf(captured.components, inventory)}))
    },
  }
}

function componentsOf(files: readonly Component[], inventory: Inventory): Component[] {
  const [definition] = inventory.paths
  const saved = files.flatMap((component): Component[] => {
    if (component.name === definition) return [{...component, identity: inventory.uuid}]
    if (!isOverlay(component.name)) return [component]
    // Do not alert if the qcow2 overlay file that was created for an update disappears. The overlay is merged into the
    // VM's disk after a few days, so no data is lost.
    return component.leftOut === undefined ? [{...component, mayBeEmpty: true}] : []
  })
  return [...saved, ...inventory.leftOut]
}
