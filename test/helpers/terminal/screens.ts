import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const FOLDER = fileURLToPath(new URL('../../system/screens', import.meta.url))

/** Matches a timestamp, even if a narrow terminal wraps it. */
const TIME =
  /(?:\d\n?){4}[-_]\n?(?:\d\n?){2}[-_]\n?(?:\d\n?){2}[-_ T]\n?\d\n?\d\n?[:_]\n?\d\n?\d(?:\n?[:_]\n?\d\n?\d)?Z?/g

/** Compares a sequence of terminal screens with its recording. `RECORD=1` updates the recording. */
export function expectScreens(name: string, screens: readonly string[]): void {
  const text = `${screens.join(`\n${'-'.repeat(40)}\n`)}\n`
    .replaceAll(TIME, 'TIME')
    .replaceAll(/\b\d\d:\d\d:\d\d\b/g, 'CLOCK')
    // Trailing spaces are invisible, and differ when colors are on.
    .replaceAll(/ +$/gm, '')
  const file = path.join(FOLDER, `${name}.txt`)
  if (process.env['RECORD']) {
    fs.mkdirSync(FOLDER, {recursive: true})
    fs.writeFileSync(file, text)
  }

  expect(text).to.equal(fs.readFileSync(file, 'utf8'))
}
