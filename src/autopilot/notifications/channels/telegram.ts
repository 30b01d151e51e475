import * as z from 'zod/mini'
import {described} from '../../../domain/described.js'
import {text} from '../../core/settings/fields.js'
import {fitText} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'
import {trustSettings} from './trust.js'

const MAX_CHARACTERS = 4096

export const telegram = channelKind({
  type: 'telegram',
  description: 'Sends notifications through a Telegram bot.',
  settings: {
    url: requiredSecret('Bot API URL that includes the bot token: `https://api.telegram.org/botTOKEN/sendMessage`.'),
    chat_id: described(z.union([text, z.int()]), 'ID of the Telegram chat that receives the notifications.'),
    ...trustSettings,
  },
  send({chat_id: chat, url, ...trust}, {id, notifications, severity, text, title, url: link}) {
    const literal = fitText({notifications, text: `${title}\n${text}`}, MAX_CHARACTERS - (link?.length ?? 0) - 1)
    // Send the text as a code block, so that Telegram ignores mentions and links in text that came from servers and
    // guests.
    const entities = [{type: 'pre', offset: 0, length: literal.length}]
    return post(
      url,
      {
        chat_id: String(chat),
        text: link === undefined ? literal : `${literal}\n${link}`,
        entities,
        disable_notification: severity === 'info',
        link_preview_options: {is_disabled: true},
      },
      {'Idempotency-Key': id},
      trust,
    )
  },
})
