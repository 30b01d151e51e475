import {parseBackupVolume} from '../../../../domain/backup/backup.js'
import {defined} from '../../../../domain/defined.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {ALL_SERVICES} from '../../../backup/catalog/findings.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import {plannedOfflineMs} from '../../../backup/catalog/schedule.js'
import type {Survivor} from '../../../backup/catalog/survival.js'
import {assess, isUsable} from '../../../backup/catalog/verdict.js'
import {isRecentlyVerified, newestIntact} from '../../../backup/lookup.js'
import {bundledTargets} from '../../../backup/recovery-bundle.js'
import {whyNotImmutable} from '../../../backup/immutability.js'
import {THIS_MACHINE} from '../../../core/settings/location.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {bundleTargets, copyTargets, isEncrypted, type Target} from '../../../core/settings/target.js'
import type {Locations} from '../../survival/locations.js'
import {currentKits, unprintedKeys, type PrintedKit} from '../../kit/printed.js'
import {BypassFinder} from './reach.js'

const NO_CANDIDATE = 'no backup is on an immutable destination or a disconnected disk'

/** A backup that an attacker could not delete. */
interface SurvivingReplica {
  readonly target: Target
  readonly receipt: Receipt
  /** The reason why this backup might not be safe from an attacker. Absent if there is no such doubt. */
  readonly doubt?: string | undefined
}

/** The result of simulating an attack on one destination: a backup that would survive, or the reason why none would. */
type Outcome = SurvivingReplica | {readonly problem: string}

/** A recovery bundle or printed recovery kit from which `autopilot recover` can get the config file after an attack. */
interface RecoverySource {
  readonly name: string
  /** A hint that tells the user how to bring this recovery bundle or printed recovery kit up to date. */
  readonly update: string
  /**
   * True if the user would have a printed recovery kit when recovering this way. The kit holds the credentials of the
   * Proxmox storages.
   */
  readonly hasKit: boolean
  readonly hasPasswords: boolean
  /**
   * The backup copies that a recovery would know about from the saved config file, each as `service@destination`.
   * Undefined if an older homelab version saved that file.
   */
  readonly targets: readonly string[] | undefined
}

/**
 * Returns the backups that would survive if an attacker had root on this machine and used all of its credentials. A
 * backup survives if the attacker cannot delete it, and `recover` can open it from another machine.
 */
export async function survivorsOfCompromise(
  autopilot: Autopilot,
  services: readonly ServiceSettings[],
  locations: Locations,
): Promise<Survivor[]> {
  const {settings, timing} = autopilot
  const reach = await BypassFinder.read(autopilot, locations)
  const outcomesOf = (target: Target): Outcome[] =>
    target.destination.isImmutable ? onServer(autopilot, target, reach) : onOfflineDisk(autopilot, target, locations)
  const bundles = bundleTargets(settings)
    .flatMap(outcomesOf)
    .filter((outcome) => 'receipt' in outcome)
  const starts = recoverySources(bundles, await currentKits(autopilot))
  // Collect the destinations to suggest for `recovery-kit --destination`. Include local folders, even though an
  // attacker could erase them. Their printed kit is still useful, because it can contain the config file.
  const folders = bundleTargets(settings).filter(
    ({destination}) => destination.backup.repository?.startsWith('/') ?? true,
  )
  const kitSources = [...bundles.map(({target}) => target), ...folders].map(({destination}) => destination.name)

  function whyLocked({receipt, target}: SurvivingReplica): string | undefined {
    const {backup, name} = target.destination
    const storage = parseBackupVolume(receipt.id)?.storage
    const source = kitSources.find((other) => other === name) ?? kitSources[0]
    const printCommand = `homelab autopilot recovery-kit${source === undefined ? '' : ` --destination ${source}`}`
    if (storage !== undefined && unprintedKeys(autopilot, locations.cluster.storages).includes(storage))
      return `the encryption key of ${name} may exist only on the nodes; to print a recovery kit with the key: ${printCommand}`

    const opening = starts.filter(({hasKit, hasPasswords}) =>
      storage === undefined ? hasPasswords || !isEncrypted(backup) : hasKit,
    )
    // If a service now has `backup: false`, its old backups still count as recoverable. `autopilot recover` skips them,
    // but `backup restore` can restore them.
    if (opening.some(({targets}) => !target.service.backup || (targets?.includes(target.name) ?? true)))
      return undefined
    const [kitOrBundle] = opening
    if (kitOrBundle !== undefined)
      return `${kitOrBundle.name} does not yet record that this service has backups in ${name}; ${kitOrBundle.update}`
    if (storage === undefined && source !== name)
      return `${name} has no recovery bundle (config backup); to store it: homelab autopilot backup copy --to ${name}`
    if (source === undefined && bundleTargets(settings).length > 0)
      return `no recovery bundle (config backup) would survive a break-in, so a recovery could not find the backups in ${name}`
    return storage === undefined
      ? `no current recovery kit has the password of ${name}; to print a new kit: ${printCommand}`
      : `no current recovery kit has the connection details of ${name}; to print a new kit: ${printCommand}`
  }

  return services.map((service): Survivor => {
    const outcomes = copyTargets(settings, [service])
      .flatMap(outcomesOf)
      .map((outcome) => {
        const problem = 'receipt' in outcome ? whyLocked(outcome) : undefined
        return problem === undefined ? outcome : {problem}
      })
    const kept = outcomes.filter((outcome) => 'receipt' in outcome).sort((a, b) => b.receipt.time - a.receipt.time)
    const best = kept.find(({doubt}) => doubt === undefined) ?? kept[0]
    if (best === undefined) {
      const problems = outcomes.flatMap((outcome) => ('problem' in outcome ? outcome.problem : []))
      return {service: service.name, state: 'problem', isThere: false, problem: problems.join('; ') || NO_CANDIDATE}
    }

    const {doubt, receipt, target} = best
    return {
      service: service.name,
      state: doubt === undefined ? 'ok' : 'unknown',
      isThere: false,
      place: target.destination.name,
      time: new Date(receipt.time).toISOString(),
      ageSeconds: Math.max(0, Math.round((timing.now() - receipt.time) / 1000)),
      ...defined({problem: doubt}),
    }
  })
}

function recoverySources(bundles: readonly SurvivingReplica[], kits: readonly PrintedKit[]): RecoverySource[] {
  const inBundles = bundles.flatMap(({receipt, target}): RecoverySource[] => {
    const {backup, name} = target.destination
    const hasKit = kits.some(({destination}) => destination === name)
    // A recovery bundle on an encrypted destination contains the passwords of all destinations.
    const hasPasswords = isEncrypted(backup)
    if (hasPasswords && !hasKit) return []
    const update = `to update this config backup: homelab autopilot backup copy --to ${name}`
    return [
      {
        name: `the recovery bundle (config backup) in ${name}`,
        update,
        hasKit,
        hasPasswords,
        targets: bundledTargets(receipt),
      },
    ]
  })
  const inKits = kits
    .filter(({destination, digests}) => destination === undefined || 'config' in digests)
    .map(({destination, isChosen, targets}) => ({
      name: 'the recovery kit',
      update: isChosen
        ? `to print a new kit: homelab autopilot recovery-kit --destination ${destination}`
        : 'to print a new kit: homelab autopilot recovery-kit',
      hasKit: true,
      // A recovery kit that does not point to a backup destination contains the passwords itself. Assume that they are
      // up to date.
      hasPasswords: destination === undefined,
      targets,
    }))
  return [...inKits, ...inBundles]
}

function onServer(autopilot: Autopilot, target: Target, reach: BypassFinder): Outcome[] {
  const {name} = target.destination
  const receipt = newestIntact(autopilot, target)
  if (receipt === undefined) return [{problem: `${name} has no intact copy`}]
  const unproven = whyNotImmutable(autopilot, target)
  if (unproven !== undefined) return [{problem: unproven}]
  const bypass = reach.bypass(target, receipt)
  if (bypass !== undefined && !bypass.isUncertain) return [{problem: bypass.reason}]
  return [{target, receipt, doubt: bypass?.reason ?? whyUnseen(autopilot, target)}]
}

/**
 * Returns the backups that would survive an attack because their disk is unplugged. There are at most two: one from the
 * disk used last, and one from any other disk that the user rotates with it.
 */
function onOfflineDisk(autopilot: Autopilot, target: Target, locations: Locations): Outcome[] {
  const {catalog, settings, timing} = autopilot
  const {backup, name} = target.destination
  const {address = '', failure} = catalog.scan(target) ?? {}
  // An offline destination is safe from an attacker only if it is a disconnected local disk. A network share or server
  // can be attacked with stolen credentials once it is back online.
  if (!address.startsWith('/') || !locations.ofFolder(backup).with.includes(THIS_MACHINE)) return []
  const findings = catalog.openFindings(ALL_SERVICES)
  if (findings.some(({destination, kind}) => kind === 'shared-disk' && destination === name))
    return [{problem: `the destination ${name} was not on a separate disk when it was last checked`}]

  const outcomes: Outcome[] = []
  const last = failure?.isOffline === true ? newestIntact(autopilot, target) : undefined
  if (last !== undefined) outcomes.push({target, receipt: last, doubt: whyUnseen(autopilot, target)})
  const other = catalog.replicasOnOtherMedia(target).find((replica) => isUsable(assess(replica)))?.receipt
  if (other !== undefined) {
    // Users who rotate backup disks reconnect each one regularly. Do not rely on a disk that is long overdue, because
    // it may no longer exist.
    const isInRotation = timing.now() - other.time < 2 * plannedOfflineMs(settings, target, timing.now())
    const doubt = isInRotation
      ? undefined
      : `cannot rely on the disconnected disk of ${name}: it has been offline for too long, or no offline limit (max_age) is set`
    outcomes.push({target, receipt: other, doubt})
  }

  const isConnected = failure === undefined && newestIntact(autopilot, target) !== undefined
  return outcomes.length === 0 && isConnected
    ? [{problem: `the disk of ${name} is connected, so an intruder could erase it`}]
    : outcomes
}

function whyUnseen(autopilot: Autopilot, target: Target): string | undefined {
  if (isRecentlyVerified(autopilot, target)) return undefined
  const cause =
    autopilot.catalog.scan(target)?.failure?.message ?? 'the newest backup copy there has not been checked recently'
  return `cannot check ${target.destination.name}: ${cause}`
}
