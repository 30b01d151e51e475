import {codeBlock} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'
import {trustSettings} from './trust.js'

const MAX_CHARACTERS = 2000
/** Discord's message flag `SUPPRESS_NOTIFICATIONS`. */
const SILENT = 4096

export const discord = channelKind({
  type: 'discord',
  description: 'Posts notifications to a Discord channel.',
  settings: {url: requiredSecret('URL of the Discord webhook.'), ...trustSettings},
  send: ({url, ...trust}, message) =>
    post(
      withConfirmation(url),
      {
        content: codeBlock(message, MAX_CHARACTERS),
        allowed_mentions: {parse: []},
        ...(message.severity === 'info' && {flags: SILENT}),
      },
      {'Idempotency-Key': message.id},
      trust,
    ),
})

/** Without `wait=true`, Discord reports success even for a message that it has not saved. */
function withConfirmation(webhook: string): string {
  const url = URL.parse(webhook)
  url?.searchParams.set('wait', 'true')
  return url?.href ?? webhook
}
