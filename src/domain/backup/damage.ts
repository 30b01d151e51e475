import type {Failure} from '../failure.js'

/** What zstd, gzip, lzop, tar, vma and the backup server's client print when they read a damaged backup. */
const DAMAGE =
  /contains no configuration|premature end|unexpected e(?:nd|of)|checksum|crc error|corrupt|wrong magic|short vma|unable to load (?:blob|chunk)|chunk.*failed/i
/** A full target also cuts the stream short. */
const NO_SPACE = /no space left|quota exceeded/i

/** True if the message or the task log of a Proxmox failure says that a guest's backup is damaged. */
export function isDamageInLog({message, taskLog = []}: Failure): boolean {
  const lines = [message, ...taskLog]
  return lines.some((line) => DAMAGE.test(line)) && !lines.some((line) => NO_SPACE.test(line))
}
