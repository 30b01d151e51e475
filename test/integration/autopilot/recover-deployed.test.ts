import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {RestoreRuns} from '../../../src/autopilot/backup/restore.js'
import {tokenOf} from '../../../src/autopilot/platforms/proxmox/deployed.js'
import {fail} from '../../../src/domain/failure.js'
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
