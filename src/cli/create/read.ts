import type * as z from 'zod/mini'
import {ok, Result, ResultAsync, okAsync} from 'neverthrow'
import {loadConfiguration} from '../../config/load-configuration.js'
import {fail, type Failure} from '../../domain/failure.js'
import {parsePublicKeys} from '../../domain/text/ssh-key.js'
import {closest} from '../../domain/text/suggest.js'
import {readGuestSpecs} from './description-file.js'

import type {MachineClass} from '../../config/configuration.js'
import type {Values} from '../../config/format/parse-checked.js'
import type {AppEnvironment} from '../../config/locations.js'
import type {GuestBatch} from '../../services/create/request.js'
import type {AccessFlags, AccessInput} from './access-flags.js'
import type {GuestFileOptions} from './description.js'
import type {UserDataFlags} from './user-data-flag.js'
import type {CreationFlags} from './guest-options.js'
import type {VariableFlags} from '../guest-config/variable-flags.js'

/** Sources that a command reads the request from. */
export interface GuestCreateInput extends AccessInput {
  readonly environment: AppEnvironment
}

/** The guests to create. */
export interface GuestCreateRequests<R> {
  readonly orders: readonly GuestBatch<R>[]
  /** True if the result is a list, even for a single guest. */
  readonly several: boolean
}

/** Flags that are not options of the guest. */
export type ReadFlags = AccessFlags & Partial<CreationFlags> & UserDataFlags & VariableFlags

/** The options on the command line, and how to merge them with those of a file. */
interface AskReader<A> {
  readonly typed: A
  readonly schema: z.ZodMiniType<A>
  readonly merge: (typed: A, file: A) => A
  readonly flags: ReadFlags
}

interface OptionReader<A> {
  readonly ask: A
  readonly machineClass?: MachineClass
}

/**
 * Reads the file and the machine classes, and creates a request for each guest. Fails with `usage` for an invalid file
 * or conflicting flags, and otherwise like `machineClassNamed`.
 * @param readMore reads the sources of other flags, e.g. a password from stdin. It is called after the file was
 * checked, so that users do not type a password in vain
 */
export function readOrders<A extends GuestFileOptions, M, R>(
  {flags, merge, schema, typed}: AskReader<A>,
  {runtime, environment}: GuestCreateInput,
  readMore: () => ResultAsync<M, Failure>,
  requestOf: (read: OptionReader<A>, more: M) => Result<R, Failure>,
): ResultAsync<GuestCreateRequests<R>, Failure> {
  const {file} = flags
  const readFile = (): ResultAsync<Values<A>, Failure> =>
    file === undefined ? okAsync({values: [{} as A], several: false}) : readGuestSpecs(file, schema, runtime)
  return checkStdin(flags)
    .asyncAndThen(readFile)
    .andThen(({several, values}) =>
      checkShared(typed, values.length, file)
        .asyncAndThen(() => ResultAsync.combine(values.map((spec) => withClass(merge(typed, spec), environment))))
        .andThen((asks) => checkWait(asks, several || asks[0]?.ask.count !== undefined, flags.wait))
        .andThen(({asks, several: all}) =>
          readMore()
            .andThen((more) =>
              Result.combine(
                asks.map((read) => {
                  const {count} = read.ask
                  return requestOf(read, more).map((request) => ({request, ...(count !== undefined && {count})}))
                }),
              ),
            )
            .map((orders) => ({orders, several: all})),
        ),
    )
}

/** Refuses to use stdin for two flags. */
function checkStdin({file, ...flags}: AskReader<unknown>['flags']): Result<void, Failure> {
  const readsLogin = flags['password-stdin'] === true || (flags['ssh-key'] ?? []).includes('-')
  if (flags['env-from']?.includes('-') && (file === '-' || readsLogin || flags['user-data'] === '-')) {
    return fail('usage', 'stdin can only be used once', {
      hint: 'Use a file: --env-from FILE',
      details: {field: '--env-from'},
    })
  }

  if (flags['user-data'] === '-' && (file === '-' || readsLogin))
    return fail('usage', 'stdin can only be used once', {
      hint: 'Use a file: --user-data FILE',
      details: {field: '--user-data'},
    })
  return file === '-' && readsLogin
    ? fail('usage', 'stdin can only be used once', {
        hint: 'Use a file: -f FILE',
        details: {field: '--file'},
      })
    : ok(undefined)
}

/** Refuses a name or VMID on the command line if the file describes several guests. */
function checkShared({name, vmid}: GuestFileOptions, guests: number, file = ''): Result<void, Failure> {
  const field = name === undefined ? (vmid === undefined ? undefined : '--vmid') : 'NAME'
  if (guests === 1 || field === undefined) return ok(undefined)
  return fail('usage', `${field} is for one guest, but ${file} describes ${guests}`, {
    hint: `Set it for each guest in the file`,
    details: {field, guests},
  })
}

/**
 * Loads the machine class of a guest, and applies its count. Fails with `usage` if `--no-wait` is used for several
 * guests, and otherwise like `machineClassNamed`.
 */
export function withClass<A extends GuestFileOptions>(
  ask: A,
  environment: AppEnvironment,
): ResultAsync<OptionReader<A>, Failure> {
  if (ask.class === undefined) return okAsync({ask})
  return machineClassNamed(environment, ask.class).map((machineClass) => {
    const count = ask.count ?? machineClass.count
    return {ask: {...ask, ...(count !== undefined && {count})}, machineClass}
  })
}

function checkWait<A>(
  asks: readonly OptionReader<A>[],
  several: boolean,
  wait = true,
): Result<{asks: readonly OptionReader<A>[]; several: boolean}, Failure> {
  if (wait || !several) return ok({asks, several})
  return fail('usage', '--no-wait is for a single guest', {
    hint: 'Leave --no-wait out',
    details: {field: '--no-wait'},
  })
}

/**
 * Checks the SSH keys in a guest file. Fails with `usage` for an invalid or private key.
 * @param field path of the keys in the file
 */
export function keysOfFile(
  keys: readonly string[] | undefined,
  field: string,
): Result<readonly string[] | undefined, Failure> {
  return keys === undefined ? ok(undefined) : parsePublicKeys(keys.join('\n'), field)
}

/**
 * Returns the machine class of `--class`. Fails with `not-found` for an unknown class, and with `config-invalid` for an
 * invalid configuration.
 */
export function machineClassNamed(environment: AppEnvironment, name: string): ResultAsync<MachineClass, Failure> {
  return loadConfiguration(environment).andThen(({machineClasses, files}) => {
    const found = Object.hasOwn(machineClasses, name) ? machineClasses[name] : undefined
    if (found !== undefined) return ok(found)
    const names = Object.keys(machineClasses)
    const near = closest(name, names)
    return fail('not-found', `machine class "${name}" not found`, {
      hint:
        names.length === 0
          ? `Add it under machineClasses in ${files[0] ?? 'the configuration'}`
          : `${near === undefined ? '' : `Did you mean "${near}"? `}The classes are: ${names.join(', ')}`,
      details: {class: name, classes: names},
    })
  })
}
