import {ok, safeTry, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import type {Secret} from '../../../domain/text/secret.js'
import type {DraftChoices} from '../../config/draft.js'
import {yamlValues} from '../../config/insert.js'
import {existingText} from '../../config/load.js'
import {isSameAddress} from '../../core/backup-folder.js'
import {localPath} from '../../core/programs/paths.js'
import type {Fields} from '../../platforms/service-kind.js'
import {PendingPassword, REMOVABLE_MAX_AGE} from '../add/copy.js'
import {parseDestination, parseRoot, rootSetting, type DestinationAddress} from '../add/destination.js'
import {repositoryPassword} from '../add/repository-password.js'
import {keepSecret} from './choices.js'
import {CONTAINER_ROOT} from './container-disk.js'
import type {InitContext} from './context.js'
import type {AnswerFlags, InitFlags} from './flags.js'

/** The passwords that the user has given for `--root` and `--copy-to`. */
interface GivenPasswords {
  readonly root?: Secret | undefined
  readonly copy?: Secret | undefined
}

/** What decides the password of a restic repository in a new config file. */
interface Passwords extends GivenPasswords {
  /** The text of the existing config file, if it is being replaced. */
  readonly replaced: string | undefined
  /** False for a config that is only checked, whose passwords must not leave files behind. */
  readonly isSaved: boolean
  readonly environment: AppEnvironment
}

/** Reads the password files, and asks for the password of each existing repository that the replaced file lacks. */
export async function givenPasswords(init: InitContext, flags: InitFlags): Promise<GivenPasswords> {
  const {command} = init
  const {copy, root} = command.unwrap(destinationsIn(flags, command.environment))
  const read = async (
    destination: DestinationAddress | undefined,
    flag: '--copy-password-file' | '--password-file',
    file: string | undefined,
  ): Promise<Secret | undefined> => {
    if (destination === undefined || destination.key === 'storage') {
      const needed = flag === '--password-file' ? '--root' : '--copy-to'
      return file === undefined ? undefined : command.fail('usage', `${flag} needs a folder or repository in ${needed}`)
    }

    if (file === undefined && hasPassword(earlierEntry(destination, existingText(init.file)))) return undefined
    return repositoryPassword(command, init.programs(), {destination, flag, file, flags})
  }

  return {
    root: await read(root, '--password-file', flags['password-file']),
    copy: await read(copy, '--copy-password-file', flags['copy-password-file']),
  }
}

/** Returns the settings for `--root`, `--mount` and `--copy-to`. Fails like `parseDestination`. */
export function destinationChoices(
  flags: AnswerFlags,
  passwords: Passwords,
): Result<Pick<DraftChoices, 'copies' | 'password' | 'repository' | 'root'>, Failure> {
  return destinationsIn(flags, passwords.environment).map(({copy, root}) => {
    const password = root && rootLogin(root, flags, passwords)
    const encrypts = flags.encrypt === true || password !== undefined
    const copies = copy === undefined ? [] : [copyEntry(copy, flags, passwords, encrypts)]
    return {...(root && rootSetting(root)), password, copies}
  })
}

function destinationsIn({'copy-to': copyTo, mount, root}: AnswerFlags, environment: AppEnvironment) {
  return safeTry(function* () {
    const onDisk: DestinationAddress | undefined =
      mount === undefined ? undefined : {key: 'root', address: CONTAINER_ROOT}
    return ok({
      root: root === undefined ? onDisk : yield* parseRoot(root, environment),
      copy: copyTo === undefined ? undefined : yield* parseDestination(copyTo, environment),
    })
  })
}

/** @param encrypts true if the backups are encrypted, which they stay if the replaced config file had a password */
function copyEntry(copy: DestinationAddress, flags: AnswerFlags, passwords: Passwords, encrypts: boolean): Fields {
  const {address, key, repository = address} = copy
  const options = flags.removable ? {max_age: REMOVABLE_MAX_AGE} : {}
  if (key === 'storage') return {name: address, storage: address, ...options}

  const name = key === 'root' ? 'disk' : 'elsewhere'
  const needsPassword = (copy.repository ?? passwords.copy) !== undefined
  if (!needsPassword && !encrypts) return {name, root: address, ...options}

  // A new repository in the same folder would hide the existing copies. `status` warns about them instead.
  const earlier = earlierEntry(copy, passwords.replaced)
  if (!flags.encrypt && passwords.copy === undefined && 'root' in earlier) {
    return {...(earlier as Fields), name, ...options}
  }

  const password = passwordSetting('autopilot-copies', copy, passwords.copy, passwords)
  return {name, repository, ...password, ...variablesSetting(copy, flags, passwords), ...options}
}

/** Returns the settings that open the primary backups; undefined if they are not encrypted. */
function rootLogin(root: DestinationAddress, flags: AnswerFlags, passwords: Passwords): Fields | undefined {
  const needsPassword = (root.repository ?? passwords.root) !== undefined
  if (!needsPassword && !flags.encrypt && !hasPassword(earlierEntry(root, passwords.replaced))) return undefined

  const password = passwordSetting('autopilot-backups', root, passwords.root, passwords)
  return {...password, ...variablesSetting(root, flags, passwords)}
}

function variablesSetting({key}: DestinationAddress, flags: AnswerFlags, {environment}: Passwords): Fields {
  const file = flags['environment-file']
  return key === 'repository' && file !== undefined ? {environment_file: localPath(file, environment)} : {}
}

/**
 * Returns the config setting for a restic repository's password. If the config file being replaced already has this
 * repository, its password is reused, because a new one would not open it.
 */
function passwordSetting(
  name: string,
  destination: DestinationAddress,
  given: Secret | undefined,
  {environment, isSaved, replaced}: Passwords,
): Fields {
  const earlier = given === undefined ? earlierEntry(destination, replaced) : {}
  const reference = Object.entries(earlier).find(([key]) => key.startsWith('repository_password_'))
  if (reference !== undefined) return Object.fromEntries([reference]) as Fields

  const plain = earlier['repository_password']
  const password =
    typeof plain === 'string' ? plain : (given ?? new PendingPassword(destination.address, environment).value).reveal()
  return isSaved ? {repository_password_file: keepSecret(name, password, environment)} : {repository_password: password}
}

type Entry = Readonly<Record<string, unknown>>

function hasPassword(entry: Entry): boolean {
  return Object.keys(entry).some((key) => key.startsWith('repository_password'))
}

/** Searches the text of a config file for the entry of a destination. Works even if the file's settings are invalid. */
function earlierEntry({address, repository}: DestinationAddress, text = ''): Entry {
  const sections = yamlValues(text).map((config) => (config as {backup?: Entry} | null)?.backup)
  const entries = sections.flatMap((backup) => [backup, backup?.['copies']].flat()) as (Entry | undefined)[]
  const found = entries.find((entry) => {
    const own = entry?.['repository'] ?? entry?.['root']
    return typeof own === 'string' && (isSameAddress(address, own) || isSameAddress(repository, own))
  })
  return found ?? {}
}
