import {scryptSync} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry} from 'neverthrow'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {utf8Text} from '../../domain/text/bytes.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import type {Autopilot} from '../autopilot.js'
import type {Async} from '../catalog/payload.js'
import {repositoryLogin, type Login} from '../destinations/restic/login.js'
import {repositoryAddress} from '../settings/location.js'
import {destinationsOf, isInCluster, targetsOf, type Target} from '../settings/target.js'

/** The state key of the digest of the printed passwords. */
const PRINTED = 'recovery kit'
const MAX_BYTES = 16_384

/**
 * Returns the login of each restic repository, by destination name. That includes repositories without services, because a kit is
 * often printed right after the setup. Fails if the password of a repository that a service uses cannot be read.
 */
export function repositoryLogins(autopilot: Autopilot): Async<ReadonlyMap<string, Login>> {
  return safeTry(async function* () {
    const {settings} = autopilot
    const targets = settings.services.flatMap((service) => targetsOf(settings, service))
    const used = new Set(targets.filter((target) => usesRepository(target)).map(({destination}) => destination.name))
    const logins = new Map<string, Login>()
    for (const destination of destinationsOf(settings)) {
      const {backup, name} = destination
      if (repositoryAddress(backup) === undefined) continue
      const found = await repositoryLogin(autopilot, destination)
      if (found.isErr() && !used.has(name)) continue
      const login = yield* found
      const rclone = backup.repository?.startsWith('rclone:') ? await rcloneFile(autopilot) : {}
      logins.set(name, {...rclone, ...login})
    }

    return ok(logins)
  })
}

/** Guests are backed up to a Proxmox storage. Their copies go to a repository if the destination names no storage. */
function usesRepository({destination: {backup, isPrimary}, service}: Target): boolean {
  if (repositoryAddress(backup) === undefined) return false
  return !isInCluster(service) || (!isPrimary && backup.storage === undefined)
}

/** Returns the variable that names rclone's config file, which holds its logins and encryption passwords. */
async function rcloneFile({programs}: Autopilot): Promise<Login> {
  const output = await programs.run({command: 'rclone', args: ['config', 'file']})
  const file = output.unwrapOr('').trimEnd().split('\n').at(-1)
  return file ? {RCLONE_CONFIG: file} : {}
}

/**
 * Records that the current passwords are in a recovery kit.
 * @param keys the fingerprints of the encryption keys in the kit, by their storage
 */
export async function rememberKit(autopilot: Autopilot, keys: Readonly<Record<string, string>> = {}): Promise<void> {
  for (const [storage, fingerprint] of Object.entries(keys))
    autopilot.state.setRootId(`${PRINTED} ${storage}`, fingerprint)
  const digest = await digestOfPasswords(autopilot)
  if (digest !== undefined) autopilot.state.setRootId(PRINTED, digest)
}

/** True if a repository's password or other credentials were set or changed since the last recovery kit. */
export async function needsKit(autopilot: Autopilot): Promise<boolean> {
  const digest = await digestOfPasswords(autopilot)
  return digest !== undefined && autopilot.state.rootId(PRINTED) !== digest
}

/** Returns the names of the storages whose encryption key is in no recovery kit, so that only the nodes may have it. */
export function unprintedKeys({state}: Autopilot, storages: readonly StorageDefinition[]): string[] {
  return storages.flatMap(({options: {'encryption-key': key}, storage}) =>
    key === undefined || state.rootId(`${PRINTED} ${storage}`) === String(key) ? [] : storage,
  )
}

/** Returns a reminder for each secret that is not in a recovery kit yet. */
export async function kitReminders(autopilot: Autopilot): Promise<string[]> {
  const hasGuests = autopilot.settings.services.some((service) => service.backup && isInCluster(service))
  const pve = hasGuests ? (await autopilot.cluster()).unwrapOr(undefined) : undefined
  const storages = (await pve?.repository(StorageRepository).list().unwrapOr([])) ?? []
  return [
    ...((await needsKit(autopilot)) ? ['the password of a repository may be only on this computer'] : []),
    ...unprintedKeys(autopilot, storages).map((name) => `the encryption key of ${name} may be only on the nodes`),
  ].map((text) => `${text}; to print it: homelab autopilot recovery-kit`)
}

/** Leaves out generated passwords: they are stored next to their repository, so they survive whenever it does. */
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
  // A slow hash protects short passwords against guessing.
  return secrets.flat().length === 0
    ? undefined
    : scryptSync(JSON.stringify(secrets.flat()), PRINTED, 32).toString('hex')
}

/** Reads a certificate, key or other small file. Returns undefined for large files, such as the system's CA bundle. */
export function smallText(file: string): string | undefined {
  if (!path.isAbsolute(file)) return undefined
  const stats = fs.statSync(file, {throwIfNoEntry: false})
  return stats?.isFile() === true && stats.size <= MAX_BYTES ? utf8Text(fs.readFileSync(file)) : undefined
}
