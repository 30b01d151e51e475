import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Clock} from '../../../domain/time/clock.js'
import {Esxi} from './api/client.js'
import {EsxiSession} from './api/session.js'
import {listVms, type EsxiInventory} from './api/vms.js'
import {testRunOf} from './restore/sandbox.js'
import type {EsxiHost} from './settings.js'

/**
 * Lists the VMs that can become services: all except for templates and the VMs of restore tests. Fails if a request to
 * the ESXi host fails.
 */
export function discoverVms(host: EsxiHost, clock: Clock, signal: AbortSignal): ResultAsync<EsxiInventory, Failure> {
  const session = new EsxiSession(host, clock)
  return session.hold(() =>
    safeTry(async function* () {
      const {invalid, vms} = yield* listVms(new Esxi(session, signal))
      const wanted = vms.filter(({isTemplate, vmx}) => !isTemplate && testRunOf(vmx.path.split('/')[0]!) === undefined)
      return ok({invalid, vms: wanted})
    }),
  )
}
