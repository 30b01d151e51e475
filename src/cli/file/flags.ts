import path from 'node:path'
import {Flags} from '@oclif/core'
import {okAsync, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {checksumIn} from '../../domain/file/checksum-file.js'
import {parseChecksum, type Checksum} from '../../domain/file/image.js'
import {withoutLabel} from '../../domain/text/lines.js'
import {parsedBy, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'

/** Flags that say where a new file goes. */
export const destinationFlags = {
  storage: textFlag(
    'Storage for the file. Default: a storage that already has the file, else a shared storage, else a local one.',
    'NAME',
  ),
  node: textFlag('Node whose storage gets the file. Default: chosen with the storage.', 'NAME'),
}

/** Flags that say where an existing file is. */
export const placeFlags = {
  storage: textFlag('Storage to use. --storage is required if more than one storage has the file.', 'NAME'),
  node: textFlag('Node to use. --node is required if several nodes have the file on a local storage.', 'NAME'),
}

const checksumFlag = Flags.custom<Checksum>({
  helpValue: 'sha256:DIGEST',
  parse: parsedBy((text) =>
    parseChecksum(text).mapErr((failed) => ({...failed, message: withoutLabel(failed.message, '--checksum')})),
  ),
})

export const checksumFlags = {
  checksum: checksumFlag({
    description: 'Verify the file against this checksum, and discard the file if it does not match.',
    exclusive: ['checksum-file'],
  }),
  'checksum-file': textFlag('Read the expected checksum from this local file, e.g. SHA256SUMS.', 'FILE'),
}

/**
 * Reads the expected checksum from the flags. Fails with `usage` for an invalid checksum, or a checksum file that is
 * unreadable or does not list the file.
 * @param names possible names of the file in a list of checksums
 */
export function checksumFrom(
  runtime: Runtime,
  {checksum, 'checksum-file': file}: FlagValues<typeof checksumFlags>,
  names: readonly (string | undefined)[],
): ResultAsync<Checksum | undefined, Failure> {
  if (file === undefined) return okAsync(checksum)

  const known = [...new Set(compact(names))]
  return readTextFile(path.resolve(runtime.cwd, file)).andThen((text) => checksumIn(text, known, `"${file}"`))
}
