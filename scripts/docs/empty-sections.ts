/** A generator that finds nothing would write a page that still looks current, so it must fail instead. */

const levelOf = (block = '# The end of the page'): number | undefined => /^#+(?= )/.exec(block)?.[0].length

/** A table with only its header, a code block without code, or no text at all. */
const EMPTY_BLOCK = /^(?:\|.*\|\n\|[ :|-]+\||```\w*\s*```)?$/

/** Throws if a heading has neither text nor subsections, or if a table, list or code block below it is empty. */
export function refuseEmptySections(page: string, blocks: readonly string[]): void {
  if (blocks.length === 0) throw new Error(`${page} is empty`)

  let heading = ''
  for (const [index, block] of blocks.entries()) {
    const level = levelOf(block)
    if (level !== undefined) heading = block

    const isBareHeading = level !== undefined && (levelOf(blocks[index + 1]) ?? Infinity) <= level
    if (isBareHeading || EMPTY_BLOCK.test(block.trim())) throw new Error(`${page} has an empty section: ${heading}`)
  }
}
