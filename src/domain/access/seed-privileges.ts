import type {ParsedCommandLine} from './command-line.js'
import {grantsFor, recordedUses} from './command-privileges.js'

/** The storage that holds ISO images in a new installation. */
export const DEFAULT_SEED_STORAGE = 'local'

/** True if a command boots a VM from a cloud-init seed image. A plain `vm create` is assumed to find its template. */
export function usesSeed({command, newGuests = [], options}: ParsedCommandLine): boolean {
  const hasUserData = options.includes('--user-data') || newGuests.flat().some(([flag]) => flag === 'user-data')
  if (command === 'proxmox template build') return hasUserData || !options.includes('--no-agent')
  return command === 'proxmox vm create' && hasUserData
}

/**
 * The privileges to upload a seed image, boot a VM from it, watch that boot, and delete the image.
 * @param storage the only storage on which files may be deleted
 * @param release release of the server, e.g. `9.1`
 */
export function seedGrants(storage: string, release: string): readonly string[] {
  const onGuests = [
    'VM.Audit',
    'VM.Config.CDROM',
    'VM.Config.Cloudinit',
    'VM.Config.Disk',
    'VM.Config.Network',
    'VM.Config.Options',
    'VM.Console',
    'VM.PowerMgmt',
    ...(Number.parseInt(release) >= 9 ? ['VM.GuestAgent.Audit', 'VM.GuestAgent.Unrestricted'] : ['VM.Monitor']),
  ]
  const upload = grantsFor([], recordedUses({command: 'proxmox iso upload'}, release))
  return [
    ...upload.map((grant) => grant.replace('/storage ', `/storage/${storage} `)),
    `/storage/${storage} Datastore.Allocate`,
    ...onGuests.map((privilege) => `/vms ${privilege}`),
  ]
}
