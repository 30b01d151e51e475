import type {PveVersion} from '../../../src/schema/release.js'
import {loadSchema} from '../../../src/schema/schema.js'
import {routes} from '../../../src/simulator/api/routes.js'
import {findFixture, loadFixture} from '../../../src/simulator/fixtures/load.js'
import {frontDoorChecks} from '../../../src/simulator/front-door/checks.js'
import {PveError} from '../../../src/simulator/kernel/pve-error.js'
import {Router} from '../../../src/simulator/kernel/router.js'
import {openWorld, type World} from '../../../src/simulator/kernel/world.js'
import {quorumGate, ringDelay} from '../../../src/simulator/quorum/gate.js'

export type Answer = ReturnType<typeof JSON.parse>

type ApiParams = Readonly<Record<string, number | string>>

/** A simulated cluster without any network: calls go straight to its handlers. */
export interface ApiWorld {
  readonly world: World
  /** Returns the response's `data`, or throws the PveError. `as` sends the request as another user. */
  call(method: string, path: string, params?: ApiParams, as?: string): Promise<Answer>
  /** Returns the error message of a call, including any parameter errors. */
  failure(method: string, path: string, params?: ApiParams, as?: string): Promise<string>
  /** Starts a task and waits for it: its exit status. */
  task(method: string, path: string, params?: ApiParams, as?: string): Promise<string>
  /** Uploads an ISO image to the storage `local`, and waits for the task. */
  uploadIso(filename: string, content: Buffer): Promise<void>
  /** The log of the last task. */
  log(): readonly string[]
  close(): void
}

/** Creates a simulated cluster from a fixture. Tasks finish immediately unless time is `stepped`. */
export function openApiWorld(
  fixture: string,
  {
    version = '8.4',
    user = 'root@pam!t1',
    via,
    time = 'instant',
  }: {version?: PveVersion; user?: string; via?: string; time?: 'instant' | 'stepped'} = {},
): ApiWorld {
  const world = openWorld(loadSchema(version), {kind: time})
  loadFixture(world, fixture, findFixture(fixture))
  return apiOn(world, user, via)
}

/** Calls the handlers of an existing world, such as that of a running simulator. */
export function apiOn(world: World, user: string, via?: string): ApiWorld {
  const router = new Router(routes, frontDoorChecks, {before: quorumGate, delay: ringDelay})
  const node = via ?? [...world.store.of('nodes').keys()][0]!
  let last = ''
  const api: ApiWorld = {
    world,
    async call(method, path, params = {}, as = user) {
      const result = await router.handle(world, {method, path, params, user: as, via: node})
      return 'data' in result ? result.data : String(result.content)
    },
    async failure(method, path, params, as) {
      try {
        await api.call(method, path, params, as)
      } catch (error) {
        if (!(error instanceof PveError)) throw error
        return [String(error.status), error.message, ...Object.entries(error.errors ?? {}).flat()].join(' ')
      }

      return 'no failure'
    },
    async task(method, path, params, as) {
      last = String(await api.call(method, path, params, as))
      await world.tasks.ended(last)
      return world.tasks.get(last)?.status ?? 'no such task'
    },
    async uploadIso(filename, content) {
      const upload = {filename, size: content.length, head: content, path: '/var/tmp/pveupload-0', digest: () => ''}
      const request = {method: 'POST', path: `/nodes/${node}/storage/local/upload`, params: {content: 'iso', filename}}
      const result = await router.handle(world, {...request, upload, user, via: node})
      if ('data' in result) await world.tasks.ended(String(result.data))
    },
    log: () => world.tasks.log(last) ?? [],
    close: () => world.close(),
  }
  return api
}
