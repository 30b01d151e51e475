import {fanOut, successfulValues} from '../../services/operation/fan-out.js'
import type {Autopilot} from '../core/autopilot.js'
import type {AutopilotSettings, ServiceSettings} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import {ClusterReads} from '../platforms/proxmox/reads.js'
import {updateObstacle} from '../platforms/proxmox/update-obstacles.js'
import type {AccessNeeds} from './deploy/needs.js'

const READS = 8

/** Names the VMs in which `updates.services: all` runs programs as root. Returns undefined if there can be none. */
function rootAccessText(vms: readonly string[], includesFutureVms: boolean): string | undefined {
  const names = [...vms, ...(includesFutureVms ? ['any VM that you create later'] : [])]
  if (names.length === 0) return undefined
  return `updates.services: all runs programs as root, through the guest agent, in: ${names.join(', ')}. To leave a VM out, add it to updates.except`
}

/** Names the VMs that the rule opens to the token of a deployed autopilot. */
export function ruleAccessText(
  {guests, services, updates}: AutopilotSettings,
  {facts}: AccessNeeds,
): string | undefined {
  const vms = services.filter(({name, type}) => type === 'vm' && facts.guests.get(name)?.isSkippedByRule === false)
  return (
    updates.rule &&
    rootAccessText(
      vms.map(({name}) => name),
      guests !== undefined,
    )
  )
}

/** Tells which VMs a new rule reaches, and which guests it skips. */
export async function describeUpdateRule(autopilot: Autopilot): Promise<string[]> {
  const {installation, settings, signal} = autopilot
  const guests = settings.services.filter(
    (service) =>
      isInCluster(service) &&
      !service.isGone &&
      service.whyNotUpdated === undefined &&
      (service.update === undefined || service.update.isByRule === true),
  )
  const inspect = async (service: ServiceSettings) =>
    (await autopilot.cluster()).asyncAndThen((pve) => {
      const reads = ClusterReads.of(pve, autopilot)
      return reads
        .guest(service)
        .andThen((guest) => updateObstacle(pve, guest, installation, reads))
        .map((obstacle) => ({name: service.name, obstacle}))
    })
  const inspected = successfulValues(await fanOut(guests, ({name}) => name, inspect, {parallel: READS, signal}))
  const skipped = inspected.filter(({obstacle}) => obstacle !== undefined && !obstacle.isTemporary)
  const vms = guests.filter(({name, type}) => type === 'vm' && !skipped.some((other) => other.name === name))
  const access = rootAccessText(
    vms.map(({name}) => name),
    settings.guests !== undefined,
  )
  return [
    ...(access === undefined ? [] : [access]),
    ...skipped.map(
      ({name, obstacle}) =>
        `updates ${obstacle?.isListed ? 'are only listed for' : 'skip'} ${name}: ${obstacle?.reason}`,
    ),
  ]
}
