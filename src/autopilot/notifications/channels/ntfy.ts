import {fail} from '../../../domain/failure.js'
import {fitText} from './formatting.js'
import {channelKind, requiredSecret, secret} from './kind.js'
import {post, testConnection} from './post.js'
import {trustSettings} from './trust.js'

/** The ntfy server rejects messages that are much longer than this. */
const MAX_BYTES = 4000
/** The ntfy priorities `high`, `default` and `low`. */
const PRIORITIES = {critical: 4, warning: 3, info: 2}

export const ntfy = channelKind({
  type: 'ntfy',
  description: 'Publishes notifications to an ntfy topic.',
  menuNote: 'alerts on your phone; free app, no account needed',
  settings: {
    url: requiredSecret('URL of the topic, such as `https://ntfy.sh/my-lab`.'),
    token: secret('Access token for a protected topic.'),
    ...trustSettings,
  },
  async send({token, url, ...trust}, {id, notifications, severity, text, title, url: click}) {
    const server = new URL(url)
    const [, root = '', topic] = /^(.*)\/([^/]+)\/?$/.exec(server.pathname) ?? []
    if (topic === undefined) {
      return fail('config-invalid', 'the URL must end with a topic, as in https://ntfy.sh/my-lab')
    }

    // JSON goes to the root of the server. The query stays, because it can hold the login.
    server.pathname = root
    const fitting = Buffer.from(text).subarray(0, MAX_BYTES).toString()
    const message = fitText({notifications, text}, fitting.length)
    return post(
      server.href,
      {topic, title, message, priority: PRIORITIES[severity], ...(click !== undefined && {click})},
      {'X-Id': id, ...(token !== undefined && {Authorization: `Bearer ${token}`})},
      trust,
    )
  },
  check: ({token: _, url, ...trust}) => testConnection(url, trust),
})
