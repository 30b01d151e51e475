import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Hypervisor} from '../../core/drivers/hypervisor.js'
import type {Plugin} from '../../core/programs/plugin.js'
import type {Programs} from '../../core/programs/program.js'
import {checkFailed, type CheckOutcome} from '../../core/settings/check-outcome.js'
import type {Limitation} from '../../core/settings/limitation.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {hostUpdater} from '../../updates/hosts.js'
import {fileRestorer} from '../files/restore-files.js'
import {pluginCapturer} from './capture.js'
import {FEATURES, PluginHost, type Action} from './host.js'
import {planPluginRestore, restoreGuest} from './restorer.js'
import {pluginSandbox} from './sandbox.js'
import {pluginSnapshots} from './snapshots.js'

/** For each optional plugin feature: what does not work without it, and the workaround. */
const LIMITATIONS = [
  {feature: 'backup', purpose: 'back up guests', remedy: 'Set backup to false for this service'},
  {feature: 'power', purpose: 'start and stop guests', remedy: 'Use the tools of the hypervisor instead'},
  {feature: 'restore', purpose: 'restore guests', remedy: 'Extract a backup with autopilot restore --to DIR'},
  {feature: 'restore-test', purpose: 'test restores', remedy: 'Set restore_testing.enabled to false for this service'},
  {
    feature: 'rollback',
    purpose: 'roll back updates',
    remedy: 'To update without a rollback point, set update.snapshot to false',
  },
] as const

/** Returns the driver for one guest of a hypervisor plugin. */
export function pluginHypervisor(service: ServiceSettings, autopilot: Autopilot): Hypervisor {
  const {guest = service.name, name} = service
  const host = new PluginHost(service.plugin!, autopilot.programs)
  const subject = {host, guest, service: name}
  // Restore to a folder with the ordinary file restorer. That works even if the hypervisor and its plugin are gone.
  const files = fileRestorer(service, {paths: async () => okAsync([])}, autopilot)
  return {
    ...pluginCapturer(host, guest, service),
    capabilities: {toFolder: true, asNewGuest: true, hasFiles: false},
    guestExists: () => host.guests().map((guests) => guests.includes(guest)),
    planRestore: (request) =>
      request.target === undefined ? planPluginRestore(subject, request) : files.planRestore(request),
    restore: (request, context) =>
      request.target === undefined ? restoreGuest(subject, request, context) : files.restore(request, context),
    sandbox: pluginSandbox(host, name),
    power: (change) => host.require([change], `${change} guests`).andThen(() => host.power(guest, change)),
    updater(update) {
      const snapshots = update.snapshot ? pluginSnapshots(host, guest) : undefined
      return okAsync(hostUpdater(service, update, autopilot, autopilot.signal, snapshots))
    },
  }
}

/**
 * Returns the features that are unavailable for a service because its plugin lacks a required action. Fails with
 * `task-failed`.
 */
export function pluginLimitations(
  {plugin}: ServiceSettings,
  {programs}: Autopilot,
): ResultAsync<readonly Limitation[], Failure> {
  const host = new PluginHost(plugin!, programs)
  return host.call('capabilities').map(({actions}) => {
    const limitations: Limitation[] = []
    for (const {feature, purpose, remedy} of LIMITATIONS) {
      const needed: readonly Action[] = FEATURES[feature]
      const missing = needed.filter((action) => !actions.includes(action))
      if (missing.length > 0) limitations.push({feature, text: host.cannot(purpose, missing), remedy})
    }

    return limitations
  })
}

/** Returns why a guest is not running, or undefined if it is. The plugin is killed when `signal` is aborted. */
export function findGuestProblem(
  plugin: Plugin,
  guest: string,
  programs: Programs,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  return programs.cancellable((cancellable, cancel) => {
    signal.addEventListener('abort', cancel)
    return new PluginHost(plugin, cancellable).state(guest).match(
      (state) => (state === 'running' ? undefined : checkFailed(`the guest is ${state}`)),
      ({message}) => checkFailed(message),
    )
  })
}
