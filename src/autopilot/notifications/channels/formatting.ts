import type {Message} from '../../core/settings/notification.js'

const FENCE = '```'

/**
 * Formats a message as a Markdown code block. Alerts quote text from servers and guests, and a code block stops chat
 * services from interpreting mentions, links and markup in that text.
 * @param maxLength maximum number of characters before escaping
 * @param escape escapes characters that are special even inside a code block
 */
export function codeBlock(
  {text, title, url}: Pick<Message, 'text' | 'title' | 'url'>,
  maxLength: number,
  escape: (text: string) => string = String,
): string {
  const link = url === undefined ? '' : `\n${url}`
  const literal = `${title}\n${text}`.replaceAll('`', "'")
  return `${FENCE}\n${escape(truncateText(literal, maxLength - link.length - 2 * (FENCE.length + 1)))}\n${FENCE}${link}`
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
