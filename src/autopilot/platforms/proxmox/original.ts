import {ok} from 'neverthrow'
import {hasAgent} from '../../../domain/restore-test/boot-watch.js'
import {FAILED_UNITS_IF_SYSTEMD} from '../../../domain/shell/node-commands.js'
import {isShellRefused} from '../../../domain/shell/shell-refused.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {AgentService} from '../../../services/shell/agent.js'
import type {OriginalGuestFacts} from '../../core/drivers/restorer.js'
import {GuestPrograms, type GuestAccess} from '../../core/programs/guest-programs.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'

/**
 * Collects facts about the original guest for a restore test, such as whether its guest agent responds. Also works if
 * the guest is stopped or deleted.
 */
export async function inspectOriginal(
  pve: Pve,
  access: GuestAccess,
  service: ServiceSettings,
): Promise<OriginalGuestFacts> {
  // The result to return if the original guest cannot be inspected. For a VM, we then do not know whether it has a
  // guest agent that can run commands.
  const unseen: OriginalGuestFacts = service.type === 'lxc' ? {failedUnits: []} : {failedUnits: [], shell: 'unknown'}
  const found = await pve.service(GuestService).find(...guestSelector(service))
  if (found.isErr()) return unseen
  const guest = found.value
  const config = await pve.repository(GuestRepository).config(guest)
  if (guest.type === 'qemu' && config.isOk() && !hasAgent(config.value))
    return {failedUnits: [], silent: "the VM's guest agent is disabled"}
  if (guest.status !== 'running') return unseen
  const answered = guest.type === 'qemu' ? await pve.service(AgentService).ping(guest) : ok(undefined)
  if (answered.isErr() && answered.error.details?.['reason'] === 'agent-not-answering')
    return {failedUnits: [], silent: "the VM's guest agent does not answer"}
  const failed = await new GuestPrograms(pve, access).run(guest, ['/bin/sh', '-c', FAILED_UNITS_IF_SYSTEMD])
  if (failed.isOk()) return {failedUnits: trimmedLines(failed.value)}
  // Unlike the test guest, the original container has no shell on its console, so it needs SSH.
  if (guest.type === 'lxc') return {failedUnits: [], isForbidden: true}
  if (failed.error.kind === 'permission')
    return {failedUnits: [], shell: answered.isOk() ? 'untried' : 'unknown', isForbidden: true}
  return {failedUnits: [], shell: isShellRefused(failed.error) ? 'refused' : 'unknown'}
}
