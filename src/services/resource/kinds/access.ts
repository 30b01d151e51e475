import {dictionary} from '../../../domain/dictionary.js'
import {GROUP, REALM, ROLE, TOKEN, USER} from '../../../domain/entry/access.js'
import type {EntryKind} from '../../../domain/entry/kind.js'
import {isOn, settingField, TEXT} from '../../../domain/resource/fields.js'
import {MASK} from '../../../domain/resource/masks.js'
import type {Change} from '../../../domain/resource/resource.js'
import type {Assessment, PlanContext, ResourceKind} from '../kind.js'
import {combined, named, refuse, refuseDeletion} from './checks.js'
import {ConfigResource, listOnly} from './config-resource.js'
import {assessOwnGroup, assessOwnLogin, assessOwnRealm, assessOwnRole} from './own-rights.js'

const audit = {path: '/access/groups', privileges: ['Sys.Audit', 'User.Modify']}

export const REALM_SYNC = 'POST /access/domains/{realm}/sync'

export const ROLE_KIND: ResourceKind = new ConfigResource(ROLE, {
  kind: 'role',
  isBuiltIn: ({special}) => Number(special) === 1,
  assess(change, context, {special}) {
    if (Number(special) === 1) return refuse('is built in and cannot be changed', 'Describe a role with another name')
    if (change.action === 'create' && /^PVE/i.test(change.id)) {
      return refuse('names that start with PVE are reserved', 'Choose another name')
    }

    return assessOwnRole(change, context)
  },
})

/** The realms that always exist, with their default comments. */
const BUILT_IN_REALMS = dictionary({pam: 'Linux PAM standard authentication', pve: 'Proxmox VE authentication server'})

const comment = settingField('comment', TEXT, 'Free-text comment.')

/** Refuses two default realms. The server allows only one, so every run would move the default back and forth. */
function assessDefault({id, keys, settings}: Change, {described = []}: PlanContext): Assessment {
  if (!keys.includes('default') || !isOn(settings['default'])) return {}

  const rival = described.find(
    (other) => other.kind === 'realm' && other.id !== id && !other.isAbsent && isOn(other.patch({})['default']),
  )
  if (rival === undefined) return {}
  return refuse(`realm ${rival.id} is the default too`, 'Set "default: true" for one realm only', 'default')
}

export const REALM_KIND: ResourceKind = new ConfigResource(
  {
    ...REALM,
    list: listOnly(REALM.path, 'realm'),
    fields: {...REALM.fields, tfa: {api: 'tfa', flag: 'Second factor that the realm requires, e.g. type=oath.'}},
  },
  {
    kind: 'realm',
    readsEach: true,
    readOnly: ['plugin'],
    // The default of `mode` depends on the older setting `secure`.
    defaults: {default: '0', mode: ''},
    fields: {
      comment: {
        ...comment,
        toApi: (value, present, document) =>
          comment.toApi?.(value ?? BUILT_IN_REALMS[String(present['type'])] ?? null, present, document) ?? {},
      },
    },
    masks: {tfa: {secret: 'yubicoKey', hide: (text) => text.replace(/(?<=(^|,)key=)[^,]+/, MASK)}},
    // Making a realm the default clears that setting on the previous default realm.
    touchedAlso: ['POST /access/domains', 'PUT /access/domains/{realm}'],
    assess: (change, context) =>
      assessOwnRealm(change, context).map((own) =>
        combined([change.id in BUILT_IN_REALMS ? refuseDeletion(change) : own, assessDefault(change, context)]),
      ),
  },
)

export const GROUP_KIND: ResourceKind = new ConfigResource(GROUP, {
  kind: 'group',
  audit: {...audit, pathOf: (name) => `/access/groups/${name}`},
  touchedAlso: [REALM_SYNC],
  assess: assessOwnGroup,
})

export const USER_KIND: ResourceKind = new ConfigResource(USER, {
  kind: 'user',
  audit,
  readOnly: ['realm-type', 'tokens', 'totp-locked', 'tfa-locked-until'],
  // `keys` holds either a marker for second factors that are stored elsewhere, or the secret keys of an older release.
  secrets: {tfaKeys: 'keys'},
  defaults: {expire: '0'},
  touchedAlso: ['DELETE /access/groups/{groupid}', REALM_SYNC],
  // Never overwrite a password: API tokens may not change it, and the user may have chosen a new one.
  keepsSecret: (key) => key === 'password',
  references: (id, settings) => [
    {kind: 'realm', id: id.slice(id.lastIndexOf('@') + 1), isLoose: true},
    ...named('group', settings, 'groups'),
  ],
  assess: (change, context) =>
    change.id === 'root@pam' && change.action === 'delete' ? refuseDeletion(change) : assessOwnLogin(change, context),
})

export const TOKEN_KIND: ResourceKind = new ConfigResource(TOKEN, {
  kind: 'token',
  audit,
  defaults: {expire: '0'},
  touchedAlso: ['DELETE /access/users/{userid}', REALM_SYNC],
  references: (id) => [{kind: 'user', id: id.split('!')[0] ?? ''}],
  assess(change, context) {
    if (change.action !== 'create') return assessOwnLogin(change, context)
    if (!/^[^!]+![^!]+$/.test(change.id)) return refuse('is not a token ID', `Write a name like ${TOKEN.example}`)
    return {warnings: ['the token gets a new secret']}
  },
})

const REALM_SYNC_JOB: EntryKind = {
  noun: 'realm sync job',
  topic: 'realm',
  path: '/cluster/jobs/realm-sync',
  isNamedByPath: true,
  id: 'id',
  since: '8.0',
  example: 'nightly',
  fields: {
    realm: {api: 'realm', flag: 'LDAP or Active Directory realm to synchronize.', isFixed: true, isRequired: true},
    schedule: {api: 'schedule', flag: 'When the job runs, e.g. daily.', isRequired: true},
    scope: {api: 'scope', flag: 'What to synchronize: users, groups or both.'},
    enabled: {api: 'enabled', type: 'flag', flag: 'Enable the job.'},
    comment: {api: 'comment', flag: 'Free-text comment.'},
  },
}

export const REALM_SYNC_KIND: ResourceKind = new ConfigResource(REALM_SYNC_JOB, {
  kind: 'realm-sync-job',
  readOnly: ['type', 'last-run', 'next-run'],
  inherits: true,
  defaults: {enabled: '1'},
  references: (_id, settings) => named('realm', settings, 'realm'),
})
