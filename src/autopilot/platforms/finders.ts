import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Programs} from '../core/programs/program.js'
import type {RemoteHost} from '../core/programs/remote-host.js'
import type {Found, ServiceKind} from './service-kind.js'

type TypedFound = Found & {readonly type: string}

/**
 * Discovers services of the given types on a host. The discovery scripts run as one shell script, in the given order.
 */
export function findServices(
  kinds: readonly ServiceKind[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<TypedFound[], Failure> {
  return safeTry(async function* () {
    const script = compact(kinds.map(({finder}) => finder?.script)).join('\n')
    const printed = yield* await programs.run({command: 'sh', args: ['-c', script], host})
    const services: TypedFound[] = []
    for (const line of trimmedLines(printed)) {
      const [, type = '', identifier = ''] = /^(\w+) +(.*)$/.exec(line) ?? []
      const finder = kinds.find((kind) => kind.type === type)?.finder
      const found = finder === undefined ? [] : yield* finder.read(identifier, host, programs)
      services.push(...found.map((service) => ({type, ...service})))
    }

    return ok(services)
  })
}
