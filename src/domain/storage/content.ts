/** Since Proxmox VE 9.3, a storage can allow a part of `images` or `rootdir`. `vm-state` is the saved memory of VMs. */
const PARENTS: ReadonlyMap<string, string> = new Map([
  ['vm-vol', 'images'],
  ['vm-state', 'images'],
  ['ct-vol', 'rootdir'],
])

/** The content type that this one is a part of, e.g. `images` for `vm-vol`. Any other type is returned unchanged. */
export function broadContentType(type: string): string {
  return PARENTS.get(type) ?? type
}

/**
 * True if a storage accepts new volumes of a content type. `images` and `rootdir` stand for the disks of guests.
 * @param content the storage's content types, as written in its configuration
 */
export function allowsContent(content: readonly string[], wanted: string): boolean {
  return content.some((type) => type === wanted || (type !== 'vm-state' && broadContentType(type) === wanted))
}

/** True if a storage with these content types can have disks or saved memory of guests. */
export function hasGuestVolumes(content: readonly string[]): boolean {
  return content.some((type) => ['images', 'rootdir'].includes(broadContentType(type)))
}

/** The content types of guest disks. */
export const GUEST_CONTENT = ['images', 'rootdir'] as const

/** One content type that selects a storage, and probably few network shares. Empty for a storage without content. */
export function narrowestContent(content: readonly string[]): string[] {
  const disks = GUEST_CONTENT.find((type) => allowsContent(content, type))
  const type = disks ?? content.find((other) => other !== 'backup') ?? content[0]
  return type === undefined ? [] : [type]
}

/** True for a file that a storage does not list even if it exists, because its content type is not enabled there. */
export function isUnlisted(content: readonly string[], volume: string): boolean {
  const type = /^[^:]+:(backup|import|iso|snippets|vztmpl)\//.exec(volume)?.[1]
  return type !== undefined && !allowsContent(content, type)
}
