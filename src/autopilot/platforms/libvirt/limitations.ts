import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {leftOutText} from '../../core/settings/component.js'
import type {Limitation} from '../../core/settings/limitation.js'
import {disksOf, isEncrypted, leftOutOf} from './definition.js'
import {chainOf} from './inventory.js'
import {rollbackLimitation} from './snapshots.js'
import type {Domain} from './virsh.js'

/**
 * Returns the autopilot features that will not work for a libvirt VM with its current definition. Fails with
 * `task-failed` if the VM does not exist.
 */
export function domainLimitations(domain: Domain): ResultAsync<Limitation[], Failure> {
  return safeTry(async function* () {
    const definition = yield* domain.persistent()
    const disks = disksOf(definition)
    const limitations = leftOutOf(definition).map((component): Limitation => ({
      feature: 'restore',
      text: String(leftOutText(component)),
    }))
    if (disks.length > 0 && disks.every(({images}) => images.length === 0)) {
      limitations.push({
        feature: 'backup',
        text: 'no disk of the VM is an image file',
        remedy: 'Back up the data from inside the VM',
      })
    }

    for (const disk of disks) {
      const chain = yield* chainOf(domain.host, disk)
      const isPlain = chain.every(({dataFile, format}) => dataFile === undefined && ['qcow2', 'raw'].includes(format))
      if (isPlain && !isEncrypted(disk)) continue

      limitations.push({
        feature: 'restore-test',
        text: `restore tests and --as do not work, because disk ${disk.target} is encrypted, has an external data file, or is neither raw nor qcow2`,
        remedy: 'Convert the disk with qemu-img convert, or turn off restore tests for this service',
      })
    }

    const rollback = rollbackLimitation(definition)
    return ok(rollback === undefined ? limitations : [...limitations, rollback])
  })
}
