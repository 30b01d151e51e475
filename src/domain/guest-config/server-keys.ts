const SERVER_KEYS = /^(?:digest|lock|meta|parent|pending|snapshots|snapstate|snaptime|vmstate|running[\w-]+)$/

/** True for the keys of a guest's configuration that only Proxmox VE writes. They are state, not settings. */
export function isServerKey(key: string): boolean {
  return SERVER_KEYS.test(key)
}

/** Like `isServerKey`, but also true for keys that a user may change, and that Proxmox VE fills in by itself. */
export function isGenerated(key: string): boolean {
  return isServerKey(key) || /^(?:vmgenid|unused\d+)$/.test(key)
}
