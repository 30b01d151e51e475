import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {RestoreRuns} from '../../../src/autopilot/backup/restore.js'
import {tokenOf} from '../../../src/autopilot/platforms/proxmox/deployed.js'
import {fail} from '../../../src/domain/failure.js'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'

describe('recover in the container of a deployed autopilot', () => {
  let site: FolderSite
  const read = (name: string): string => fs.readFileSync(site.at(name), 'utf8')
  const lose = (name: string): void => fs.rmSync(site.at(name), {recursive: true})

  async function autopilot(line: string, exitCode = 0) {
    const outcome = await site.homelab('autopilot', ...line.split(' '), '--json')
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.json()
  }

  async function interruptRecovery(): Promise<void> {
    const running = site.homelab('autopilot', 'recover', '--yes')
    sinon.stub(RestoreRuns.prototype, 'resume').callsFake(async () => {
      running.signal('SIGINT')
      return fail('interrupted', 'interrupted')
    })
    expect((await running).exitCode).to.equal(130)
    sinon.restore()
  }

  beforeEach(async () => {
    site = new FolderSite()
    // No server answers there, so any use of the cluster fails.
    const cluster = {endpoints: ['https://127.0.0.1:1'], token: {id: tokenOf('autopilot'), secret: 'secret'}}
    site.write('config.yaml', JSON.stringify({currentContext: 'cluster', contexts: {cluster}}))
    const services = [
      {name: 'photos', type: 'generic', backup_paths: [site.at('photos'), site.at('albums')]},
      {name: 'dns', type: 'lxc', storage: 'nas'},
    ]
    const backup = {root: site.at('main'), backend: 'files', export_cluster: false}
    site.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
    site.write('albums/list', 'first')
    await autopilot('backup run photos')
  })
  afterEach(() => {
    sinon.restore()
    site.remove()
  })

  it('a deployed recovery restores only the lost folder, and no guest or config file', async () => {
    lose('albums')
    site.write('photos/dog.jpg', 'new')
    const plan = await autopilot('recover --dry-run')
    expect(plan.services).to.have.length(1)
    expect(plan.services[0]).to.deep.include({folders: [site.at('albums')], keptFolders: [site.at('photos')]})
    expect((await autopilot('recover --only dns', 2)).error.hint).to.contain('autopilot restore dns')

    expect(await autopilot('recover --yes')).to.deep.include({ok: true, steps: [], manual: []})
    expect([read('albums/list'), read('photos/dog.jpg')]).to.deep.equal(['first', 'new'])
  })

  it('a deployed recovery does not take a second disaster for a retry of the first', async () => {
    lose('albums')
    lose('photos')
    await autopilot('recover --yes')
    expect((await autopilot('recover --yes')).services[0]).to.include({kept: true})

    lose('albums')
    await autopilot('recover --yes')
    expect(read('albums/list')).to.equal('first')
  })

  describe('on a host that may have come back from an older backup', () => {
    const NEWEST = ['photos/new/1.jpg', 'photos/new/2.jpg', 'photos/new/3.jpg']
    const loseNewest = (): void => NEWEST.forEach(lose)

    function writeOld(name: string, days: number): void {
      site.write(name, name)
      const time = new Date(Date.now() - days * DAY_MS)
      fs.utimesSync(site.at(name), time, time)
    }

    beforeEach(async () => {
      for (const name of ['albums/list', 'photos/cat.jpg']) fs.utimesSync(site.at(name), 1e9, 1e9)

      for (let index = 0; index < 30; index++) writeOld(`photos/old/${index}.jpg`, 10)

      for (const [index, name] of NEWEST.entries()) writeOld(name, index + 1)

      await autopilot('backup run photos')
    })

    const REWOUND = {'a file is older': () => writeOld(NEWEST[0]!, 5), 'the newest files are missing': loseNewest}
    for (const [title, change] of Object.entries(REWOUND)) {
      it(`the plan and the report warn if ${title}, and the named command restores the backup`, async () => {
        change()
        const {stdout} = await site.homelab('autopilot', 'recover', '--dry-run')
        expect(stdout).to.contain('older than the backup').and.not.to.contain('no loss')
        const {warnings} = await autopilot('recover --dry-run')
        expect(warnings).to.have.length(1)
        expect(warnings[0].message).to.contain(NEWEST[0])
        expect((await autopilot('recover --yes')).warnings).to.deep.equal(warnings)

        await autopilot(`${/homelab autopilot (.*)$/.exec(warnings[0].hint)![1]} --yes`)
        expect((await autopilot('recover --dry-run')).warnings).to.deep.equal([])
      })
    }

    const ORDINARY = {
      'files were changed': () => NEWEST.forEach((name) => site.write(name, 'edited')),
      'the newest file and some old ones were deleted': () =>
        [NEWEST[0]!, 'photos/old/1.jpg', 'photos/old/2.jpg', 'photos/old/3.jpg'].forEach(lose),
      'the newest files were moved': () => fs.renameSync(site.at('photos/new'), site.at('photos/sorted')),
      'the newest files were replaced by newer ones'() {
        loseNewest()
        site.write('photos/new/4.jpg', 'newer')
      },
    }
    for (const [title, change] of Object.entries(ORDINARY)) {
      it(`there is no warning if ${title}`, async () => {
        change()
        expect(await autopilot('recover --yes')).to.deep.include({ok: true, warnings: []})
      })
    }
  })

  it('resume continues an interrupted deployed recovery without a question', async () => {
    lose('albums')
    await interruptRecovery()
    await autopilot('resume')
    expect(read('albums/list')).to.equal('first')
  })

  it('an abandoned deployed recovery does not bring back its old backup months later', async () => {
    lose('albums')
    await interruptRecovery()
    await autopilot('restore photos --in-place --yes')
    site.days = 90
    site.write('albums/list', 'second')
    await autopilot('backup run photos')

    lose('albums')
    await autopilot('recover --yes')
    expect(read('albums/list')).to.equal('second')
  })
})
