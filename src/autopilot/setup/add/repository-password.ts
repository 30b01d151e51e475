import path from 'node:path'
import type {BaseCommand} from '../../../cli/base-command.js'
import {textFlag} from '../../../cli/flags.js'
import {secretFrom} from '../../../cli/terminal/secret.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Secret} from '../../../domain/text/secret.js'
import {variablesOf} from '../../core/config-context.js'
import {storageVariables, withoutOtherStorages} from '../../core/programs/environment.js'
import {localPath} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {resticReports} from '../../core/programs/restic-messages.js'
import {withoutLogin} from '../../core/settings/location.js'
import {variablesFromShell} from '../../destinations/restic/login.js'
import {FIRST_REQUEST_TIMEOUT_MS, READ_CONFIG} from '../../destinations/restic/repository.js'
import {Restic} from '../../destinations/restic/restic.js'
import {PendingPassword} from './copy.js'
import type {DestinationAddress} from './destination.js'

export const environmentFileFlag = textFlag('File with credentials for restic, one NAME=value per line.', 'FILE')

/** The flags that open the restic repository of `--root`. */
export const rootLoginFlags = {
  'password-file': textFlag('Read the password of the repository in --root from this file (- for stdin).', 'FILE'),
  'environment-file': environmentFileFlag,
}

const MAX_ATTEMPTS = 3

interface PasswordRequest {
  readonly destination: DestinationAddress
  /** The flag that names the password file, and its value. */
  readonly flag: '--copy-password-file' | '--password-file'
  readonly file: string | undefined
  readonly flags: {readonly 'environment-file'?: string | undefined; readonly 'skip-test'?: boolean | undefined}
}

/**
 * Returns the password from the file, or asks for it if the destination already has a restic repository. Returns
 * undefined if a generated password will do. Ends the command with `conflict` if the password is wrong, or cannot be
 * asked for. Other problems of the repository are left to `checkDestination`.
 */
export async function repositoryPassword(
  command: BaseCommand,
  programs: Programs,
  request: PasswordRequest,
): Promise<Secret | undefined> {
  const {destination, file, flag, flags} = request
  const {address, repository} = destination
  const given = file === undefined ? undefined : await command.unwrap(secretFrom(flag, file, command.runtime))
  if (repository === undefined) return given

  const name = withoutLogin(repository)
  const isWrong = async (password: Secret): Promise<boolean> =>
    flags['skip-test'] !== true && isRejected(command, programs, {repository, password}, flags['environment-file'])
  const wrongPassword = `the password does not open the restic repository ${name}`
  if (given !== undefined) {
    if (!(await isWrong(given))) return given
    return command.fail('conflict', `${flag}: ${wrongPassword}`, {hint: 'Use the password that it was created with'})
  }

  // An earlier attempt may have created the repository with the generated password.
  const pending = new PendingPassword(address, command.environment)
  const isUnknown = path.isAbsolute(repository) && !pending.isSaved
  if (!isUnknown && !(await isWrong(pending.value))) return undefined

  if (!command.prompt.possible) {
    return command.fail('conflict', `${name} is an existing restic repository, and needs its password`, {
      hint: prose`To use it, add ${flag} FILE. To bring back a lost autopilot from it instead: ${homelab`autopilot recover`}`,
    })
  }

  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const typed = await command.unwrap(command.prompt.secret(`Password of the existing repository ${name}:`, flag))
    if (typed.reveal() !== '' && !(await isWrong(typed))) return typed
    if (attempt < MAX_ATTEMPTS) command.note(wrongPassword)
  }

  return command.fail('conflict', wrongPassword, {hint: 'Use the password that it was created with'})
}

export function copiedPasswordNote(file: string): string {
  return `copied the repository password to ${file}. If you change the password, update that file`
}

/** True if restic finds a repository, and the password does not open it. Writes nothing. */
async function isRejected(
  command: BaseCommand,
  programs: Programs,
  {password, repository}: {readonly password: Secret; readonly repository: string},
  environmentFile: string | undefined,
): Promise<boolean> {
  const {environment, runtime} = command
  const read =
    environmentFile === undefined
      ? undefined
      : variablesOf(localPath(environmentFile, environment), {...environment, file: environment.cwd, timeZone: 'UTC'})
  const variables =
    read === undefined
      ? await variablesFromShell(repository, storageVariables(environment.env), programs)
      : withoutOtherStorages(repository, command.unwrap(read()))
  const restic = new Restic({
    name: withoutLogin(repository),
    login: {...variables, RESTIC_PASSWORD: password.reveal(), RESTIC_REPOSITORY: repository},
    programs,
    clock: runtime,
    isImmutable: true,
    canLock: async () => false,
    explain: (failed) => failed,
    onLocked() {},
  })

  command.progress.start('open the repository')
  const opened = await restic.run([...READ_CONFIG, '--no-cache'], {stallMs: FIRST_REQUEST_TIMEOUT_MS})
  command.progress.stop()
  return opened.isErr() && resticReports(opened.error, 'wrong-password')
}
