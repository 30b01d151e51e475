import sinon from 'sinon'
import type {FixtureStorage} from '../../../src/simulator/fixtures/fixture.js'
import type {ApiResult} from '../../../src/simulator/kernel/router.js'
import type {Simulator} from '../../../src/simulator/start-simulator.js'
import {storageType, TYPES} from '../../../src/simulator/storage/types.js'

const NEW_FIELD = 'novel-field'
export const NEW_KEY = 'novel-key'

/** A storage of a type that no release has. */
export const NEW_STORAGE: FixtureStorage = {
  storage: 'crystal',
  type: 'crystalfs',
  content: ['images', 'rootdir'],
  shared: 1,
  totalBytes: 1e12,
}

/** Answers whose keys are data: configuration keys or privileges. */
const WITHOUT_FIELDS = /\/(?:qemu|lxc)\/\d+\/(?:snapshot\/[^/]+\/)?config$|^\/access\/(?:permissions|roles\/.*)$/

/**
 * Makes a simulator play an invented Proxmox VE 11.0. Every answer has an unknown field, and every guest has an
 * unknown key, which can be removed. `sinon.restore()` ends it.
 */
export function playNextRelease({router, world}: Simulator): void {
  sinon.define(TYPES, 'crystalfs', storageType('rbd'))
  const find = world.schema.find.bind(world.schema)
  sinon.replace(world.schema, 'find', (method, template) => {
    const found = find(method, template)
    if (found === undefined || !/\/(?:qemu|lxc)(?:\/\{vmid\}\/config)?$/.test(template)) return found

    const properties = {...found.parameters.properties, [NEW_KEY]: {type: 'string', optional: 1 as const}}
    return {...found, parameters: {...found.parameters, properties}}
  })

  const seen = new Set<number>()
  const addKeyToNewGuests = (): void => {
    const guests = world.store.of('guests')
    for (const vmid of seen) if (!guests.has(vmid)) seen.delete(vmid)

    for (const {config, vmid} of guests.values()) {
      if (seen.has(vmid) || config['lock'] !== undefined) continue

      seen.add(vmid)
      guests.update(vmid, {config: {...config, [NEW_KEY]: 'on'}})
    }
  }

  const handle = router.handle.bind(router)
  sinon.replace(router, 'handle', (_world, request, found) => {
    addKeyToNewGuests()
    const {params, path} = request
    // The simulator leaves keys that it does not know to root@pam, but anybody may remove this one.
    const user = String(params['delete']).split(',').includes(NEW_KEY) ? 'root@pam' : request.user
    const rewrite = <T extends object>(result: T): T =>
      'data' in result ? {...result, data: asNextRelease(path, result.data)} : result
    const result = handle(world, {...request, user}, found)
    return result instanceof Promise ? result.then(rewrite) : rewrite(result as ApiResult)
  })
}

function asNextRelease(path: string, data: unknown): unknown {
  if (Array.isArray(data)) return data.map((row) => asNextRelease(path, row))
  if (typeof data !== 'object' || data === null || WITHOUT_FIELDS.test(path)) return data

  const version = path.endsWith('/version') ? {release: '11.0', version: '11.0.1'} : {}
  return {...data, ...version, [NEW_FIELD]: 'novel'}
}
