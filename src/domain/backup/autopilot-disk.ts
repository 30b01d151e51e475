import type {DiskLine} from '../device/disks.js'
import type {Guest} from '../guest.js'

/**
 * The Proxmox tag that helps users recognize the autopilot's container. Anyone can set a tag, so never rely on it when
 * deciding where to send secrets.
 */
export const DEPLOYED_TAG = 'homelab-autopilot'

/** True for a mount point of the autopilot's container. It holds backups or secrets, so `deploy` turns its backup option off. */
export function isAutopilotDisk({tags, type}: Guest, {key}: Pick<DiskLine, 'key'>): boolean {
  return type === 'lxc' && tags.includes(DEPLOYED_TAG) && /^mp\d+$/.test(key)
}
