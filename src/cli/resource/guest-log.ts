import {compact} from '../../domain/compact.js'
import {guestLabel} from '../../domain/guest.js'
import {resourceTitle, type Change} from '../../domain/resource/resource.js'
import {knownAddress} from '../../services/create/access.js'
import {typeOf} from '../../services/resource/guest/create.js'
import {findGuest} from '../../services/resource/guest/lookup.js'
import type {ApplySettings, PlanContext} from '../../services/resource/kind.js'
import {isGuest} from '../../services/resource/kinds/checks.js'
import type {Progress} from '../terminal/progress.js'

const PAST: Partial<Record<Change['action'], string>> = {create: 'created', delete: 'deleted', replace: 'replaced'}

/** Gives a log a line when the work on a guest begins, and one when it ends. */
export function guestLog(progress: Progress): NonNullable<ApplySettings['watch']> {
  return (change, context, run) => {
    if (!progress.isLog || !isGuest(change)) return run()

    const title = resourceTitle(change.present ?? change)
    progress.note(`${change.action} ${title}`)
    return run()
      .orTee(() => progress.note(`${title} failed`))
      .map(async () => progress.note(await endLine(change, title, context)))
  }
}

async function endLine(change: Change, title: string, {reader}: PlanContext): Promise<string> {
  const past = PAST[change.action] ?? 'changed'
  const isGone = change.action === 'delete'
  const guest = isGone ? undefined : await findGuest(reader.fresh(), change.id, typeOf(change)).unwrapOr(undefined)
  if (guest === undefined) return `${title} ${past}`

  // A new guest has booted if the run has waited for its user data.
  const isBooted = change.action !== 'update' && change.desired.userData !== undefined
  const address = guest.status === 'running' ? await knownAddress(reader.pve, guest, isBooted) : undefined
  return compact([`${guestLabel(guest)} on ${guest.node} ${past}`, address && `address ${address}`]).join(', ')
}
