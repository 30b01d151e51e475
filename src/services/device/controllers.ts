import {diskControllers} from '../../domain/backup/coverage.js'
import type {Guest} from '../../domain/guest.js'
import {MappingRepository} from '../../repositories/cluster/mappings.js'
import {PhysicalDiskRepository} from '../../repositories/node/disks.js'
import type {Pve} from '../../repositories/pve.js'

/**
 * Returns the keys of the storage controllers that are passed through to a guest, or none if the login may not list the
 * node's devices.
 */
export async function passedThroughControllers(
  pve: Pve,
  {node}: Guest,
  config: Readonly<Record<string, unknown>>,
): Promise<string[]> {
  if (!Object.keys(config).some((key) => key.startsWith('hostpci'))) return []

  const controllers = await pve.repository(PhysicalDiskRepository).controllers(node)
  const mappings = await pve.repository(MappingRepository).list('pci')
  return diskControllers(config, controllers.unwrapOr([]), mappings.unwrapOr([]))
}
