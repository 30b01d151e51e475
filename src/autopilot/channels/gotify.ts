import {channelKind, requiredSecret} from './kind.js'
import {textWithLink} from './literal.js'
import {post} from './post.js'
import {trustSettings} from './trust.js'

export const gotify = channelKind({
  type: 'gotify',
  description: 'Sends notifications to a Gotify server.',
  settings: {
    url: requiredSecret('Gotify URL that includes the application token: `https://gotify.lan/message?token=TOKEN`.'),
    ...trustSettings,
  },
  send: ({url, ...trust}, {id, problem, title, ...message}) =>
    post(url, {title, message: textWithLink(message), priority: problem ? 8 : 3}, {'Idempotency-Key': id}, trust),
})
