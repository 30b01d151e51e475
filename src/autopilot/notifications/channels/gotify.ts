import {textWithLink} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'
import {trustSettings} from './trust.js'

/** The Gotify app for Android plays a sound from priority 4, and shows a pop-up from priority 8. */
const PRIORITIES = {critical: 8, warning: 5, info: 2}

export const gotify = channelKind({
  type: 'gotify',
  description: 'Sends notifications to a Gotify server.',
  settings: {
    url: requiredSecret('URL that includes the application token: `https://gotify.lan/message?token=TOKEN`.'),
    ...trustSettings,
  },
  send({url, ...trust}, {id, severity, title, ...message}) {
    const click = message.url !== undefined && {extras: {'client::notification': {click: {url: message.url}}}}
    const body = {title, message: textWithLink(message), priority: PRIORITIES[severity], ...click}
    return post(url, body, {'Idempotency-Key': id}, trust)
  },
})
