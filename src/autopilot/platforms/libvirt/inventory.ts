import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {ok, okAsync, Result, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../../../domain/failure.js'
import {nvramOf, tpmCandidates, type DomainDisk, type Image} from './definition.js'
import type {LibvirtHost} from './virsh.js'

// Finds the files of an existing libvirt VM on its host.

const chainSchema = z.array(
  z.object({
    filename: z.string(),
    format: z.string(),
    'format-specific': z.optional(z.object({data: z.object({'data-file': z.optional(z.string())})})),
  }),
)

interface HostImage extends Image {
  /** The external data file of a qcow2 image. */
  readonly dataFile?: string | undefined
}

/** The files that hold a VM's UEFI variables and TPM state. They are created when the VM first starts. */
interface FirmwareState {
  readonly nvram: string | undefined
  /** The folder or file that holds the state of the VM's emulated TPM. */
  readonly tpm: string | undefined
}

/** Returns a disk's image followed by its backing images. Fails with `task-failed` if one of them is missing. */
export function chainOf(host: LibvirtHost, {images, isOpenEnded}: DomainDisk): ResultAsync<HostImage[], Failure> {
  return safeTry(async function* () {
    const chain: HostImage[] = []
    for (const image of images) {
      const found = yield* inspect(host, image, isOpenEnded && image === images.at(-1))
      chain.push(...found)
    }

    return ok(chain)
  })
}

/**
 * Inspects a disk image, using the format from the VM's definition. The format is never auto-detected, because a guest
 * could write a fake qcow2 header to its raw disk that points to any file of the host.
 */
function inspect(host: LibvirtHost, {format, path}: Image, withBacking: boolean): ResultAsync<HostImage[], Failure> {
  const args = ['-f', format, ...(withBacking ? ['--backing-chain'] : []), path]
  const parse = Result.fromThrowable(
    (text: string) => chainSchema.parse([JSON.parse(text)].flat()),
    () => failure('task-failed', `cannot read the output of qemu-img for ${path}`),
  )
  return host
    .shell('qemu-img info --force-share --output=json "$@"', args)
    .andThen(parse)
    .map((entries) =>
      entries.map((entry) => {
        const dataFile = entry['format-specific']?.data['data-file']
        return {
          path: posix.resolve('/', entry.filename),
          format: entry.format,
          dataFile: dataFile && posix.resolve(posix.dirname(entry.filename), dataFile),
        }
      }),
    )
}

/**
 * Returns the paths of a libvirt VM's UEFI variables and TPM state, if they exist. Fails with `task-failed` or
 * `unreachable`.
 */
export function firmwareStateOf(host: LibvirtHost, domain: Element): ResultAsync<FirmwareState, Failure> {
  const existing = (paths: readonly string[]): ResultAsync<string | undefined, Failure> =>
    paths.length === 0 ? okAsync(undefined) : host.firstExisting(paths)
  const nvramPath = nvramOf(domain)?.path
  return existing(nvramPath === undefined ? [] : [nvramPath]).andThen((nvram) =>
    existing(tpmCandidates(domain)).map((tpm) => ({nvram, tpm})),
  )
}
