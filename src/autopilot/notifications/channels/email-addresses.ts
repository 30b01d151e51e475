/** Nodemailer leaves out every sender and recipient that is no full address, without an error. */

import {hostname} from 'node:os'
import parse from 'nodemailer/lib/addressparser'

const isFull = ({address}: {readonly address: string}): boolean => /^.+@[^@\s]+$/.test(address)

/** Returns the parts of an entry that are no full address. An entry may list several. */
export function incompleteAddresses(entry: string): string[] {
  const all = parse(entry, {flatten: true})
  if (!all.some(isFull)) return [entry]
  return all.filter((mailbox) => !isFull(mailbox)).map(({address, name}) => address || name)
}

/** Replaces a sender such as `Homelab <root>` with the login's address, or else with one at this machine. */
export function usableSender(from: string, login = ''): string | {name: string; address: string} {
  if (incompleteAddresses(from).length === 0) return from

  const [{address = '', name = ''} = {}] = parse(from, {flatten: true})
  const user = /^[\w.+-]+$/.exec(address || from)?.[0] ?? 'homelab'
  return {name, address: isFull({address: login}) ? login : `${user}@${hostname()}`}
}
