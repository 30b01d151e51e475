import {expect} from 'chai'

/**
 * Compares a long text with its recording. Shows only the first difference, because mocha cuts long texts off before it
 * compares them.
 * @param headings a global pattern for the lines that name a command. The last one before the difference is shown.
 */
export function expectSameText(text: string, recorded: string, headings: RegExp): void {
  if (text === recorded) return

  let at = 0
  while (text[at] === recorded[at]) at++

  // An excerpt that ends at the same text on both sides shows no false difference after an insertion.
  let sameEnd = 0
  const maxSameEnd = Math.min(text.length, recorded.length) - at
  while (sameEnd < maxSameEnd && text.at(-1 - sameEnd) === recorded.at(-1 - sameEnd)) sameEnd++

  const heading = text.slice(0, at).match(headings)?.at(-1)
  const excerpt = (whole: string): string =>
    whole.slice(Math.max(0, at - 80), Math.min(at + 400, whole.length - sameEnd + 80))
  expect(excerpt(text), heading).to.equal(excerpt(recorded))
}
