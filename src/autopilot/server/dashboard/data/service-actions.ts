import type {Autopilot} from '../../../core/autopilot.js'
import {probationNote} from '../../../core/runs/last-update.js'
import type {Site} from '../site.js'
import type {ServiceView} from './service-views.js'

/** A button on the page of a service. */
export interface OfferedAction {
  /** The name of the dashboard action, which is also the last segment of its URL. */
  readonly name: string
  readonly label: string
  readonly query?: Readonly<Record<string, string>>
  readonly style: 'danger' | 'primary' | 'secondary'
}

/** Returns the actions that apply to a service in its current state, the primary action first. */
export function offeredActions(autopilot: Autopilot, actions: Site['actions'], view: ServiceView): OfferedAction[] {
  const service = autopilot.settings.services.find(({name}) => name === view.name)
  if (service === undefined) return []

  const applies = applicability(autopilot, view)
  const offered = Object.entries(actions).filter(([name, action]) => action.fits(service) && (applies[name] ?? true))
  const primary = preferredActions(view).find((name) => offered.some(([other]) => other === name))
  const buttons = offered.map(([name, action]): OfferedAction => {
    const label = action.labelFor?.(service) ?? action.label
    if (name === 'mute' && view.isMuted) {
      return {name, label: 'Unmute', query: {for: 'off'}, style: 'secondary'}
    }

    if (name === primary) return {name, label, style: 'primary'}
    return {name, label, style: action.isDestructive ? 'danger' : 'secondary'}
  })
  const order = ['primary', 'secondary', 'danger']
  return buttons.sort((a, b) => order.indexOf(a.style) - order.indexOf(b.style))
}

/** Returns the candidates for the primary action, best first. */
function preferredActions(view: ServiceView): string[] {
  // If data loss is suspected, the warning about it has its own highlighted restore button. Do not highlight a second
  // button.
  if (view.held.size > 0) return []
  if (hasInstallableUpdate(view)) return ['update']
  return view.power === 'stopped' ? ['start', 'backup'] : ['backup', 'restore']
}

/** True if the last check found an update, and the service is ready to install it. */
export function hasInstallableUpdate(view: ServiceView): boolean {
  return (view.updates ?? 0) > 0 && isReady(view) && view.power !== 'stopped'
}

function isReady({backup, isNodeOffline, work}: ServiceView): boolean {
  return work === undefined && !isNodeOffline && backup !== 'gone'
}

/**
 * Returns whether each dashboard action, such as a backup or restore, is possible for a service right now. Actions that
 * are not in the result are always possible.
 */
function applicability(autopilot: Autopilot, view: ServiceView): Readonly<Record<string, boolean>> {
  const {backupTime, copies = [], name, power, updates, work} = view
  const isIdle = work === undefined
  const isAvailable = isReady(view)
  const hasBackup = backupTime !== undefined || copies.some(({createdAt}) => createdAt !== undefined)
  return {
    // Offer no general Acknowledge or Ignore button for the service, because each listed finding has its own.
    acknowledge: false,
    ignore: false,
    backup: isAvailable,
    restore: isIdle && hasBackup,
    'restore-in-place': isIdle && hasBackup,
    'restore-test': isIdle && hasBackup,
    rollback: isAvailable && probationNote(autopilot, name, autopilot.timing.now()) !== undefined,
    start: isAvailable && power !== 'running',
    stop: isAvailable && power !== 'stopped',
    'check-updates': isAvailable && power !== 'stopped',
    update: isAvailable && power !== 'stopped' && updates !== 0,
  }
}
