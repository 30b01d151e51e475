import {ok, Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {guestLabel, type Guest} from '../guest.js'
import {checkGuestName} from '../guest/name.js'
import {namelessWarnings} from '../guest/nameless.js'

/** The failure for a requested VMID that is in use; undefined if it is free. */
export function vmidTaken(vmid: number | undefined, guests: readonly Guest[]): Failure | undefined {
  const holder = guests.find((guest) => guest.vmid === vmid)
  if (vmid === undefined || holder === undefined) return undefined
  return failure('vmid-conflict', `VMID ${vmid} is taken by ${guestLabel(holder)} on ${holder.node}`, {
    hint: 'Choose another one, or leave --vmid out',
    details: {vmid, holder: {vmid, ...(holder.name !== undefined && {name: holder.name}), node: holder.node}},
  })
}

/** Warns that a guest's name is not unique, or that an offline node makes this uncertain. */
export function nameWarnings(name: string, guests: readonly Guest[]): string[] {
  const namesakes = guests.filter((guest) => guest.name === name)
  return namesakes.length === 0
    ? namelessWarnings(name, guests)
    : [
        `another guest is already named "${name}" (${namesakes.map(({vmid}) => `VMID ${vmid}`).join(', ')}); use the VMID to tell them apart`,
      ]
}

/**
 * Numbers the names of new guests: `web` with a count of 3 becomes `web-1`, `web-2`, `web-3`. A single guest gets a
 * number too, so that scripts need no special case. A domain stays at the end: `web.lab` -> `web-1.lab`. Fails with
 * `usage` if a resulting name is invalid.
 */
export function numberedNames(base: string, count: number): Result<string[], Failure> {
  const [, host = '', domain = ''] = /^([^.]*)(.*)$/s.exec(base) ?? []
  return checkGuestName(base).andThen(() =>
    Result.combine(Array.from({length: count}, (_, index) => checkGuestName(`${host}-${index + 1}${domain}`))),
  )
}

/** Fails with `already-exists` if a new name is in use or looks like a VMID, because commands find guests by name. */
export function checkNewNames(names: readonly string[], guests: readonly Guest[]): Result<void, Failure> {
  const holders = guests.filter((guest) => guest.name !== undefined && names.includes(guest.name))
  if (holders.length > 0) {
    const taken = holders.map((guest) => `${guestLabel(guest)} on ${guest.node}`).join(', ')
    return fail('already-exists', `${taken} already exist${holders.length === 1 ? 's' : ''}`, {
      hint: 'Choose another name, or add --allow-duplicate',
      details: {names: holders.map(({name}) => name), vmids: holders.map(({vmid}) => vmid)},
    })
  }

  const number = names.find((name) => /^\d+$/.test(name))
  if (number === undefined) return ok(undefined)
  return fail('already-exists', `the name "${number}" would be mistaken for a VMID`, {
    hint: 'Choose a name with a letter in it, or add --allow-duplicate',
    details: {names: [number], reason: 'looks-like-vmid'},
  })
}
