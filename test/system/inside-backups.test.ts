import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {chooseBackup} from '../../src/autopilot/backup/lookup.js'
import {backupBefore, diffBackups} from '../../src/autopilot/restore/browse/diff.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {expectOk} from '../helpers/result.js'
import {scaled} from '../helpers/rounds/scale.js'

const NAMES = [
  'a.txt',
  'a b.txt',
  'trip/1.jpg',
  'trip/2.jpg',
  'trip/deep/er/3.jpg',
  'cache/thumb',
  'node_modules/x.js',
  'data.db-wal',
  'é "quoted" *.txt',
  'line\nbreak',
]

/** `file:` and its contents, or `link:` and its target. Several have the same size. */
const entry = fc.constantFrom('file:', 'file:one', 'file:two', 'file:longer', 'link:one')
const edit = fc.tuple(fc.constantFrom(...NAMES), fc.option(entry, {freq: 3, nil: undefined}))
const nights = fc.array(fc.array(edit, {maxLength: 12, size: 'max'}), {minLength: 3, maxLength: 3})

type Folder = Map<string, string>

let writes = 0

function expectedChanges(before: Folder, after: Folder): string[] {
  const changes: string[] = []
  for (const name of NAMES) {
    if (before.get(name) === after.get(name)) continue
    if (!before.has(name)) changes.push(`added ${name}`)
    else changes.push(`${after.has(name) ? 'changed' : 'deleted'} ${name}`)
  }

  return changes
}

/** Writes or deletes one entry. A file may be written again with the contents that it had, which is no change. */
function apply(lab: FileLab, folder: Folder, name: string, value: string | undefined): void {
  // restic lists no targets, so a link that is created again has changed.
  if (value?.startsWith('link:') && folder.get(name) === value) return

  const file = path.join(lab.source, name)
  fs.rmSync(file, {force: true})
  folder.delete(name)
  if (value === undefined) return

  folder.set(name, value)
  fs.mkdirSync(path.dirname(file), {recursive: true})
  if (value.startsWith('link:')) fs.symlinkSync(value.slice(5), file)
  else fs.writeFileSync(file, value.slice(5))

  // All versions share one second, so only their contents can tell them apart.
  const seconds = 1_700_000_000 + ++writes / 10_000
  fs.lutimesSync(file, seconds, seconds)
}

describe('the changes between backups', () => {
  for (const backend of ['files', 'restic'] as const) {
    for (const host of [undefined, {destination: 'root@nas'}]) {
      const where = host === undefined ? 'this machine' : 'another host'
      it(`diff names exactly the random changes of a folder on ${where}, with the backend ${backend}`, async () => {
        const property = fc.asyncProperty(nights, async (edits) => {
          const lab = await FileLab.create()
          try {
            lab.backup = {backend}
            lab.cacheFolder = lab.at('cache')
            lab.service = {...lab.service, ...(host && {host})}
            lab.wrap('ssh', 'for last; do :; done; exec sh -c "$last"')
            lab.write('always there', 'so that no backup is empty')
            expectOk(await lab.backUp())

            const folder: Folder = new Map()
            for (const night of edits) {
              const before = new Map(folder)
              for (const [name, value] of new Map(night)) apply(lab, folder, name, value)

              const {backup: id, changes} = expectOk(await lab.backUp())
              const autopilot = lab.open()
              const later = expectOk(await chooseBackup(autopilot, lab.service, {id}))
              const earlier = expectOk(await backupBefore(autopilot, lab.service, later))
              const {files, totals} = expectOk(await diffBackups(autopilot, lab.service, {earlier, later}))
              const named = files.map((file) => `${file.change} ${path.relative(lab.source, file.path)}`)
              expect(named).to.have.members(expectedChanges(before, folder))
              expect(changes).to.deep.equal({added: totals.added, changed: totals.changed, deleted: totals.deleted})
            }
          } finally {
            lab.remove()
          }
        })
        await fc.assert(property, {seed: 2027, numRuns: scaled({small: 2, full: 8}), endOnFailure: true})
      })
    }
  }
})

describe('a search for a deleted database', () => {
  let site: FolderSite
  before(() => (site = new FolderSite()))
  after(() => site.remove())

  it('find restores an SQLite file to a folder, because it cannot be put back', async () => {
    execFileSync('sqlite3', [site.at('photos/notes.db'), 'create table notes (text)'])
    await site.homelab('autopilot', 'backup', 'run')
    fs.rmSync(site.at('photos/notes.db'))
    const {stdout} = await site.homelab('autopilot', 'backup', 'find', 'notes')
    const restored = await site.homelab(.../: homelab (.*)/.exec(stdout)![1]!.split(' '))
    expect(restored.exitCode, restored.stderr).to.equal(0)
    expect(fs.readdirSync(site.at('photos-restored'))).to.deep.equal(['notes.db'])
  })
})
