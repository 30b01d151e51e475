import path from 'node:path'
import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {isSecretHeader} from '../../monitoring/checks/http-headers.js'

const repeated = {multiple: true, multipleNonGreedy: true} as const

export const headerFlags = {
  header: Flags.string({
    ...repeated,
    description: 'http: Request header that is no secret, such as Accept or Host. Can be repeated.',
    helpValue: 'NAME=VALUE',
  }),
  'header-file': Flags.string({
    ...repeated,
    description: 'http: Request header whose value the check reads from a file, such as a token. Can be repeated.',
    helpValue: 'NAME=FILE',
  }),
}

/** Returns the `headers` of a new check. Errors never repeat a flag's value, which may be a secret. */
export function headersFromFlags(
  type: string,
  flags: {readonly [K in keyof typeof headerFlags]: readonly string[] | undefined},
  cwd: string,
): Result<Record<string, unknown> | undefined, Failure> {
  const headers = new Map<string, unknown>()
  for (const flag of ['header', 'header-file'] as const) {
    for (const given of flags[flag] ?? []) {
      if (type !== 'http') return fail('usage', `--${flag} cannot be used with the type ${type}`)

      const [, name, value] = /^([^:=]+)[:=]\s*(.+)$/.exec(given) ?? []
      if (name === undefined || value === undefined) {
        return fail('usage', `--${flag} needs a name and a value`, {
          hint: `Write --${flag} NAME=${flag === 'header' ? 'VALUE' : 'FILE'}`,
        })
      }

      if (flag === 'header' && isSecretHeader(name)) {
        return fail('usage', `the header ${name} may be a secret, and other users can see command lines`, {
          hint: 'Save its value in a file that only you can read, and use --header-file NAME=FILE',
        })
      }

      headers.set(name, flag === 'header' ? value : {value_file: path.resolve(cwd, value)})
    }
  }

  return ok(headers.size === 0 ? undefined : Object.fromEntries(headers))
}
