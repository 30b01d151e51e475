/**
 * Ends the problems whose subject has left the config file or the cluster, because no source would report on them again.
 * They get no all-clear: nothing was repaired.
 */

import type {Autopilot} from '../core/autopilot.js'
import {isChecked} from '../core/settings/health-check.js'
import {isOfService, serviceOf, type Monitored, type MonitoredKind} from '../core/settings/monitored.js'
import type {AutopilotSettings, ServiceSettings, ServiceChecks} from '../core/settings/settings.js'
import {copyTargets, isActive, withExport, targetNamed} from '../core/settings/target.js'
import type {Problem} from '../problems/problem.js'
import {isChannel, isMonitored, type Subject} from '../problems/subject.js'
import {watchedCertificates} from './certificates.js'
import {isExternal} from './checks/probe.js'
import type {ClusterHealthFacts} from './cluster-health.js'
import {hasLeftCluster} from './cluster-observations.js'
import {hasComponents} from './components.js'
import {dockerDaemons} from './docker-daemons.js'
import {forgetTimeline} from './stability.js'
import {targetsByFolder} from './this-machine.js'

/**
 * Closes what has left the config file. Call it only with settings that were just loaded: a long run would not know a
 * service that was added meanwhile.
 */
export function closeUnconfigured(autopilot: Autopilot): void {
  const {health, ledger, settings, state} = autopilot
  const isWatched = watchedTest(autopilot)
  const hasLeft = ({occurrences, subject}: Problem): boolean => {
    if (subject.kind === 'state') return !state.isTemporary
    if (!isConfigured(settings, subject)) return true
    if (!isMonitored(subject) || isWatched(subject)) return false

    // An outage that only runs have noticed needs no health check, and matters while one of their services remains.
    const steps = occurrences.map(({missed}) => missed?.steps)
    return steps.includes(undefined) || steps.flat().every((step) => targetNamed(settings, step!) === undefined)
  }

  const unwatched = [...health.last().values()].filter((item) => !isWatched(item))
  const failed = unwatched.filter(({kind, problem}) => kind === 'service' && problem !== undefined)
  for (const service of failed) health.reset(service)

  for (const item of unwatched.filter(isOfService)) forgetTimeline(state, item)

  health.forget(unwatched.filter(({kind}) => kind !== 'service'))
  ledger.report(hasLeft, [], {text: 'it is no longer in the config file'})
}

/** Closes what concerns nodes, storages and test guests that were removed. One that is only unreachable has not left. */
export function closeLeftCluster({health, ledger}: Autopilot, cluster: ClusterHealthFacts): void {
  const gone = [...health.last().values()].filter((item) => hasLeftCluster(item, cluster))
  // A node's upgrade and its reboot have the name of that node's health.
  const isUpgradeOfGone = ({key, kind}: Subject): boolean =>
    (kind === 'update' || kind === 'reboot') && gone.some(({name}) => name === key)
  const hasLeft = ({subject}: Problem): boolean => {
    if (subject.kind === 'test-guest') return !cluster.guests.some(({vmid}) => String(vmid) === subject.key)
    return isMonitored(subject) ? hasLeftCluster(subject, cluster) : isUpgradeOfGone(subject)
  }

  ledger.report(hasLeft, [], {text: 'it is no longer in the cluster'})
  health.forget(gone)
}

/** False if the config file lacks the service, destination or channel of a subject, or has turned off what failed. */
export function isConfigured(settings: AutopilotSettings, subject: Subject): boolean {
  if (isChannel(subject)) return settings.channels.some(({name}) => name === subject.key)
  if (subject.kind === 'snapshots') return (settings.snapshotSeries ?? []).some(({name}) => name === subject.key)
  if (subject.kind === 'doctor' || subject.kind === 'lock') return settings.monitoring.cluster
  if (isMonitored(subject)) {
    return subject.service === undefined || settings.monitoring.services.some(({name}) => name === subject.service)
  }

  const copy = settings.copies.find(({name}) => name === subject.destination)
  if (subject.destination !== undefined && (copy === undefined || !isActive({destination: copy}))) return false
  if (subject.service === undefined) return true

  const service = withExport(settings).find(({name}) => name === subject.service)
  if (service === undefined || (copy !== undefined && copyTargets({copies: [copy]}, [service]).length === 0)) {
    return false
  }

  return isStillWanted(service, subject)
}

function isStillWanted({backup, isGone, restoreTest, type, update}: ServiceSettings, {kind}: Subject): boolean {
  if (kind === 'backup') return backup
  if (kind === 'scan') return backup || isGone === true
  if (kind === 'untested') return backup && restoreTest !== undefined
  if (kind === 'image') return type === 'docker'
  if (kind === 'update' || kind === 'reboot') return update !== undefined
  // The findings of a deleted guest still concern its backups.
  return kind === 'finding' || isGone !== true
}

/** Returns a test for the items that a check can still report on. A new kind does not compile without its rule. */
function watchedTest(autopilot: Autopilot): (item: Monitored) => boolean {
  const {settings} = autopilot
  const {cluster, services} = settings.monitoring
  const ownerOf = (item: Monitored) => services.filter(({name}) => name === serviceOf(item))
  const hasChecks = (item: Monitored): boolean => ownerOf(item).some(isChecked)
  const usesCluster = (): boolean => cluster || services.some(({guest}) => guest !== undefined)
  const usesInternet = ({checks, external}: ServiceChecks): boolean =>
    external !== undefined || checks.some((check) => isExternal(autopilot.checkKind(check), check))
  const rules: Record<MonitoredKind, (item: Monitored) => boolean> = {
    service: hasChecks,
    component: (item) => ownerOf(item).some((service) => hasComponents(autopilot, service)),
    external: (item) => ownerOf(item).some(({external}) => external !== undefined),
    certificate: ({name}) => watchedCertificates(services).has(name),
    docker: ({key}) => dockerDaemons(services).some((daemon) => daemon.key === key),
    folder: ({key}) => targetsByFolder(settings).has(key),
    api: usesCluster,
    quorum: usesCluster,
    node: usesCluster,
    capacity: usesCluster,
    storage: usesCluster,
    internet: () => services.some(usesInternet),
    network: () => usesCluster() || services.some(isChecked),
    memory: () => true,
    file: ({key}) => key === settings.file,
    heartbeat: () => settings.heartbeat !== undefined,
  }
  return (item) => rules[item.kind](item)
}
