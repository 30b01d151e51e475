import type {Json} from '../kernel/pve-error.js'

/** The reply to `GET /nodes/{node}/storage/{storage}/import-metadata`. */
export type ImportMetadata = {
  type: 'vm'
  source: string
  'create-args': {[option: string]: number | string}
  /** By slot. `efidisk0` is only the number 1, because its contents cannot be imported. */
  disks: {[slot: string]: 1 | {volid: string; size?: number}}
  net: {[slot: string]: Json}
  warnings: {type: string; key?: string; value?: string}[]
}

/** Reduces the name of a VM to the characters of a DNS name. Different names can have the same result. */
export function dnsCharacters(name: string): string {
  return name.replaceAll(/\s/g, '-').replaceAll(/[^a-z\d.-]/gi, '')
}

/** Adds UEFI firmware to a VM. */
export function addUefi(metadata: ImportMetadata): void {
  metadata['create-args']['bios'] = 'ovmf'
  metadata.disks['efidisk0'] = 1
  metadata.warnings.push({type: 'efi-state-lost', key: 'bios', value: 'ovmf'})
}
