import {randomUUID} from 'node:crypto'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Grant} from '../../../domain/access/grant.js'
import {defined} from '../../../domain/defined.js'
import {GROUP} from '../../../domain/entry/access.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {isNameUnknown} from '../../../domain/guest/nameless.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {GrantRepository} from '../../../repositories/access/grants.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {Visibility} from '../../../services/access/visibility.js'
import {EntryService} from '../../../services/entry/entries.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {DEPLOYED_USER, isDeployedLogin} from '../../platforms/proxmox/deployed.js'
import {changeEntry, CLUSTER_WIDE, ensureEntry, removeEntry} from './entries.js'
import {shortList} from './grant-text.js'

/**
 * The role in the ACL entry that marks a container as the autopilot's own. The entry is for an empty group, so it
 * grants nothing. A name or tag would be easy to fake, but adding an ACL entry requires Permissions.Modify
 * (`update_acl` in pve-access-control).
 */
const MARK_ROLE = 'NoAccess'
const HARMLESS_ROLES: ReadonlySet<string> = new Set([MARK_ROLE, 'PVEAuditor'])

const COMMENT = 'This group identifies the homelab autopilot container. Do not add users to it'
/**
 * Matches the marker by which `deploy` recognizes a container that it created but has not finished setting up. The same
 * marker must be in the container's notes and in the comment of the autopilot's Proxmox group.
 */
const PENDING = /Created for deployment [\da-f-]{36}/

export const groupOf = (name: string): string => `homelab-autopilot-${name}`

/**
 * Finds the container that `deploy` created under the given name. Fails with `refused` if a container has that name but
 * was not created by `deploy`, and with `node-offline` if an offline node hides the container's name.
 */
export function deployedContainer(pve: Pve, name: string): ResultAsync<Guest | undefined, Failure> {
  return safeTry(async function* () {
    for (const {path} of yield* marksOf(pve, name)) {
      const marked = yield* findContainer(pve, `vmid=${path.slice('/vms/'.length)}`)
      if (marked !== undefined) return checkName(marked, name)
    }

    const other = yield* findContainer(pve, name)
    if (other === undefined) return ok(undefined)

    yield* checkNotShared(pve, other)
    const pending = yield* pendingNote(pve, name)
    const notes = pending === undefined ? '' : (yield* pve.repository(GuestRepository).config(other))['description']
    if (pending !== undefined && String(notes).includes(pending)) return ok(other)
    return fail(
      'refused',
      `${guestLabel(other)} already exists, and there is no record that "autopilot deploy" created it`,
      {
        hint: prose`If you restored this container from a backup, run: ${homelab`autopilot deploy ${name} --adopt ${other.vmid}`}. Otherwise choose another name`,
        details: {reason: 'unrecorded-container', vmid: other.vmid},
      },
    )
  })
}

/**
 * Finds the existing container that the user wants to reuse for the autopilot (`--adopt`). Fails with `refused` if it
 * has a different name, or if other users control it.
 */
export function adoptedContainer(pve: Pve, name: string, vmid: number): ResultAsync<Guest, Failure> {
  return pve
    .service(GuestService)
    .find('lxc', `vmid=${vmid}`)
    .andThen((guest) => checkName(guest, name))
    .andThrough((guest) => checkNotShared(pve, guest))
}

/**
 * Returns a unique text to put in a new container's notes, so that the container can be found later. A resumed
 * deployment reuses its earlier text, because the container may already carry it.
 */
export function creationNote(pve: Pve, name: string): ResultAsync<string, Failure> {
  return pendingNote(pve, name).map((pending) => pending ?? `Created for deployment ${randomUUID()}`)
}

/**
 * Saves the unique text that will be written into a new container's notes. If the deployment is interrupted, the next
 * attempt recognizes the container by this text.
 */
export function expectContainer(
  pve: Pve,
  name: string,
  note: string,
  options: WaitOptions,
): ResultAsync<unknown, Failure> {
  return setComment(pve, name, `${COMMENT}. ${note}`, options)
}

/**
 * Adds a Proxmox ACL entry to the autopilot's container. Later commands recognize the container by this entry. Fails
 * with `refused` if other users have permissions on the container.
 */
export function markContainer(
  pve: Pve,
  name: string,
  guest: Pick<Guest, 'pool' | 'vmid'>,
  options: WaitOptions,
): ResultAsync<void, Failure> {
  const grants = pve.repository(GrantRepository)
  const [path, subject] = [`/vms/${guest.vmid}`, groupOf(name)]
  return safeTry(async function* () {
    // Always check that no other user controls the container, even if `deploy` created it. A user with VM.Allocate on
    // its pool could since have overwritten it with their own backup.
    yield* checkNotShared(pve, {...guest, name})
    const marks = yield* marksOf(pve, name)
    if (!marks.some((mark) => mark.path === path)) {
      yield* ensureEntry(pve, GROUP, subject, {comment: COMMENT}, options)
      yield* grants.change({path, type: 'group', subject, role: MARK_ROLE, propagates: true}, false)
    }

    for (const mark of marks) if (mark.path !== path) yield* grants.change(mark, true)
    if ((yield* pendingNote(pve, name)) !== undefined) yield* setComment(pve, name, COMMENT, options)
    return ok()
  })
}

/** True if `deploy` once created an autopilot container with this name, and that container has since been deleted. */
export function isContainerDeleted(pve: Pve, name: string): ResultAsync<boolean, Failure> {
  return safeTry(async function* () {
    const groups = yield* pve.repository(GrantRepository).subjects('group')
    return ok(groups.includes(groupOf(name)) && (yield* marksOf(pve, name)).length === 0)
  })
}

export function forgetContainer(pve: Pve, name: string, options: WaitOptions): ResultAsync<void, Failure> {
  return removeEntry(pve, GROUP, groupOf(name), options)
}

function pendingNote(pve: Pve, name: string): ResultAsync<string | undefined, Failure> {
  const groups = pve.service(EntryService).list(GROUP, CLUSTER_WIDE)
  return groups.map((all) => PENDING.exec(String(all.find(({id}) => id === groupOf(name))?.['comment']))?.[0])
}

function setComment(pve: Pve, name: string, comment: string, options: WaitOptions): ResultAsync<unknown, Failure> {
  const created = ensureEntry(pve, GROUP, groupOf(name), {comment}, options)
  return created.andThen(() => changeEntry(pve, GROUP, groupOf(name), {comment}, options))
}

function marksOf(pve: Pve, name: string): ResultAsync<Grant[], Failure> {
  const isMark = ({path, role, subject, type}: Grant): boolean =>
    type === 'group' && subject === groupOf(name) && role === MARK_ROLE && /^\/vms\/\d+$/.test(path)
  return pve
    .repository(GrantRepository)
    .list()
    .map((acl) => acl.filter((entry) => isMark(entry)))
}

function findContainer(pve: Pve, selector: string): ResultAsync<Guest | undefined, Failure> {
  return pve
    .service(GuestService)
    .find('lxc', selector)
    .orElse((failed) => (failed.kind === 'not-found' ? ok(undefined) : err(failed)))
}

function checkName(guest: Guest, name: string): Result<Guest, Failure> {
  if (guest.name === name) return ok(guest)
  if (isNameUnknown(guest)) {
    const {node, vmid} = guest
    return fail('node-offline', `the autopilot's container ${vmid} is on ${node}, which is offline`, {
      hint: 'Try again when the node is back',
      details: {node, vmid},
    })
  }

  return fail('refused', `${guestLabel(guest)} must be named "${name}" to match the name of the autopilot deployment`, {
    hint: prose`To rename the container: ${homelab`proxmox lxc config set ${guest.vmid} hostname=${name}`}`,
  })
}

/**
 * Refuses to deploy the autopilot to a container that other users control, because they would get all its secrets. Such
 * users might have had permissions on the VMID before the container was created.
 */
function checkNotShared(
  pve: Pve,
  {name, pool, vmid}: Pick<Guest, 'name' | 'pool' | 'vmid'>,
): ResultAsync<void, Failure> {
  const isOnGuest = ({path}: Grant): boolean =>
    path === `/vms/${vmid}` || (pool !== undefined && path !== '/' && `/pool/${pool}/`.startsWith(`${path}/`))
  const isOurs = ({subject}: Grant): boolean => subject === DEPLOYED_USER || isDeployedLogin(subject)
  return safeTry(async function* () {
    const acl = yield* pve.repository(GrantRepository).list()
    const ofOthers = acl.filter((entry) => !isOurs(entry) && !HARMLESS_ROLES.has(entry.role))
    if (ofOthers.some(({path}) => path.startsWith('/pool'))) {
      yield* pve.service(Visibility).requirePoolsOf([defined({pool})])
    }

    const foreign = ofOthers.filter(isOnGuest)
    if (foreign.length === 0) return ok()

    const label = guestLabel({type: 'lxc', vmid, ...defined({name})})
    const holders = shortList(foreign.map(({path, subject}) => `${subject} on ${path}`))
    return fail(
      'refused',
      `the autopilot's secrets would not be safe in ${label}, because other users have permissions on it: ${holders}`,
      {
        hint: prose`Remove the permissions that other users have on the container, or deploy to a new container: ${homelab`autopilot deploy NAME --vmid VMID`}`,
        details: {reason: 'shared-container', vmid},
      },
    )
  })
}
