import {ok, safeTry} from 'neverthrow'
import {fail} from '../../../domain/failure.js'
import type {FoundService, HostKind} from '../host-kind.js'

/** Discovers the VMs on an ESXi host. The user specifies the host as `esxi:[USER@]ADDRESS`. */
export const esxi: HostKind = {
  prefix: 'esxi:',
  async find(target, _programs, _pluginOf, setup) {
    return safeTry(async function* () {
      if (setup === undefined) return fail('not-supported', 'only autopilot init can add an ESXi host')

      const {discoverVms} = await import('./discovery.js')
      const {declare, host} = yield* setup.esxiLogin(target)
      const {invalid, vms} = yield* discoverVms(host, setup.clock, setup.signal)
      for (const name of invalid) await setup.warn(`${host.name} reports ${name} as invalid, so it was not added`)

      const declaration = vms.length === 0 ? undefined : declare()
      return ok(
        vms.map(({isRunning, name, uuid}): FoundService => ({
          type: 'esxi',
          name,
          nameSetting: 'vm',
          settings: {esxi_host: host.name, uuid},
          // A VM that is powered off now is probably meant to be off, so it is not monitored.
          ...(!isRunning && {options: {health_checks: []}}),
          ...(declaration !== undefined && {declaration}),
          matches: ({esxi: vm}) =>
            vm?.host.name === host.name && (vm.uuid === undefined ? vm.vm === name : vm.uuid === uuid),
        })),
      )
    })
  },
}
