import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {parseRecordedUses, type RecordedUse} from '../../../src/domain/access/command-privileges.js'
import {RECORDED_PRIVILEGES} from '../../../src/domain/access/recorded-privileges.js'
import {allCommands} from '../../helpers/cli/run-command.js'
import {readScenes, type Scene} from '../../helpers/cli/transcript.js'
import {commandIn, recordPrivileges} from './record-privileges.js'

type Release = keyof typeof RECORDED_PRIVILEGES

const RECORD = fileURLToPath(new URL('../../../src/domain/access/recorded-privileges.ts', import.meta.url))
const TRANSCRIPTS = fileURLToPath(new URL('../transcripts/', import.meta.url))

/** The commands of `guest` use the records of `vm`. */
const hasOwnRecord = (command: string): boolean => !command.startsWith('proxmox guest ')

/** Returns the scenes that run on the demo cluster of a release. */
const scenesOf = (release: Release): readonly Scene[] =>
  fs
    .readdirSync(TRANSCRIPTS)
    .filter((name) => name.endsWith('.txt'))
    // The privileges of `apply`, `destroy` and `undo` depend on their input, so one recording would mislead.
    .filter((name) => name !== 'second-run.txt')
    .filter((name) => name !== 'single-node.txt' && (name !== 'release-9.txt' || release === '9.2'))
    .flatMap((name) => readScenes(fs.readFileSync(TRANSCRIPTS + name, 'utf8')))

/**
 * `RECORD=1` finds out what new commands need, `RECORD=all` (half an hour) what all of them need. To record one again, delete its lines.
 */
describe('command privileges', () => {
  const recorded = (release: Release): readonly RecordedUse[] =>
    process.env['RECORD'] === 'all' ? [] : parseRecordedUses(RECORDED_PRIVILEGES[release])

  if (process.env['RECORD']) {
    it('the privileges of commands match the recording', async function () {
      this.timeout(0)
      const old = recorded('8.4')
      const isNew = (command: string): boolean => hasOwnRecord(command) && old.every((use) => use.command !== command)
      const uses = [...old, ...(await recordPrivileges('8.4', scenesOf('8.4'), isNew))]
      write('8.4', uses)
      const newer = recorded('9.2')
      const isMissing = (command: string): boolean =>
        hasOwnRecord(command) && newer.every((use) => use.command !== command) && isOtherInRelease9(command, uses)
      write('9.2', [...newer, ...(await recordPrivileges('9.2', scenesOf('9.2'), isMissing))])
    })
  } else {
    it('every command in the transcripts has recorded privileges', async () => {
      const commands = await allCommands()
      const known = new Set([...recorded('8.4'), ...recorded('9.2')].map(({command}) => command))
      const typed = scenesOf('9.2').flatMap(({text}) =>
        text.split('\n').map((line) => commandIn(line, commands)?.command),
      )
      const missing = new Set(
        typed.filter((command) => command !== undefined && hasOwnRecord(command) && !known.has(command)),
      )
      expect([...missing], 'RECORD=1 npx mocha test/integration/access/command-privileges.test.ts').to.deep.equal([])
    })
  }
})

/** Release 9 has other privileges for the guest agent and for replication, and commands of its own. */
function isOtherInRelease9(command: string, uses: readonly RecordedUse[]): boolean {
  const before = uses.filter((use) => use.command === command)
  return (
    before.length === 0 ||
    before.some(({grants}) => grants.includes('/vms VM.Monitor')) ||
    command.startsWith('proxmox replication ')
  )
}

function write(release: Release, uses: readonly RecordedUse[]): void {
  const lines = uses.map(({command, grants, options}) =>
    `${[command, ...options.toSorted()].join(' ')}: ${grants.join(', ')}`.trimEnd(),
  )
  const section = new RegExp(`(?<='${release}': \`\n)[^\`]*`)
  fs.writeFileSync(
    RECORD,
    fs.readFileSync(RECORD, 'utf8').replace(section, () =>
      lines
        .toSorted()
        .map((line) => `${line}\n`)
        .join(''),
    ),
  )
}
