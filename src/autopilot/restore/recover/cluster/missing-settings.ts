/**
 * Chooses the users, permissions, pools and backup jobs of an export that a reinstalled cluster lacks. The export comes
 * from a container that may be compromised, so it can only add, and it can give the autopilot nothing.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Desired} from '../../../../domain/resource/resource.js'
import {splitList, type Settings} from '../../../../domain/resource/settings.js'
import {homelab, prose, runOn} from '../../../../domain/text/advice.js'
import type {Pve} from '../../../../repositories/pve.js'
import {Inventory} from '../../../../services/lookup/inventory.js'
import {isGuest} from '../../../../services/resource/kinds/checks.js'
import {readAll, Readers} from '../../../../services/resource/read.js'
import {KINDS} from '../../../../services/resource/stages.js'
import {DEPLOYED_USER} from '../../../platforms/proxmox/deployed.js'
import {toDesired} from './desired.js'
import {distinct, mapNodes} from './mapping.js'
import {NetworkPlan} from './network.js'
import {ofKind, readSaved, savedSettingsOf, textOf, type SavedResource} from './saved.js'
import {settingsAfter} from './settings-after.js'
import {settingsBefore} from './settings.js'
import {planStorages} from './storages.js'
import {readTarget} from './target.js'
import type {Note} from './types.js'

/** The settings that may be restored, by kind. Others could set a password or a second factor. */
const ALLOWED_SETTINGS: ReadonlyMap<string, readonly string[]> = new Map([
  ['role', ['privs']],
  ['group', ['comment']],
  ['user', ['comment', 'email', 'enable', 'expire', 'firstname', 'groups', 'lastname']],
  ['token', ['comment', 'expire', 'privsep']],
  ['pool', ['comment', 'storage']],
])
/** A realm would let its server log in as anyone, and a storage would get the backups. */
const LISTED_KINDS = ['realm', 'storage']
const READ_KINDS = new Set([...ALLOWED_SETTINGS.keys(), ...LISTED_KINDS, 'acl', 'backup-job'])
/** The names of the user, tokens, groups, roles and pools that `deploy` creates. */
const OWN_NAME = /^(?:homelab-autopilot[-@]|HomelabAutopilot)/i
/** Proxmox VE splits lists at these characters, so a name that has one could stand for another. */
const SEPARATOR = /[\s\p{C},;]/u

export interface MissingSettings {
  /** What to create, for both the plan and `applyLeniently`. Of a guest, only its pool is set. */
  readonly resources: readonly Desired[]
  readonly notes: readonly Note[]
}

interface PresentGuest {
  readonly vmid: number
  readonly node: string
  readonly name?: string
  readonly pool?: string
}

/**
 * Compares an export with the cluster, and changes nothing. Fails with `permission` if the login cannot see what
 * exists, and like `readSaved` and `readTarget`.
 */
export function planMissingSettings(
  pve: Pve,
  files: ReadonlyMap<string, string>,
): ResultAsync<MissingSettings, Failure> {
  return safeTry(async function* () {
    const {manual: unusable, saved: exported} = yield* readSaved(files)
    const reader = yield* pve.service(Readers).open()
    const {resources: present, unreadable} = await readAll(
      reader,
      KINDS.filter(({kind}) => READ_KINDS.has(kind)),
    )
    const [gap] = unreadable
    if (gap !== undefined) {
      return fail(gap.failure.kind, `cannot tell which of the kind ${gap.kind} exist: ${gap.failure.message}`, {
        hint: 'Log in as root@pam, or give the user and its token the role Administrator on /',
      })
    }

    const target = yield* readTarget(reader)
    const guests = sameGuests(exported, (yield* pve.repository(Inventory).resources('vm')).guests)
    const {notes, saved} = selectMissing(exported, present, guests)

    const oldNodes = ofKind(exported, 'node').map(({id}) => id)
    const nodes = mapNodes(oldNodes, target.nodes, new Map())
    const storages = await planStorages([], target, nodes, new Map(), async () => undefined)
    const translation = {saved, target, nodes, storages, network: new NetworkPlan([], target, nodes, new Map())}
    const early = settingsBefore(translation)
    const guestNodes = new Map(guests.map(({node, vmid}) => [String(vmid), node]))
    const late = settingsAfter({...translation, isInUse: true}, guestNodes)
    const relevant = unusable.filter(({subject}) => READ_KINDS.has(subject.split(' ')[0]!))
    return ok({
      resources: toDesired([...early.resources, ...late.resources]),
      notes: distinct([...relevant, ...notes, ...early.manual, ...late.manual]),
    })
  })
}

/** Leaves out each guest whose VMID belonged to a guest of another name, because its permissions are not meant for it. */
function sameGuests(exported: readonly SavedResource[], guests: readonly PresentGuest[]): PresentGuest[] {
  return guests.filter(({name, vmid}) => {
    const old = exported.find((resource) => isGuest(resource) && resource.id === String(vmid))?.settings
    const oldName = old?.['name'] ?? old?.['hostname']
    return oldName === undefined || oldName === name
  })
}

/** Returns the parts of an export that do not exist and may be created, and notes about those that may not. */
function selectMissing(
  exported: readonly SavedResource[],
  present: readonly SavedResource[],
  guests: readonly PresentGuest[],
): {saved: SavedResource[]; notes: Note[]} {
  const ownGroups = splitList(savedSettingsOf(present, 'user', DEPLOYED_USER)?.['groups'])
  const isOwn = (kind: string, id: string): boolean =>
    OWN_NAME.test(id) || SEPARATOR.test(id) || (kind === 'group' && ownGroups.includes(id))
  const exists = ({id, kind}: SavedResource): boolean => savedSettingsOf(present, kind, id) !== undefined
  const notes: Note[] = []

  function missingPart(resource: SavedResource): Settings | undefined {
    const {id, kind, settings} = resource
    if (kind === 'acl') return missingGrants(settings, savedSettingsOf(present, kind, id) ?? {}, isOwn)
    if (isGuest(resource)) return missingMembership(resource)
    if (isOwn(kind, id)) return undefined
    if (exists(resource)) {
      if (kind === 'user') noteLostGroups(resource)
      return undefined
    }

    if (kind === 'backup-job') return settings
    if (LISTED_KINDS.includes(kind)) {
      notes.push({
        subject: `${kind} ${id}`,
        message: 'is not restored. If you still need it, add it by hand',
        kind: 'warning',
      })
    }

    const allowed = ALLOWED_SETTINGS.get(kind)
    const kept = allowed && Object.fromEntries(Object.entries(settings).filter(([key]) => allowed.includes(key)))
    if (kept?.['groups'] === undefined) return kept

    const {groups, ...rest} = kept
    const others = splitList(groups).filter((group) => !isOwn('group', group))
    return others.length === 0 ? rest : {...rest, groups: others.join(',')}
  }

  /** A guest returns only to a pool that has no members, so that no existing permission reaches further. */
  function missingMembership({id, settings}: SavedResource): Settings | undefined {
    const pool = textOf(settings, 'pool')
    const guest = guests.find(({vmid}) => String(vmid) === id)
    if (pool === '' || isOwn('pool', pool) || guest === undefined || guest.pool !== undefined) return undefined
    if (!guests.some((other) => other.pool === pool)) return {pool}

    const hint = prose`To add it: ${homelab`proxmox pool add ${pool} ${id}`}`
    notes.push({subject: `guest ${id}`, message: `was in the pool ${pool}, which is left as it is`, hint})
    return undefined
  }

  function noteLostGroups({id, settings}: SavedResource): void {
    const current = splitList(savedSettingsOf(present, 'user', id)?.['groups'])
    const lost = splitList(settings['groups']).filter((group) => !current.includes(group) && !isOwn('group', group))
    if (lost.length === 0) return

    const hint = prose`To add them, run on a node: ${runOn('node')`pveum user modify ${id} --append 1 --groups ${lost.join(',')}`}`
    notes.push({subject: `user ${id}`, message: `exists, but lacks its groups ${lost.join(', ')}`, hint})
  }

  const saved = exported.map((resource) => {
    const settings = missingPart(resource)
    return settings && {...resource, settings}
  })
  return {saved: compact(saved), notes}
}

type OwnTest = (kind: string, id: string) => boolean

/** Returns the roles that each subject lacks on a path. A role that it has keeps its `propagate` option. */
function missingGrants(wanted: Settings, present: Settings, isOwn: OwnTest): Settings | undefined {
  const roleOf = (grant: string): string => grant.split(',')[0]!
  const missing: Record<string, string[]> = {}
  for (const [subject, grants = []] of Object.entries(wanted)) {
    const [kind = '', id = ''] = subject.split(' ')
    const granted = [present[subject] ?? []].flat().map((grant) => roleOf(grant))
    const roles = [grants].flat().filter((grant) => !granted.includes(roleOf(grant)) && !isOwn('role', roleOf(grant)))
    if (roles.length > 0 && !isOwn(kind, id)) missing[subject] = roles
  }

  return Object.keys(missing).length === 0 ? undefined : missing
}
