import type {GuestOptions} from '../guest-config/options.js'
import {parsePropertyString} from '../text/property-string.js'
import {Secret} from '../text/secret.js'

/** Options of a VM that no privilege allows: only root@pam may set them (docs/proxmox/api.md, "Only root@pam"). */
const NO_PRIVILEGE =
  /^(?:affinity|amd-sev|arch|args|hookscript|hugepages|intel-tdx|ivshmem|keephugepages|lock|spice_enhancements|vmgenid|parallel\d+)$/

/** The options of a VM that only root@pam with a password may set, each with the reason. */
export function rootOnlyOptions(options: GuestOptions): {readonly key: string; readonly why: string}[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const why = value instanceof Secret ? undefined : reasonFor(key, String(value))
    return why === undefined ? [] : [{key, why}]
  })
}

function reasonFor(key: string, value: string): string | undefined {
  if (NO_PRIVILEGE.test(key)) return 'no privilege covers it'
  if (/^serial\d+$/.test(key) && value !== 'socket') return 'it is a device of the node'
  if (/^hostpci\d+$/.test(key) && !/(?:^|,)mapping=/.test(value)) return 'the device has no mapping'
  if (/^usb\d+$/.test(key) && !/(?:^|,)mapping=|^(?:host=)?spice\b/i.test(value)) return 'the device has no mapping'
  if (!/^(?:ide|sata|scsi|virtio|efidisk|tpmstate)\d+$/.test(key)) return undefined
  return value.startsWith('/') || /(?:^|,)import-from=\//.test(value) ? 'it is a file of the node' : undefined
}

/**
 * The options of a container that only root@pam with a password may set, as phrases for messages.
 * @param privileged root in a privileged container is root on the node, so only root@pam may set its features
 */
export function rootOnlyContainerOptions(
  options: GuestOptions,
  privileged: boolean,
): {readonly key: string; readonly why: string}[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const text = value instanceof Secret ? '' : String(value)
    if (key === 'features') {
      const names = [...parsePropertyString(text).keys()].filter((name) => privileged || name !== 'nesting')
      return names.map((name) => ({key, why: `the feature ${name}${privileged ? ' of a privileged container' : ''}`}))
    }

    return /^mp\d+$/.test(key) && text.startsWith('/') ? [{key, why: `the mount of ${text.split(',')[0]}`}] : []
  })
}
