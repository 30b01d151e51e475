import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {kitYaml, readKit, type KitContent} from '../../../src/autopilot/restore/kit/file.js'
import {installSsh} from '../../../src/autopilot/restore/recover/working-config.js'
import type {AppEnvironment} from '../../../src/config/locations.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {expectOk} from '../../helpers/result.js'

describe('the keys in a recovery kit', () => {
  const homelab: Fixture = useHomelab({defaults: () => ({configDir: at('old'), cwd: homelab.folder.path})})
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const copy = (name: string, repository: string) => ({name, repository, repository_password: `password of ${name}`})

  function configure(copies: readonly object[]): void {
    const config = {
      backup: {root: at('main'), backend: 'files', copies},
      services: [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}],
    }
    for (const name of ['old', 'photos']) fs.mkdirSync(at(name), {recursive: true})

    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify(config), {mode: 0o600})
  }

  async function printKit(): Promise<KitContent> {
    await homelab.run('autopilot recovery-kit --yes --to kit.yaml')
    return expectOk(readKit(at('kit.yaml')))
  }

  for (const [first, destination, hasOthers] of [
    ['encrypted and off-site', copy('first', 'rest:https://backup.example.org/'), false],
    ['at a private address', copy('first', 'rest:https://192.168.1.5/'), true],
    ['off-site but not encrypted', {name: 'first', root: '/mnt/friend', backend: 'files', place: 'friend'}, true],
  ] as const) {
    it(`a kit whose first destination is ${first} ${hasOthers ? 'has' : 'omits'} the other passwords`, async () => {
      configure([destination, copy('usb', at('usb'))])
      const kit = await printKit()
      expect(kit.destination).to.equal('first')
      const usb = {destination: 'usb', repository: at('usb'), password: 'password of usb'}
      expect(kit.others).to.deep.equal(hasOthers ? [usb] : undefined)
      expect(fs.readFileSync(at('kit.yaml'), 'utf8').includes('can read all backups at usb')).to.equal(hasOthers)
    })
  }

  it('status asks for a new kit if the printed one lacks a password that a new one would have', async () => {
    const isOutdated = async () =>
      (await homelab.run('autopilot status', {exitCode: 10})).stderr.includes('recovery kit is outdated')
    const [nas, usb] = [copy('nas', 'rest:https://192.168.1.5/'), copy('usb', at('usb'))]
    configure([nas])
    await printKit()
    expect(await isOutdated()).to.equal(false)
    configure([nas, usb])
    expect(await isOutdated()).to.equal(true)
    await printKit()
    expect(await isOutdated()).to.equal(false)
    configure([nas, {...usb, repository_password: 'another password'}])
    expect(await isOutdated()).to.equal(true)
  })

  it('recover names every destination that it tried, and the storages that are left', async () => {
    const others = [{destination: 'attic', repository: at('attic'), password: 'SECRET'}]
    const storages = [{storage: 'pbs', type: 'pbs', options: {}}]
    fs.writeFileSync(at('kit.yaml'), kitYaml({destination: 'usb', folder: at('usb'), others, storages}))
    const {stderr} = await homelab.run('autopilot recover --kit kit.yaml --yes', {exitCode: 5})
    expect(stderr)
      .to.contain('attic could not be opened')
      .and.contain('recover --storage pbs')
      .and.not.contain('SECRET')
  })

  it('the SSH logins of all destinations are installed, and removed together', () => {
    const login = (destination: string) => ({destination, ssh: {config: `Host ${destination}`, key: destination}})
    const environment = {home: homelab.folder.path} as AppEnvironment
    const remove = expectOk(installSsh({...login('one'), others: [login('two')]}, environment))
    expect(fs.readdirSync(at('.ssh'))).to.have.members(['config', 'one.key', 'two.key'])
    expect(fs.readFileSync(at('.ssh/config'), 'utf8')).to.equal('\nHost one\n\nHost two\n')
    expectOk(remove())
    expect(fs.readdirSync(at('.ssh'))).to.deep.equal([])
  })
})
