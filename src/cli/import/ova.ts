import {existsSync} from 'node:fs'
import path from 'node:path'
import {okAsync, ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {parseChecksum, parseOvaUrl, type Checksum} from '../../domain/file/image.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import type {RemoteOva} from '../../services/import/transfer.js'
import type {Runtime} from '../process/runtime.js'
import {uploadSource} from '../process/upload-source.js'
import type {ImportFlags} from './flags.js'

interface Context {
  readonly runtime: Runtime
  readonly signal: AbortSignal
  /** Registers a function that closes the file when the command ends. */
  readonly onClose: (close: () => Promise<void>) => void
}

/**
 * Returns the local file or the URL that SOURCE names; undefined if it names a VM or a file on a storage. Fails with
 * `usage` or `not-found` if the file cannot be used.
 */
export function remoteOva(
  source: string,
  flags: ImportFlags,
  context: Context,
): ResultAsync<RemoteOva | undefined, Failure> {
  const parsed: Result<Checksum | undefined, Failure> =
    flags.checksum === undefined ? ok(undefined) : parseChecksum(flags.checksum)
  return parsed.asyncAndThen((checksum): ResultAsync<RemoteOva | undefined, Failure> => {
    if (/^https?:\/\//i.test(source)) return okAsync(undefined).andThen(() => parseOvaUrl(source, checksum))
    if (/\.(?:img|qcow2|raw|vmdk)$/i.test(source)) {
      return failAsync('usage', `"${source}" is a single disk, not a VM`, {
        hint: prose`For a new VM: ${homelab`proxmox vm create NAME --image VOLUME`}. For an existing one: ${homelab`proxmox vm disk import NAME VOLUME`}`,
        details: {field: 'source', value: source},
      })
    }

    const isOva = /\.ova$/i.test(source)
    const isLocal = /^\.{0,2}\//.test(source) || (isOva && existsSync(path.resolve(context.runtime.cwd, source)))
    if (!isLocal) return okAsync(undefined).andThen(() => checkUnused(flags))
    if (!isOva) {
      return failAsync('usage', `cannot upload "${source}": it is not an .ova file`, {
        hint: prose`Pack an OVF folder first, with the descriptor as the first file: ${runOn('this-computer')`tar -cf vm.ova vm.ovf *.vmdk`}`,
        details: {field: 'source', value: source},
      })
    }

    return uploadSource(context.runtime, source, {signal: context.signal}).map((bytes) => {
      context.onClose(() => bytes.close())
      return {kind: 'file', name: path.basename(source), bytes, checksum}
    })
  })
}

function checkUnused(flags: ImportFlags): Result<undefined, Failure> {
  const flag = (['checksum', 'image-storage'] as const).find((name) => flags[name] !== undefined)
  if (flag === undefined) return ok(undefined)
  return fail('usage', `--${flag} needs a local OVA file or a URL`, {
    hint: 'Leave it out',
    details: {field: `--${flag}`},
  })
}
