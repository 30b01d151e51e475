import {statSync} from 'node:fs'
import path from 'node:path'
import {ok, Result, safeTry} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {parseChecksum} from '../../domain/file/image.js'
import {parseUnresolvedImage, type UnresolvedImage} from '../../domain/file/published-image.js'
import type {VmCreateRequest} from '../../services/create/request.js'
import type {VmOptions} from './vm-options.js'

/** What only the command line can provide, so that no other source can send a local file to the server. */
export interface TypedImages {
  readonly cdroms?: readonly string[] | undefined
  /** Absolute paths of local files, by the flag value that names them. */
  readonly localFiles?: ReadonlyMap<string, string>
}

const isFile = Result.fromThrowable((file: string) => statSync(file).isFile())

/** Finds the local files among the values of `--iso`, `--image` and `--cdrom`. */
export function typedImages({image, iso}: VmOptions, cdroms: readonly string[] | undefined, cwd: string): TypedImages {
  const texts = [image, iso, ...(cdroms ?? [])].filter((text) => text !== undefined)
  const paths = texts.map((text) => [text, path.resolve(cwd, text)] as const)
  return {cdroms, localFiles: new Map(paths.filter(([, file]) => isFile(file).unwrapOr(false)))}
}

/** The images of a VM that are not given as volumes. Fails with `usage`. */
export function unresolvedImages(
  {checksum: digest, image, imageStorage: storage, iso}: VmOptions,
  {cdroms = [], localFiles}: TypedImages,
): Result<UnresolvedImage[], Failure> {
  return safeTry(function* () {
    const checksum = digest === undefined ? undefined : yield* parseChecksum(digest)
    const requested = [
      {field: 'image', content: 'import', text: image, checksum} as const,
      {field: 'iso', content: 'iso', text: iso, checksum} as const,
      ...cdroms.map((text) => ({field: 'cdrom', content: 'iso', text, checksum: undefined}) as const),
    ]
    const images: UnresolvedImage[] = []
    for (const {field, text, ...rest} of requested) {
      if (text === undefined) continue

      const parsed = yield* parseUnresolvedImage({...rest, text, storage}, localFiles?.get(text))
      const isIsoVolume = parsed === undefined && rest.content === 'iso'
      if (isIsoVolume && !/^[A-Za-z][\w.-]*:iso\/./.test(text)) {
        return fail('usage', `--${field}: "${text}" is not an ISO image`, {
          hint: 'Write local:iso/debian-12.7.0-amd64-netinst.iso',
          details: {field, value: text},
        })
      }

      if (rest.checksum !== undefined && (isIsoVolume || parsed?.kind === 'name')) {
        return fail('usage', '--checksum cannot verify a file on a storage', {hint: 'Leave out --checksum'})
      }

      if (parsed !== undefined) images.push(parsed)
    }

    return ok(images)
  })
}

/**
 * Fails with `usage` if the path of `--image` is not a local file and cannot mean a file of the node either: only
 * root@pam can import such a file, and only if it is not compressed.
 */
export function checkImagePath({image}: VmOptions, {rootLogin, source}: VmCreateRequest): Result<void, Failure> {
  if (image === undefined || source.kind !== 'image' || source.image.kind !== 'path') return ok(undefined)
  if (rootLogin && !/\.(?:bz2|gz|xz|zst)$/.test(image)) return ok(undefined)
  return fail('usage', `--image: the local file "${image}" does not exist`, {
    hint: 'Check the path. A file on the node must be uncompressed, and needs root@pam with a password',
    details: {field: 'image', value: image},
  })
}
