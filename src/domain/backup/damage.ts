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

/** Thrown by our readers if an archive has a known format, but is incomplete or corrupt. */
export class DamagedArchiveError extends Error {}

/** zstd's complaints about its input. "unsupported format" and a lack of memory prove no damage. */
const ZSTD_CORRUPT = /Decoding error \(\d+\) : .*(?:corrupt|checksum|size is (?:incorrect|too small))/i
const ZSTD_TRUNCATED = /Read error \(\d+\) : premature end/

/**
 * Returns the damage that zstd has reported while it decompressed an archive, or undefined.
 * @param hasWholeInput false if zstd's input may have been cut, which looks like an incomplete archive
 */
export function damageInZstdOutput(output: string, hasWholeInput: boolean): string | undefined {
  if (ZSTD_CORRUPT.test(output)) return 'zstd found corrupt data'
  return hasWholeInput && ZSTD_TRUNCATED.test(output) ? 'zstd found it incomplete' : undefined
}
