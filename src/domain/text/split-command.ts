/** The start of a path such as `C:\Tools`. */
const WINDOWS_PATH = /^[A-Za-z]:\\\w/

/**
 * Splits a command line into words, without a shell: blanks separate words, `'…'` and `"…"` keep blanks, and a backslash escapes
 * the next character (not within single quotes). A Windows path with a drive letter keeps its backslashes. Variables,
 * wildcards and pipes are not supported. Undefined if a quote is not closed.
 */
export function splitCommand(text: string): string[] | undefined {
  const words: string[] = []
  let word: string | undefined
  let quote: string | undefined
  for (let i = 0; i < text.length; i++) {
    const c = text[i]!
    if (c === '\\' && quote !== "'" && i + 1 < text.length && !WINDOWS_PATH.test(`${word ?? ''}\\${text[i + 1]}`)) {
      word = (word ?? '') + text[++i]
    } else if (quote !== undefined) {
      if (c === quote) quote = undefined
      else word = (word ?? '') + c
    } else if (c === "'" || c === '"') {
      quote = c
      word ??= ''
    } else if (/\s/.test(c)) {
      if (word !== undefined) words.push(word)

      word = undefined
    } else {
      word = (word ?? '') + c
    }
  }

  if (quote !== undefined) return undefined
  if (word !== undefined) words.push(word)
  return words
}
