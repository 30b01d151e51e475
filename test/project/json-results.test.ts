import fs from 'node:fs'
import {expect} from 'chai'
import {generatedResultFiles} from '../../scripts/docs/result-fields.mjs'

const MAX_SHOWN_LINES = 40

/** Returns the lines of a file. An indented one starts with the title of its section, so that it stands alone. */
function titledLines(text: string): Set<string> {
  let title = ''
  const lines = text.split('\n').map((line) => {
    if (line.startsWith('  .')) return `${title} ${line.trim()}`

    title = line.split(':')[0]!
    return line.trim()
  })
  return new Set(lines)
}

/** Returns the removed and the added lines, because mocha cuts long texts off before it compares them. */
function differences(committed: string, generated: string): string[] {
  const [before, after] = [titledLines(committed), titledLines(generated)]
  const removed = [...before].filter((line) => !after.has(line)).map((line) => `- ${line}`)
  const added = [...after].filter((line) => !before.has(line)).map((line) => `+ ${line}`)
  return [...removed.slice(0, MAX_SHOWN_LINES), ...added.slice(0, MAX_SHOWN_LINES)]
}

describe('the JSON results', () => {
  it('the committed JSON fields match the result types of all commands', () => {
    for (const [file, generated] of Object.entries(generatedResultFiles())) {
      const committed = fs.readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8')
      if (committed === generated) continue

      expect.fail(
        [
          `${file} differs from the result types:`,
          ...differences(committed, generated),
          'Scripts rely on every existing field. If the change is intended, run: npm run docs',
        ].join('\n'),
      )
    }
  })
})
