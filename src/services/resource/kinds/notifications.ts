import {NOTIFICATION_MATCHER, NOTIFICATION_TARGET} from '../../../domain/entry/cluster.js'
import type {Values} from '../../../domain/entry/kind.js'
import {compactExpression} from '../../../domain/job/matcher-expression.js'
import {base64, hideInHeader, hideInUrl, MASK} from '../../../domain/resource/masks.js'
import type {Value} from '../../../domain/resource/settings.js'
import type {ResourceKind} from '../kind.js'
import {named, plannedFor, refuse, refuseDeletion, refuseIfUsed, stillUses} from './checks.js'
import {ConfigResource, listOnly} from './config-resource.js'

/** Deleting a built-in target or matcher only resets it. */
const isBuiltIn = ({origin}: Values): boolean => origin === 'builtin' || origin === 'modified-builtin'

const TYPES = NOTIFICATION_TARGET.fields['type']?.choices ?? []

export const NOTIFICATION_TARGET_KIND: ResourceKind = new ConfigResource(
  {
    ...NOTIFICATION_TARGET,
    list: listOnly('/cluster/notifications/targets', 'name', 'type', 'origin'),
    fields: {
      ...NOTIFICATION_TARGET.fields,
      secret: {
        api: 'secret',
        type: 'texts',
        flag: `Secret for the templates of a webhook, as name=NAME,value=${MASK}.`,
      },
    },
  },
  {
    kind: 'notification-target',
    readsEach: true,
    methods: TYPES.map((type) => `PUT /cluster/notifications/endpoints/${type}/{name}`),
    multiLineSecrets: ['header', 'secret'],
    canHaveSecrets: ({settings}) => settings['type'] !== 'sendmail',
    masks: {
      url: {secret: 'urlSecret', hide: hideInUrl},
      header: {secret: 'headerSecret', hide: hideInHeader, encode: base64},
      // The API returns only `name=NAME`, and keeps the value of a secret that is sent like that.
      secret: {
        secret: 'secret',
        hide: (text) => `${/(?<=^|,)name=[^,]*/.exec(text)?.[0] ?? ''},value=${MASK}`,
        encode: base64,
      },
    },
    assess(change, context, row) {
      const {action, id, secrets, settings} = change
      if (action === 'delete') {
        if (isBuiltIn(row)) return refuseDeletion(change)
        return context.reader.rows(NOTIFICATION_MATCHER.path).map((matchers) => {
          const users = matchers
            .filter(({target}) => [target as Value].flat().includes(id))
            .map(({name}) => String(name))
            .filter((name) => stillUses(plannedFor(context, 'notification-matcher', name), 'target', id))
          return refuseIfUsed(users.map((name) => `notification-matcher ${name}`))
        })
      }

      const type = settings['type']
      if (typeof type !== 'string') return {}
      if (!TYPES.includes(type)) return refuse('is not a type of target', `Use one of ${TYPES.join(', ')}`, 'type')
      if (action === 'create' && type === 'gotify' && !secrets.some(({key}) => key === 'token')) {
        return refuse('is required', 'Add tokenFile, tokenEnv or tokenCommand', 'token')
      }

      const isMail = type === 'sendmail' || type === 'smtp'
      const hasRecipient = 'mailto' in settings || 'mailto-user' in settings
      return isMail && !hasRecipient ? refuse('has no recipient', 'Set "to" or "toUser"') : {}
    },
  },
)

export const NOTIFICATION_MATCHER_KIND: ResourceKind = new ConfigResource(NOTIFICATION_MATCHER, {
  kind: 'notification-matcher',
  defaults: {'invert-match': '0'},
  normalize: {expression: compactExpression},
  references: (_id, settings) => named('notification-target', settings, 'target'),
  assess: (change, _context, row) => (isBuiltIn(row) ? refuseDeletion(change) : {}),
})
