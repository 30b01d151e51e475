/** Advice for a network share that refuses root. No permission on the host can fix that. */

import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import {HOST_PROCESS} from '../../core/programs/mountinfo.js'
import {isWithin, query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {shareMount} from '../../core/settings/location.js'

const DESCRIBE = String.raw`printf '%s\0' "$(id -u)" "$(cat ${HOST_PROCESS}/mounts)"
for path; do printf '%s\0' "$(readlink -m -- "$path")"; done`

/** Returns the advice for a file that the login may not access, or undefined if no share is to blame. */
export type ShareAdvice = (file: string) => string | undefined

/** @param share its source, such as `nas:/photos` */
export function exportAdvice(host: RemoteHost | undefined, share = 'the share'): string {
  const client = host === undefined ? 'this machine' : parseSshAddress(host.destination).host
  return `On the NAS, export ${share} with no_root_squash for ${client}`
}

/** Looks up the shares that hold the files at or below some paths. Gives no advice if the host cannot be asked. */
export async function findShareAdvice(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<ShareAdvice> {
  const [uid, mounts = '', ...realPaths] = await query(DESCRIBE, ['sh', ...paths], host, programs).unwrapOr([])
  return (file) => {
    const index = paths.findIndex((path) => isWithin(file, path))
    if (uid !== '0' || index === -1) return undefined

    const share = shareMount(realPaths[index] + file.slice(paths[index]!.length), mounts, '')
    if (share === undefined) return undefined

    const {source, type} = share
    if (type === 'cifs' || type === 'smb3') {
      return `On the NAS, give access to the account that mounts the share ${source}`
    }

    return exportAdvice(host, `the share ${source}`)
  }
}
