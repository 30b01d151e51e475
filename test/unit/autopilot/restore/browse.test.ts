import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {okAsync, ResultAsync} from 'neverthrow'
import type {Stream} from '../../../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../../../src/autopilot/core/settings/settings.js'
import type {Backup} from '../../../../src/autopilot/core/state/catalog-records.js'
import {removeLeftovers} from '../../../../src/autopilot/platforms/files/temporary.js'
import {planPathRestore} from '../../../../src/autopilot/restore/browse/chosen-files.js'
import {archiveOf, download} from '../../../../src/autopilot/restore/browse/download.js'
import {failure} from '../../../../src/domain/failure.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {destinationWith} from '../../../helpers/autopilot/stub-backups.js'
import {expectOk} from '../../../helpers/result.js'

const PHOTOS: ServiceSettings = {name: 'photos', type: 'generic', backup: true, paths: ['/photos'], exclude: []}
const BACKUP: Backup = {
  id: 'b1',
  run: '20260131-033000-k3v9',
  time: 0,
  sizeBytes: 1,
  service: 'photos',
  state: 'ok',
}
const NAMES = ['/photos/cat.jpg', '/photos/trip/1.jpg', '/photos/trip/2.jpg']
const programs = new Programs(process.env)

describe('single files in backups', () => {
  let home: string

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-browse-'))
    fs.mkdirSync(path.join(home, 'photos/trip'), {recursive: true})
    for (const name of NAMES) fs.writeFileSync(home + name, randomBytes(400_000))
  })

  afterEach(() => fs.rmSync(home, {recursive: true, force: true}))

  /** @param prefix what the names in the archive begin with */
  async function autopilotWith(prefix: string): Promise<StubAutopilot> {
    const archive = path.join(home, 'backup.tar')
    const rename = `--transform=s,^,${prefix},`
    execFileSync('tar', ['--create', '--absolute-names', `--file=${archive}`, `--directory=${home}`, rename, 'photos'])
    const read: Stream['read'] = (sink) =>
      ResultAsync.fromPromise(sink(Readable.from(fs.createReadStream(archive, {highWaterMark: 300}))), (error) =>
        failure('task-failed', String(error)),
      ).map(() => [])
    const files = NAMES.map((name) => ({path: name, type: 'file', sizeBytes: 400_000}))
    const destination = destinationWith(BACKUP, {stream: {format: 'tar', read}}, files)
    const drivers = class {
      destination = () => okAsync(destination)
    }
    return new StubAutopilot({database: await memoryDatabase(), drivers, programs})
  }

  for (const prefix of ['./', '', '/']) {
    it(`restores one folder from an archive whose names begin with "${prefix}photos"`, async () => {
      const folder = path.join(home, 'out')
      const plan = planPathRestore(await autopilotWith(prefix), PHOTOS, BACKUP, {folder, wanted: 'trip'})
      expect(expectOk(await plan.andThen(({apply}) => apply()))).to.include({path: '/photos/trip', files: 2})
      expect(fs.readdirSync(folder, {recursive: true})).to.have.members(['trip', 'trip/1.jpg', 'trip/2.jpg'])
      expect(fs.readFileSync(`${folder}/trip/2.jpg`).equals(fs.readFileSync(home + NAMES[2]))).to.equal(true)
    })
  }

  it('completes a download while another run deletes leftover temporary folders', async () => {
    const autopilot = await autopilotWith('./')
    autopilot.state.addRun(BACKUP.run, 'backup', ['photos'])
    const {content} = expectOk(await download(autopilot, PHOTOS, BACKUP, '/photos/trip'))
    await removeLeftovers(autopilot)
    const listed = execFileSync('tar', ['--list'], {input: await buffer(content), encoding: 'utf8'})
    expect(listed.match(/\.jpg/g)).to.have.length(2)
  })

  it('prepares a download in backup.work_folder', async () => {
    const autopilot = await autopilotWith('./')
    const {settings} = autopilot
    Object.assign(autopilot.installation, {settings: {...settings, backup: {...settings.backup, workFolder: home}}})
    const {content} = expectOk(await download(autopilot, PHOTOS, BACKUP, '/photos/cat.jpg'))
    expect(fs.readdirSync(path.join(home, '.homelab-work'))).to.have.length(1)
    expect(await buffer(content)).to.have.length(400_000)
  })

  it('never sends a well-formed archive if files vanish during a download', async () => {
    const received: Uint8Array[] = []
    const receive = async (): Promise<string> => {
      for await (const piece of archiveOf(path.join(home, 'photos'), programs)) {
        received.push(piece)
        for (const name of NAMES) fs.rmSync(home + name, {force: true})
      }

      return 'complete'
    }

    expect(await receive().catch(({message}: Error) => message)).to.contain('tar failed')
    expect(Buffer.concat(received).length % 512).not.to.equal(0)
  })
})
