import {scryptSync} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {utf8Text} from '../../domain/text/bytes.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import type {Autopilot} from '../autopilot.js'
import {ResticStore} from '../backup/restic/store.js'
import {BackupStores} from '../backup/stores.js'
import {isGuestService} from '../services/list.js'

/** The state remembers under this name which passwords were printed. */
const PRINTED = 'recovery kit'
const MOST_BYTES = 16_384

/** Returns the login of each repository of restic, by the name of its place. */
export async function repositoryLogins(
  autopilot: Autopilot,
): Promise<Result<ReadonlyMap<string, Readonly<Record<string, string>>>, Failure>> {
  const {copies, services} = autopilot.settings
  const logins = new Map<string, Readonly<Record<string, string>>>()
  for (const place of [undefined, ...copies]) {
    const {backend, repository, root, storage} = place?.backup ?? autopilot.settings.backup
    // Copies of guests are in a repository, too, if there is no storage for them.
    const user = services.find((one) => !isGuestService(one) || (place !== undefined && storage === undefined))
    if (backend === 'files' || (root === undefined && repository === undefined) || user === undefined) continue
    const store = await autopilot.part(BackupStores).holding(user, place?.name)
    if (store.isErr()) return err(store.error)
    const login = store.value instanceof ResticStore ? await store.value.login() : ok({})
    if (login.isErr()) return err(login.error)
    logins.set(place?.name ?? 'backup', {
      ...(repository?.startsWith('rclone:') && (await rcloneFile(autopilot))),
      ...login.value,
    })
  }

  return ok(logins)
}

/** Returns the variable with the file that has the logins of rclone, and the passwords of what it encrypts. */
async function rcloneFile({programs}: Autopilot): Promise<Readonly<Record<string, string>>> {
  const said = await programs.run({command: 'rclone', args: ['config', 'file']})
  const file = said.unwrapOr('').trimEnd().split('\n').at(-1)
  return file ? {RCLONE_CONFIG: file} : {}
}

/**
 * Records that the present passwords are on paper.
 * @param keys the fingerprints of the encryption keys in the kit, by their storage
 */
export async function rememberKit(autopilot: Autopilot, keys: Readonly<Record<string, string>> = {}): Promise<void> {
  for (const [storage, fingerprint] of Object.entries(keys))
    autopilot.state.setRootId(`${PRINTED} ${storage}`, fingerprint)
  const digest = await digestOfPasswords(autopilot)
  if (digest !== undefined) autopilot.state.setRootId(PRINTED, digest)
}

/** True if a password of a repository, or what else its login needs, was set or changed since the last recovery kit. */
export async function needsKit(autopilot: Autopilot): Promise<boolean> {
  const digest = await digestOfPasswords(autopilot)
  return digest !== undefined && autopilot.state.rootId(PRINTED) !== digest
}

/** Returns the backup servers among storages whose encryption key is in no recovery kit, and so may be only on the nodes. */
export function unprintedKeys({state}: Autopilot, storages: readonly StorageDefinition[]): string[] {
  return storages.flatMap(({options: {'encryption-key': key}, storage}) =>
    key === undefined || state.rootId(`${PRINTED} ${storage}`) === String(key) ? [] : storage,
  )
}

/** Returns what only a new recovery kit would keep from being lost, as sentences. */
export async function kitReminders(autopilot: Autopilot): Promise<string[]> {
  const hasGuests = autopilot.settings.services.some((service) => service.backup && isGuestService(service))
  const pve = hasGuests ? (await autopilot.cluster()).unwrapOr(undefined) : undefined
  const storages = (await pve?.repository(StorageRepository).list().unwrapOr([])) ?? []
  return [
    ...((await needsKit(autopilot)) ? ['the password of a repository may be only on this computer'] : []),
    ...unprintedKeys(autopilot, storages).map((name) => `the encryption key of ${name} may be only on the nodes`),
  ].map((text) => `${text}; to print it: homelab autopilot recovery-kit`)
}

/** Passwords that are kept next to their repository are not lost with this computer alone. */
async function digestOfPasswords({settings}: Autopilot): Promise<string | undefined> {
  const secrets = await Promise.all(
    [settings, ...settings.copies].map(async ({backup: {repository = '', repositoryPassword, variables}}) => {
      if (repositoryPassword === undefined) return []
      const password = (await repositoryPassword()).map((secret) => secret.reveal()).unwrapOr('')
      const others = Object.values<string>(variables?.().unwrapOr({}) ?? {})
      // rclone gets a new token every hour, and writes it into its file.
      return [
        repository,
        password,
        ...others.map((value) => (smallText(value) ?? value).replaceAll(/^token *=.*$/gm, '')),
      ]
    }),
  )
  // Slow on purpose, so that nobody finds a short password by trying.
  return secrets.flat().length === 0
    ? undefined
    : scryptSync(JSON.stringify(secrets.flat()), PRINTED, 32).toString('hex')
}

/** Returns the text of a file that a variable names, e.g. a certificate or a key, but not of large ones, which belong to the system. */
export function smallText(file: string): string | undefined {
  if (!path.isAbsolute(file)) return undefined
  const stats = fs.statSync(file, {throwIfNoEntry: false})
  return stats?.isFile() === true && stats.size <= MOST_BYTES ? utf8Text(fs.readFileSync(file)) : undefined
}
