import {ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import type * as z from 'zod/mini'
import type {MachineClass} from '../../config/configuration.js'
import type {LocatedValues} from '../../config/format/parse-checked.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import {fail, type Failure} from '../../domain/failure.js'
import {parsePublicKeys} from '../../domain/text/ssh-key.js'
import {closest} from '../../domain/text/suggest.js'
import type {GuestBatch} from '../../services/create/request.js'
import type {VariableFlags} from '../guest-config/variable-flags.js'
import type {AccessFlags, AccessInput} from './access-flags.js'
import {readGuestSpecs} from './description-file.js'
import type {GuestFileOptions} from './description.js'
import type {CreationFlags} from './guest-options.js'
import type {UserDataFlags} from './user-data-flag.js'

/** Sources that a command reads the request from. */
export interface GuestCreateInput extends AccessInput {
  readonly environment: AppEnvironment
}

/** The guests to create. */
export interface GuestBatches<R> {
  readonly batches: readonly GuestBatch<R>[]
  /** True if the result is a list, even for a single guest. */
  readonly several: boolean
}

/** Flags that are not options of the guest. */
export type ReadFlags = AccessFlags & Partial<CreationFlags> & UserDataFlags & VariableFlags

/** The options on the command line, and how to merge them with those of a file. */
interface OptionSources<Options> {
  readonly typed: Options
  readonly schema: z.ZodMiniType<Options>
  readonly merge: (typed: Options, file: Options) => Options
  readonly flags: ReadFlags
}

/** The merged options of a guest, and the machine class that they name. */
interface OptionsWithClass<Options> {
  readonly options: Options
  readonly machineClass?: MachineClass
}

/**
 * Reads the file and the machine classes, and makes a batch of each description. Fails with `usage` for an invalid file
 * or conflicting flags, and otherwise like `machineClassNamed`.
 * @param readInputs reads the sources of other flags, e.g. a password from stdin. It is called after the file was
 * checked, so that users do not type a password in vain
 */
export function readBatches<Options extends GuestFileOptions, Inputs, R>(
  {flags, merge, schema, typed}: OptionSources<Options>,
  {runtime, environment}: GuestCreateInput,
  readInputs: () => ResultAsync<Inputs, Failure>,
  buildRequest: (guest: OptionsWithClass<Options>, inputs: Inputs) => Result<R, Failure>,
): ResultAsync<GuestBatches<R>, Failure> {
  return safeTry(async function* () {
    yield* checkStdin(flags)

    const noFile: LocatedValues<Options> = {values: [{} as Options], several: false}
    const file = flags.file === undefined ? noFile : yield* readGuestSpecs(flags.file, schema, runtime)
    yield* checkShared(typed, file.values.length, flags.file)

    const guests = yield* ResultAsync.combine(file.values.map((spec) => withClass(merge(typed, spec), environment)))
    const several = file.several || guests[0]?.options.count !== undefined
    if (several && flags.wait === false) {
      return fail('usage', '--no-wait is for a single guest', {
        hint: 'Leave --no-wait out',
        details: {field: '--no-wait'},
      })
    }

    const inputs = yield* readInputs()
    const batches: GuestBatch<R>[] = []
    for (const guest of guests) {
      const request = yield* buildRequest(guest, inputs)
      const {count} = guest.options
      batches.push(count === undefined ? {request} : {request, count})
    }

    return ok({batches, several})
  })
}

/** Refuses to use stdin for two flags. */
function checkStdin({file, ...flags}: ReadFlags): Result<void, Failure> {
  const readsLogin = flags['password-stdin'] === true || (flags['ssh-key'] ?? []).includes('-')
  if (flags['env-from']?.includes('-') && (file === '-' || readsLogin || flags['user-data'] === '-')) {
    return fail('usage', 'stdin can only be used once', {
      hint: 'Use a file: --env-from FILE',
      details: {field: '--env-from'},
    })
  }

  if (flags['user-data'] === '-' && (file === '-' || readsLogin)) {
    return fail('usage', 'stdin can only be used once', {
      hint: 'Use a file: --user-data FILE',
      details: {field: '--user-data'},
    })
  }

  return file === '-' && readsLogin
    ? fail('usage', 'stdin can only be used once', {
        hint: 'Use a file: -f FILE',
        details: {field: '--file'},
      })
    : ok(undefined)
}

/** Refuses a name or VMID on the command line if the file describes several guests. */
function checkShared({name, vmid}: GuestFileOptions, guests: number, file = ''): Result<void, Failure> {
  if (guests === 1 || (name === undefined && typeof vmid !== 'number')) return ok(undefined)

  const field = name === undefined ? '--vmid' : 'NAME'
  return fail('usage', `${field} is for one guest, but ${file} describes ${guests}`, {
    hint: `Set it for each guest in the file`,
    details: {field, guests},
  })
}

/** Loads the machine class of a guest, and applies its count. Fails like `machineClassNamed`. */
export function withClass<Options extends GuestFileOptions>(
  options: Options,
  environment: AppEnvironment,
): ResultAsync<OptionsWithClass<Options>, Failure> {
  if (options.class === undefined) return okAsync({options})
  return machineClassNamed(environment, options.class).map((machineClass) => {
    const count = options.count ?? machineClass.count
    return {options: {...options, ...(count !== undefined && {count})}, machineClass}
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
