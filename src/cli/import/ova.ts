import {existsSync} from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {parseChecksum, parseOvaUrl} from '../../domain/file/image.js'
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
  return safeTry(async function* () {
    const checksum = flags.checksum === undefined ? undefined : yield* parseChecksum(flags.checksum)
    if (/^https?:\/\//i.test(source)) return parseOvaUrl(source, checksum)
    if (/\.(?:img|qcow2|raw|vmdk)$/i.test(source)) {
      return fail('usage', `"${source}" is a single disk, not a VM`, {
        hint: prose`For a new VM: ${homelab`proxmox vm create NAME --image VOLUME`}. For an existing one: ${homelab`proxmox vm disk import NAME VOLUME`}`,
        details: {field: 'source', value: source},
      })
    }

    const isOva = /\.ova$/i.test(source)
    const isLocal = /^\.{0,2}\//.test(source) || (isOva && existsSync(path.resolve(context.runtime.cwd, source)))
    if (!isLocal) return checkUnused(flags)
    if (!isOva) {
      return fail('usage', `cannot upload "${source}": it is not an .ova file`, {
        hint: prose`Pack an OVF folder first, with the descriptor as the first file: ${runOn('this-computer')`tar -cf vm.ova vm.ovf *.vmdk`}`,
        details: {field: 'source', value: source},
      })
    }

    const bytes = yield* uploadSource(context.runtime, source, {signal: context.signal})
    context.onClose(() => bytes.close())
    return ok<RemoteOva>({kind: 'file', name: path.basename(source), bytes, checksum})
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
