import {homelab} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {byCause, DIGEST_SEPARATOR, type Message} from '../../core/settings/notification.js'

const FENCE = '```'

/**
 * Formats a message as a Markdown code block. Alerts quote text from servers and guests, and a code block stops chat
 * services from interpreting mentions, links and markup in that text.
 * @param maxLength maximum number of characters after escaping
 * @param escape escapes characters that are special even inside a code block
 */
export function codeBlock(
  {notifications, text, title, url}: Message,
  maxLength: number,
  escape: (text: string) => string = String,
): string {
  const link = url === undefined ? '' : `\n${url}`
  const literal = `${title}\n${text}`.replaceAll('`', "'")
  const available = maxLength - link.length - 2 * (FENCE.length + 1)
  let limit = Math.min(available, literal.length)
  let shown = escape(fitText({notifications, text: literal}, limit))
  while (shown.length > available && limit > 0) {
    limit = Math.floor((limit * available) / shown.length)
    shown = escape(fitText({notifications, text: literal}, limit))
  }

  return `${FENCE}\n${shown}\n${FENCE}${link}`
}

/**
 * Shortens the text of a message to a channel's limit, and says how much is missing: the alerts of a digest, or else
 * lines.
 * @param maxLength in UTF-16 code units
 */
export function fitText({notifications, text}: Pick<Message, 'notifications' | 'text'>, maxLength: number): string {
  if (text.length <= maxLength) return text

  const alerts = byCause(notifications).length
  const isDigest = alerts > 1
  const separator = isDigest ? DIGEST_SEPARATOR : '\n'
  const total = text.split(separator).length
  const history = String(homelab`autopilot notify --history`)
  const note = (count: number): string => {
    const missing = isDigest ? `Details of ${counted(count, 'alert')}` : counted(count, 'line')
    return `\n\n${missing} cut off. To read all: ${history}`
  }

  const head = truncateText(text, maxLength - note(total).length)
  const whole = head.split(separator).slice(0, -1)
  if (!isDigest) return head + note(total - whole.length)
  return whole.length === 0 ? head + note(alerts) : whole.join(separator) + note(total - whole.length)
}

/** Truncates a text without splitting a surrogate pair. Servers reject a message that ends in half an emoji. */
export function truncateText(text: string, maxLength: number): string {
  return text.slice(0, maxLength).replace(/\p{Surrogate}$/u, '')
}

/** Inserts a zero-width space into mentions such as `@everyone`, for chat services that have no code blocks. */
export function withoutMentions(text: string): string {
  return text.replaceAll(/@(?=all|channel|everyone|here)|<(?=[!#@])/gi, '$&\u200B')
}

/** Appends the dashboard link to the text of a message, for channels that have no separate link field. */
export function textWithLink({text, url}: Pick<Message, 'text' | 'url'>): string {
  return url === undefined ? text : `${text}\n\n${url}`
}
