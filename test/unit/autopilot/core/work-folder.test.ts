import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import sinon from 'sinon'
import {isOnGuestVolume} from '../../../../src/autopilot/core/backup-folder.js'
import {DESTINATION_MARKER} from '../../../../src/autopilot/core/drivers/metadata.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import {chooseWorkFolder, workFolderProblem} from '../../../../src/autopilot/core/work-folder.js'
import {selectFiles} from '../../../../src/autopilot/platforms/files/selection.js'
import {removeLeftovers} from '../../../../src/autopilot/platforms/files/temporary.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {fileService} from '../../../helpers/autopilot/file-capture.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {expectOk} from '../../../helpers/result.js'

const SMALL = {bytes: 10, inodes: 10}
const LARGE = {bytes: 600, inodes: 10}
const ENCRYPTED = {repositoryPassword() {}}

describe('the work folder', () => {
  let home: string
  const at = (name: string): string => path.join(home, name)

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-work-')))
    for (const name of ['root', 'other']) fs.mkdirSync(at(name), 0o755)

    fs.writeFileSync(at(`root/${DESTINATION_MARKER}`), 'id')
    sinon.stub(fs, 'statfsSync').callsFake((folder) => {
      const free = String(folder).endsWith('.homelab-work') ? 9000 : 1000
      return {bavail: free, bsize: 1, ffree: free, files: free} as never
    })
  })
  afterEach(() => {
    sinon.restore()
    fs.rmSync(home, {recursive: true})
  })

  function autopilotWith(settings: object = {}, installation: object = {}): StubAutopilot {
    const backup = {...DEFAULTS.backup, backend: 'restic', root: at('root'), ...settings}
    return new StubAutopilot({settings: {...DEFAULTS, backup}, ...installation})
  }

  function mountRoot(source: string, type: string): void {
    const table = `${source} ${at('root')} ${type} rw`
    sinon.stub(fs, 'readFileSync').callThrough().withArgs('/proc/self/mounts').returns(table)
  }

  it('work goes to a private folder in backup.root only if the usual folder lacks bytes or inodes', async () => {
    expect(await chooseWorkFolder(autopilotWith(), SMALL)).to.include({folder: '/var/tmp'})
    expect(fs.readdirSync(at('root'))).to.deep.equal([DESTINATION_MARKER])

    const folder = at('root/.homelab-work')
    for (const need of [LARGE, {bytes: 10, inodes: 950}]) {
      expect(await chooseWorkFolder(autopilotWith(), need)).to.deep.equal({folder, freeBytes: 9000, freeInodes: 9000})
    }

    expect(fs.statSync(folder).mode & 0o777).to.equal(0o700)
  })

  it('work that fits nowhere gets the largest folder, and the cause for each', async () => {
    const {folder, shortage} = await chooseWorkFolder(autopilotWith(), {bytes: 5000, inodes: 2000})
    expect(folder).to.equal(at('root/.homelab-work'))
    expect(shortage).to.match(/^\/var\/tmp has 1000 free inodes.*homelab-work has .* free but needs/)
  })

  for (const [cause, prepare] of Object.entries({
    'other users': () => fs.chmodSync(at('root'), 0o777),
    'not mounted': () => fs.rmSync(at(`root/${DESTINATION_MARKER}`)),
    'is a link': () => fs.symlinkSync(at('other'), at('root/.homelab-work')),
    'network share': () => mountRoot('nas:/backups', 'nfs4'),
  })) {
    it(`backup.root is refused as a work folder with the cause "${cause}"`, async () => {
      prepare()
      const {folder, shortage} = await chooseWorkFolder(autopilotWith(), LARGE)
      expect(folder).to.equal('/var/tmp')
      expect(shortage).to.contain(cause)
    })
  }

  it('plain files go beside an encrypted repository only on a volume of a deployed container', async () => {
    mountRoot('/dev/mapper/pve-vm--100--disk--1', 'ext4')
    for (const settings of [ENCRYPTED, {...ENCRYPTED, workFolder: at('root')}]) {
      expect((await chooseWorkFolder(autopilotWith(settings), LARGE)).shortage).to.contain('encrypted')
    }

    const deployed = autopilotWith(ENCRYPTED, {isDeployed: async () => true})
    expect((await chooseWorkFolder(deployed, LARGE)).shortage).to.equal(undefined)
    const mounts = 'rpool/subvol-100-disk-0 / zfs rw\n/dev/sdb1 /mnt/usb ext4 rw'
    expect(['/srv', '/mnt/usb/backups'].map((folder) => isOnGuestVolume(folder, mounts))).to.deep.equal([true, false])
  })

  it('a filesystem that reports no size has no shortage', async () => {
    sinon.restore()
    sinon.stub(fs, 'statfsSync').returns({bavail: 0, blocks: 0, bsize: 4096, ffree: 0, files: 0} as fs.StatsFs)
    expect((await chooseWorkFolder(autopilotWith(), LARGE)).shortage).to.equal(undefined)
  })

  it('backup.work_folder is preferred, unless other users can write to it', async () => {
    const autopilot = autopilotWith({...ENCRYPTED, workFolder: at('other')})
    expect(await chooseWorkFolder(autopilot, SMALL)).to.include({folder: at('other/.homelab-work')})
    fs.chmodSync(at('other'), 0o775)
    expect(await chooseWorkFolder(autopilot, SMALL)).to.include({folder: '/var/tmp'})
    expect(await workFolderProblem(autopilot)).to.match(/^backup.work_folder .*other users/)
  })

  it('a mirror stays in its folder, and reuses its own inodes', async () => {
    for (const current of [
      {folder: at('root/.homelab-work'), inodes: 10},
      {folder: at('cache'), inodes: 2000},
    ]) {
      const need = {...SMALL, inodes: current.inodes, mirror: {usual: at('cache'), current}}
      expect(await chooseWorkFolder(autopilotWith(), need)).to.include({folder: current.folder})
    }
  })

  for (const [usual, root, expected] of [
    [1, 9, 'usual'],
    [0.9, 1, 'root'],
    [0.1, 0.3, 'root'],
    [0.2, 0.3, 'usual'],
    [0, 0, 'usual'],
  ] as const) {
    it(`work with the speed ${usual} in the usual folder and ${root} in backup.root goes to ${expected}`, async () => {
      const speedIn = ({folder}: {folder: string}): number => (folder === '/var/tmp' ? usual : root)
      const {folder, shortage} = await chooseWorkFolder(autopilotWith(), {...SMALL, speedIn})
      expect(folder).to.equal(expected === 'usual' ? '/var/tmp' : at('root/.homelab-work'))
      expect(shortage).to.equal(undefined)
    })
  }

  it('a mirror is refused on a filesystem without sparse files', async () => {
    sinon.stub(fs, 'fstatSync').returns({blocks: 2048} as never)
    const need = {...LARGE, mirror: {usual: at('cache'), current: undefined}}
    expect((await chooseWorkFolder(autopilotWith(), need)).shortage).to.match(/root cannot be used .*no sparse files/)
  })

  it('only our subfolder of backup.work_folder is cleaned and excluded from backups', async () => {
    const run = '19710101-000000-work'
    const folders = ['other', 'other/.homelab-work'].map((parent) => at(`${parent}/homelab-${run}-photos`))
    for (const folder of folders) fs.mkdirSync(folder, {recursive: true})

    const state = {
      runs: (_: number, id: string) => (id === run ? [{}] : []),
      activeRuns: () => new Set(),
      readValue: () => undefined,
    }
    const autopilot = autopilotWith({workFolder: at('other')}, {state, programs: new Programs(process.env)})
    await removeLeftovers(autopilot)
    expect(folders.map((folder) => fs.existsSync(folder))).to.deep.equal([true, false])

    const paths = [at('other')]
    const selected = await selectFiles(fileService(paths), {paths: async () => ok(paths)}, autopilot)
    expect(expectOk(selected).excludedPaths).to.include(at('other/.homelab-work')).and.not.include(at('other'))
  })
})
