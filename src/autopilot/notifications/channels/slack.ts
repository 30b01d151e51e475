import {dictionary} from '../../../domain/dictionary.js'
import {codeBlock} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'
import {trustSettings} from './trust.js'

/** Slack splits a longer text into several messages, which breaks the code block. */
const MAX_CHARACTERS = 4000
const ESCAPES = dictionary<string>({'&': '&amp;', '<': '&lt;', '>': '&gt;'})

export const slack = channelKind({
  type: 'slack',
  description: 'Posts notifications to a Slack channel.',
  settings: {url: requiredSecret('URL of the Slack incoming webhook.'), ...trustSettings},
  send: ({url, ...trust}, message) =>
    post(
      url,
      {text: codeBlock(message, MAX_CHARACTERS, (text) => text.replaceAll(/[&<>]/g, (sign) => ESCAPES[sign]!))},
      {'Idempotency-Key': message.id},
      trust,
    ),
})
