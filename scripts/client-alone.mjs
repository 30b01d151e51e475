/**
 * Shows that the client needs nothing of the autopilot: builds, checks and tests a copy without it.
 *
 *     node scripts/client-alone.mjs             with all unit and command tests, apart from transcripts that use the autopilot
 *     node scripts/client-alone.mjs test/unit   with these tests
 */
import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'

/** The startup limits apply only to the complete program, because chunk sharing depends on all commands. */
const IS_AUTOPILOT = /^(src|test)\/(.*\/)?autopilot[./]|^test\/(system\/|soak\/|unit\/startup\.)/
const TRANSCRIPT = /^test\/commands\/transcripts\//
const copy = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-client-'))
process.on('exit', () => fs.rmSync(copy, {force: true, recursive: true}))
process.on('SIGINT', () => process.exit(130))

const files = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {encoding: 'utf8'})
  .split('\0')
  .filter((file) => file !== '' && fs.existsSync(file) && !IS_AUTOPILOT.test(file))
  .filter((file) => !TRANSCRIPT.test(file) || !/^. homelab autopilot /m.test(fs.readFileSync(file, 'utf8')))
for (const file of files) fs.cpSync(file, path.join(copy, file))
fs.symlinkSync(path.resolve('node_modules'), path.join(copy, 'node_modules'))

// Remove the remaining references to the autopilot: tests and helpers that import it, its topic, and recorded lines.
const edit = (file, change) =>
  fs.writeFileSync(path.join(copy, file), change(fs.readFileSync(path.join(copy, file), 'utf8')))
const isMissing = (from, name) =>
  !['.ts', '.tsx'].some((end) => fs.existsSync(path.join(copy, path.dirname(from), name.replace(/\.js$/, end))))
const tests = new Set(files.filter((file) => /^test\/.*\.ts$/.test(file)))
for (let before = 0; before !== tests.size;) {
  before = tests.size
  for (const file of tests) {
    const text = fs.readFileSync(path.join(copy, file), 'utf8')
    if (![...text.matchAll(/^(?:import .*|\} )from '(\.[^']+\.js)'/gm)].some(([, name]) => isMissing(file, name)))
      continue
    tests.delete(file)
    fs.rmSync(path.join(copy, file))
    console.log(`without ${file}`)
  }
}

edit('src/cli/help-topics.ts', (text) => text.replaceAll(/^ +(?:'?autopilot\b|\[.*'autopilot ).*\n/gm, ''))
edit('scripts/bundle.mjs', (text) => text.replace(/^(const dashboardEntries = ).*/m, '$1[]'))
edit('test/commands/other-words.test.ts', (text) => text.replaceAll(', or: homelab autopilot upgrade-nodes', ''))
for (const file of ['command-columns.txt', 'command-flags.txt'])
  edit(`test/fixtures/${file}`, (text) => text.replaceAll(/^autopilot .*\n(?: .*\n)*/gm, ''))

const run = (line, ...more) => {
  const {status} = spawnSync('npx', [...line.split(' '), ...more], {cwd: copy, stdio: 'inherit'})
  if (status !== 0) process.exit(status ?? 1)
}
const chosen = process.argv.slice(2)
run('node scripts/build.mjs')
run('oxlint --allow=all --type-aware --type-check')
run(
  'mocha --parallel --jobs=4 --reporter=dot --recursive --extension=ts',
  ...(chosen.length > 0 ? chosen : ['test/unit', 'test/commands']),
)
