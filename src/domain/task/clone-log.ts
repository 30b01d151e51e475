/** True if the log of a clone task names this VMID as that of the new guest or of one of its disks. */
export function namesNewGuest(log: readonly string[], vmid: number): boolean {
  const mention = new RegExp(String.raw`(?:\bwith ID |\b(?:vm|subvol)-)${vmid}\b`)
  return log.some((line) => mention.test(line))
}

/** True if a VM's clone task has begun with the disks. By then it has taken its VMID. */
export function hasBegunDisks(log: readonly string[]): boolean {
  return log.some((line) => /^create (?:full|linked) clone of drive /.test(line))
}
