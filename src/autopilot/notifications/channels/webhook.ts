import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {text} from '../../core/settings/fields.js'
import {discord} from './discord.js'
import {gotify} from './gotify.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'
import {slack} from './slack.js'
import {telegram} from './telegram.js'
import {trustSettings} from './trust.js'

/** The channel types whose request body a webhook can send, with its `format` setting. */
export const FORMATS = {slack, discord, telegram, gotify}

export const webhook = channelKind({
  type: 'webhook',
  description: 'Sends each notification as JSON in an HTTP POST request.',
  settings: {
    url: requiredSecret('URL that receives each notification as a POST request.'),
    format: optional(
      z.enum(['json', ...(Object.keys(FORMATS) as (keyof typeof FORMATS)[])]),
      'Format of the webhook request body. For Slack, Discord, Telegram and Gotify, prefer their own notification channel types to a webhook.',
      'json',
    ),
    chat_id: optional(
      z.union([text, z.int()]),
      'ID of the Telegram chat. A webhook with `format: telegram` requires `chat_id`.',
    ),
    ...trustSettings,
  },
  send: ({format = 'json', ...settings}, message, means) =>
    format === 'json'
      ? post(settings.url, message, {'Idempotency-Key': message.id}, settings)
      : FORMATS[format].send(settings, message, means),
})
