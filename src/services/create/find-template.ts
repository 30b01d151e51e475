import {err, ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, guestNoun, findGuestsByName, vmidIn, type Guest, type GuestType} from '../../domain/guest.js'
import {ambiguousGuest} from '../../domain/guest/ambiguous.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import {ownProvenance, supersededAmong} from '../../domain/template/provenance.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'

/** Like `findTemplate`, but leaves out an old template that is handing its name to its successor. */
export async function findCurrentTemplate(
  pve: Pve,
  guests: readonly Guest[],
  type: GuestType,
  nameOrId: string,
): Promise<Result<readonly Guest[], Failure>> {
  const found = findTemplate(guests, type, nameOrId)
  if (found.isOk() || found.error.kind !== 'ambiguous-name') return found

  const provenanceOf = async (guest: Guest) =>
    ownProvenance(guest.vmid, await pve.repository(GuestRepository).config(guest).unwrapOr({}))
  const namesakes = guests.filter(({name, template}) => template && name === nameOrId)
  const superseded = new Set<number | undefined>()
  for (const onNode of Map.groupBy(namesakes, ({node}) => node).values()) {
    if (onNode.length > 1) superseded.add(supersededAmong(compact(await Promise.all(onNode.map(provenanceOf)))))
  }

  const current = guests.filter((guest) => !namesakes.includes(guest) || !superseded.has(guest.vmid))
  return findTemplate(current, type, nameOrId)
}

/**
 * Finds a template by VMID or name. Templates on different nodes can share a name; all are returned, because any of
 * them can be cloned.
 * Fails with `not-found` if no template of this type matches. Fails with `ambiguous-name` if two are on the same node,
 * or if the text is both a VMID and another guest's name.
 */
export function findTemplate(
  guests: readonly Guest[],
  type: GuestType,
  nameOrId: string,
): Result<readonly Guest[], Failure> {
  const called = findGuestsByName(guests, nameOrId)
  const templates = called.filter((guest) => guest.template && guest.type === type)
  const crowded = templates.find((a) => templates.some((b) => b !== a && b.node === a.node))
  // A number can be the VMID of one guest and the name of another, which is ambiguous.
  const byVmid = called.some(({vmid}) => vmid === vmidIn(nameOrId))
  if (templates.length > 0 && byVmid && called.length > 1) return err(ambiguousGuest(nameOrId, called))
  if (crowded !== undefined) {
    return fail(
      'ambiguous-name',
      `${templates.length} templates are named "${nameOrId}", and more than one is on ${crowded.node}`,
      {
        hint: `Use a VMID instead: ${templates.map(({vmid, node}) => `${vmid} (on ${node})`).join(', ')}`,
        details: {name: nameOrId, candidates: templates.map(({vmid, node}) => ({vmid, node}))},
      },
    )
  }

  if (templates.length > 0) return ok(templates)

  const seeTemplates = prose`See: ${homelab`proxmox template list -l type=${type}`}`
  const [other] = called
  if (other !== undefined) {
    const what = other.template ? `is a ${guestNoun(other.type)} template` : 'is not a template'
    return fail('not-found', `${guestLabel(other)} ${what}`, {
      hint: seeTemplates,
      details: {template: nameOrId, vmid: other.vmid},
    })
  }

  const names = compact(guests.filter((guest) => guest.template && guest.type === type).map(({name}) => name))
  const nameless = namelessHint(guests, type)
  return fail('not-found', `template "${nameOrId}" not found`, {
    hint: prose`${didYouMean(nameOrId, names)}${sentences(nameless, seeTemplates)}`,
    details: {template: nameOrId},
  })
}
