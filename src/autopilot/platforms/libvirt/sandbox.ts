import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {CONSOLE_LENGTH, WATCH_MINUTES, watchBoot} from '../../../domain/restore-test/boot-watch.js'
import {testGuestName} from '../../../domain/restore-test/test-guest.js'
import {formatSize} from '../../../domain/text/size.js'
import {isShellRefused} from '../../../repositories/failure.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {OriginalGuestFacts, Sandbox, TestGuest} from '../../core/drivers/restorer.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isReplicaAtFault} from '../files/unpack.js'
import {GuestAgent} from './agent.js'
import {hasAgentChannel} from './definition.js'
import {isHostFault} from './libvirt-messages.js'
import {CONSOLE_LOG, type NewGuest} from './new-definition.js'
import {checkAllowed, createGuest, deleteGuest, markOf, planGuest} from './new-guest.js'
import {domainOf, runOfTestGuest, type Domain} from './virsh.js'
import {textAt} from './xml.js'

type Identity = Pick<NewGuest, 'firmware' | 'folder' | 'isIsolated' | 'name' | 'uuid'>

/** Runs restore tests for a libvirt VM by booting its backups on the same host. */
export function domainSandbox(service: ServiceSettings, autopilot: Autopilot): Omit<Sandbox, 'form' | 'scope'> {
  const original = domainOf(service, autopilot.programs)
  const {host} = original
  const agentOf = (uuid: string): GuestAgent => new GuestAgent(host, uuid, autopilot.timing, autopilot.signal)

  function testGuest(guest: Identity): TestGuest {
    const domain = host.domain(guest.name)
    return {
      name: guest.name,
      label: guest.name,
      isolate: () => checkAllowed(host, guest),
      start: () => start(domain),
      watch: (signal) => watch(domain, guest.folder, autopilot, signal),
      execute: (script) => agentOf(guest.uuid).execute(script),
      delete: () => deleteGuest(host, guest.name),
    }
  }

  function list(isSelected: (run: string) => boolean): ResultAsync<TestGuest[], Failure> {
    return safeTry(async function* () {
      const guests: TestGuest[] = []
      for (const name of yield* host.domainNames()) {
        const run = runOfTestGuest(name)
        if (run === undefined || !isSelected(run)) continue

        const definition = yield* host.domain(name).persistent()
        const mark = markOf(definition)
        if (mark?.run !== run) continue

        guests.push(
          testGuest({name, uuid: textAt(definition, 'uuid'), folder: mark.folder, firmware: [], isIsolated: true}),
        )
      }

      return ok(guests)
    })
  }

  function prepare(): ResultAsync<OriginalGuestFacts, Failure> {
    const unknown: OriginalGuestFacts = {shell: 'unknown'}
    return safeTry<OriginalGuestFacts, Failure>(async function* () {
      const definition = yield* original.persistentIfExists()
      if (definition === undefined) return ok(unknown)
      if (!hasAgentChannel(definition)) return ok({silent: 'the VM has no guest agent'})
      if ((yield* original.state()) !== 'running') return ok(unknown)

      const agent = agentOf(textAt(definition, 'uuid'))
      if ((await agent.ping()).isErr()) return ok({silent: "the VM's guest agent does not answer"})

      const ran = await agent.execute('true')
      if (ran.isOk()) return ok({})
      return ok({shell: isShellRefused(ran.error) ? 'refused' : 'unknown'})
    })
  }

  return {
    // Treat an unreachable host as having no test VMs, so that other services can still be tested. The restore tests on
    // that host report the outage.
    list: (isSelected) =>
      list(isSelected).orElse((failed) => (failed.kind === 'unreachable' ? okAsync([]) : err(failed))),
    prepare,
    restore: (run, data) =>
      planGuest(service, original, `${testGuestName(service.name)}-${run}`, true)
        .andThen((guest) => createGuest(host, guest, data, run).map(({lacks}) => ({...testGuest(guest), lacks})))
        .mapErr((failed) => (failed.kind === 'refused' || isReplicaAtFault(failed) ? failed : notTestable(failed))),
  }
}

/** Starts a test VM. Fails with `no-capacity` if memory is short, so that the kernel does not kill another VM. */
function start(domain: Domain): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    // Convert the memory sizes to bytes. libvirt and the kernel both report them in KiB.
    const neededBytes = Number(textAt(yield* domain.persistent(), 'memory')) * 1024
    const freeBytes = Number(/^MemAvailable:\s+(\d+)/m.exec(yield* domain.host.shell('cat /proc/meminfo'))?.[1]) * 1024
    if (neededBytes > freeBytes) {
      return fail(
        'no-capacity',
        `the VM needs ${formatSize(neededBytes)} of memory, but only ${formatSize(freeBytes)} are free`,
      )
    }

    yield* domain.virsh('start').mapErr((failed) => (isHostFault(failed) ? notTestable(failed) : failed))
    return ok()
  })
}

/**
 * Watches a test VM boot. If neither the guest agent nor the console responds, the test is inconclusive, because the
 * state "running" does not prove a boot: the VM might be stuck in its boot loader.
 */
function watch(domain: Domain, folder: string, {timing}: Autopilot, signal: AbortSignal): ResultAsync<string, Failure> {
  const args = [String(CONSOLE_LENGTH), `${folder}/${CONSOLE_LOG}`]
  const vm = {
    hasStopped: async () => (await domain.state().unwrapOr('running')) !== 'running',
    readConsole: () => domain.host.shell('tail -c "$1" -- "$2"', args).unwrapOr(''),
  }
  return safeTry(async function* () {
    const seen = yield* await watchBoot(vm, timing, signal)
    if (seen !== undefined) return ok(seen)

    const message = `the VM was restored and ran for ${WATCH_MINUTES} minutes, but showed no sign that it has booted`
    const hint = 'Install the QEMU guest agent in the VM, or enable a login on its first serial port'
    return err(notTestable(failure('check-failed', message, {hint})))
  })
}
