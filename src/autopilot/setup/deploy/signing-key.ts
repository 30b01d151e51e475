import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result, type ResultAsync} from 'neverthrow'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {replaceFile} from '../../../config/replace-file.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {SigningKey} from '../../destinations/signing.js'
import type {DeployedContainer} from './container.js'
import {FOLDER} from './files.js'

/** Matches a backup signing key: 32 bytes in base64url. */
const KEY = /^[\w-]{43}$/

/**
 * Gives this machine and the autopilot's container the same backup signing key. The container's key wins, because it
 * signed the existing backups. If this machine had a different key, that key is kept in a separate file. If neither has
 * a key, a new one is generated. Fails with `config-invalid` if a key file is damaged.
 * @param options.keepsOwnPrivate if the container has no key, generate one instead of giving it this machine's
 * @param options.printed the key in the recovery kit, which a container without a key gets
 */
export function shareSigningKey(
  inside: DeployedContainer,
  environment: AppEnvironment,
  onWarning: ((text: Prose) => void) | undefined,
  {keepsOwnPrivate = false, printed}: {readonly keepsOwnPrivate?: boolean; readonly printed?: string | undefined} = {},
): ResultAsync<void, Failure> {
  const [local, remote] = [path.join(secretsFolder(environment), 'backup-key'), `${FOLDER}/secrets/backup-key`]
  const container = guestLabel(inside.place.container)
  return inside.run('read the backup signing key', `[ ! -e ${remote} ] || cat ${remote}`).andThen((read) => {
    const deployed = read || printed || (keepsOwnPrivate ? randomBytes(32).toString('base64url') : '')
    const own = fs.existsSync(local) ? fs.readFileSync(local, 'utf8').trim() : undefined
    if (deployed === '') {
      if (own !== undefined && !KEY.test(own)) return damaged(local)

      SigningKey.read(local, true)
      return ok(undefined)
    }

    if (!KEY.test(deployed)) return damaged(`${remote} in ${container}`)
    if (own === deployed) return ok(undefined)

    fs.mkdirSync(path.dirname(local), {recursive: true, mode: 0o700})
    if (own !== undefined) {
      const former = `${local}.${environment.unique()}.old`
      fs.copyFileSync(local, former)
      onWarning?.(
        prose`this machine now uses the signing key of ${container}; the previous key of this machine is in ${former}. Print the recovery kit again: ${homelab`autopilot recovery-kit`}`,
      )
    }

    replaceFile(local, `${deployed}\n`, environment.unique())
    return ok(undefined)
  })
}

function damaged(file: string): Result<void, Failure> {
  return fail('config-invalid', `${file} is not a backup signing key`, {
    hint: 'Replace the file with the signing key from your recovery kit, or delete the file',
  })
}
