import type {Interfaces} from '@oclif/core'
import {ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {withLoginUser} from '../../domain/guest-config/user-data-accounts.js'
import {parseUserData, type UserData} from '../../domain/guest-config/user-data.js'
import {hasAgent} from '../../domain/restore-test/boot-watch.js'
import type {VmCreateRequest} from '../../services/create/request.js'
import {readStdin, readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import type {containerFlags} from './container-options.js'
import type {vmFlags} from './vm-options.js'

export type UserDataFlags = Partial<
  Pick<Interfaces.InferredFlags<typeof containerFlags | typeof vmFlags>, 'print-native' | 'user-data'>
>

/** Reads the file of `--user-data`, or stdin for `-`. Fails with `usage` if it is unreadable or invalid. */
export function readUserData(
  flags: UserDataFlags,
  runtime: Runtime,
  parse = parseUserData,
): ResultAsync<UserData | undefined, Failure> {
  const path = flags['user-data']
  if (path === undefined) return okAsync(undefined)
  if (flags['print-native'] === true) {
    return failAsync('usage', '--user-data has no native command', {hint: 'Use --dry-run instead of --print-native'})
  }

  // The error for a missing file would print the text, with its secrets.
  if (path.includes('\n')) {
    return failAsync('usage', '--user-data takes a file, not its content', {hint: 'Use a path, or - for stdin'})
  }

  const [read, source] = path === '-' ? [readStdin(runtime), 'stdin'] : [readTextFile(path), path]
  return read.andThen((text) => new ResultAsync(parse(text, source)))
}

/**
 * Makes a VM start with the user's file. Fails with `usage` if that file would replace a requested login.
 * @param agentTimeoutMs the value of `--timeout`
 */
export function withUserData(
  request: VmCreateRequest,
  file: UserData | undefined,
  agentTimeoutMs: number | undefined,
): Result<VmCreateRequest, Failure> {
  if (file === undefined) return ok(request)

  const {cloudInit, hardware, password, source} = request
  // An installer reads the file itself, and the system that it installs starts much later.
  const isUnchanged = file.format === 'other' || source.kind === 'iso' || source.kind === 'empty'
  if (isUnchanged && (cloudInit.user ?? cloudInit.sshKeys ?? password) !== undefined) {
    return fail('usage', '--user-data is passed on unchanged, so a user, SSH key or password would have no effect', {
      hint: 'Set the login in the file. Only cloud-init files for a template or an image are merged',
      details: {field: 'user-data'},
    })
  }

  const installsAgent = !isUnchanged && hasAgent({agent: '1', ...hardware.options})
  return withLoginUser(isUnchanged ? {...file, format: 'other'} : file, cloudInit.user).map((userData) => ({
    ...request,
    cloudInit: {...cloudInit, ...defined({user: userData.loginUser})},
    start: true,
    firstBoot: {agentTimeoutMs, installsAgent, isTemplate: false, userData},
  }))
}
