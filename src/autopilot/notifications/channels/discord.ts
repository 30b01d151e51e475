import {codeBlock} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'

const MAX_CHARACTERS = 2000
/** Discord's message flag `SUPPRESS_NOTIFICATIONS`. */
const SILENT = 4096

export const discord = channelKind({
  type: 'discord',
  description: 'Posts notifications to a Discord channel.',
  settings: {url: requiredSecret('URL of the Discord webhook.')},
  send: ({url}, message) =>
    post(
      url,
      {
        content: codeBlock(message, MAX_CHARACTERS),
        allowed_mentions: {parse: []},
        ...(message.severity === 'info' && {flags: SILENT}),
      },
      {'Idempotency-Key': message.id},
    ),
})
