import {once} from 'node:events'
import fs from 'node:fs'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {succeed} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {redirectingServer} from '../../helpers/network/redirect-cases.js'

describe('a health check that a login portal answers', () => {
  const server = redirectingServer()
  const urlOf = (path: string): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`
  let site: FolderSite

  before(() => once(server.listen(0, '127.0.0.1'), 'listening'))
  after(() => void server.close())
  beforeEach(() => void (site = new FolderSite()))
  afterEach(() => site.remove())

  it('add check refuses it, and names the portal', async () => {
    const {exitCode, stderr} = await site.homelab(
      'autopilot',
      'add',
      'check',
      'photos',
      'http',
      '--url',
      urlOf('/to-other-host'),
    )
    expect(exitCode).to.equal(10)
    expect(stderr).to.contain('sso.example.org').and.contain('expected_status')
  })

  for (const [paths, status] of [
    [['/to-other-host'], 'unchecked'],
    [['/to-other-host', '/page'], 'healthy'],
  ] as const) {
    it(`a recovery skips it with a warning, and is ${status} with ${paths.length - 1} other checks`, async () => {
      site.configure({}, {health_checks: paths.map((path) => ({type: 'http', url: urlOf(path)}))})
      await succeed(site, 'autopilot', 'backup', 'run')
      await succeed(site, 'autopilot', 'recovery-kit', '--yes', '--to', 'kit.yaml')
      for (const name of ['photos', 'homelab-autopilot.yaml']) fs.rmSync(site.at(name), {recursive: true})

      const recovered = await succeed(site, 'autopilot', 'recover', '--kit', 'kit.yaml', '--yes', '--json')
      const {services, warnings} = recovered.json()
      expect(services[0]).to.include({status})
      expect(JSON.stringify(warnings)).to.contain('a health check was skipped')
    })
  }
})
