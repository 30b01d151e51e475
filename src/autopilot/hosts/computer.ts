import {ok, safeTry} from 'neverthrow'
import {trimmedLines} from '../../domain/text/lines.js'
import {hostOf} from '../programs/program.js'
import {SERVICES} from '../services/list.js'
import type {FoundService, HostKind} from './kind.js'

/** This computer, or another one that is reached through SSH, with what the kinds of services find there. */
export const computer: HostKind = {
  prefix: '',
  async find(name, programs) {
    return safeTry(async function* () {
      const host = name === 'localhost' ? undefined : hostOf(name)
      const script = SERVICES.flatMap(({finder}) => finder?.script ?? []).join('\n')
      const printed = yield* await programs.run({command: 'sh', args: ['-c', script], host})
      const services: FoundService[] = []
      for (const line of trimmedLines(printed)) {
        const [, type = '', place = ''] = /^(\w+) +(.*)$/.exec(line) ?? []
        const finder = SERVICES.find((kind) => kind.type === type)?.finder
        const found = finder === undefined ? [] : yield* finder.read(place, host, programs)
        services.push(...found.map((service) => ({type, ...service, ...(host !== undefined && {host: name})})))
      }

      return ok(services)
    })
  },
}
