import {execSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {readKit} from '../../src/autopilot/restore/kit/file.js'
import {useHomelab, type Fixture} from '../helpers/fixture.js'
import {expectOk} from '../helpers/result.js'

describe('a recovery kit for several destinations, with real restic', function () {
  this.timeout(180_000)
  const homelab: Fixture = useHomelab({defaults: () => ({...on('old'), cwd: homelab.folder.path})})
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const on = (machine: string) => ({
    configDir: at(machine),
    env: {HOME: at(`${machine}/home`), PATH: process.env.PATH!},
  })
  const encrypted = (name: string) => ({name, repository: at(name), repository_password: `password of ${name}`})

  async function backUpAndLose(copies: readonly object[], lost: readonly string[]): Promise<void> {
    for (const name of ['old', 'new', 'photos']) fs.mkdirSync(at(name))

    fs.writeFileSync(at('photos/cat.jpg'), 'cat')
    const config = {
      backup: {root: at('main'), backend: 'files', compression: false, copies},
      services: [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}],
    }
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify(config), {mode: 0o600})
    await homelab.run('autopilot backup run')
    await homelab.run('autopilot recovery-kit --yes --destination usb --to kit.yaml')
    expect(expectOk(readKit(at('kit.yaml'))).destination).to.equal('usb')
    for (const name of ['old', 'main', 'photos', ...lost]) fs.rmSync(at(name), {recursive: true})
  }

  it('recover goes on with the next destination of the kit if the first one is lost', async () => {
    await backUpAndLose([encrypted('usb'), encrypted('attic')], ['usb'])
    const {stderr, stdout} = await homelab.run('autopilot recover --kit kit.yaml --yes', on('new'))
    expect(stdout + stderr).to.contain('the config comes from attic, because usb could not be opened')
    expect(stdout + stderr).not.to.contain('password of')
    expect(fs.readFileSync(at('photos/cat.jpg'), 'utf8')).to.equal('cat')
  })

  it('the kit has a restic or tar command that restores from each destination without homelab', async () => {
    const copies = [
      {name: 'usb', root: at('usb disk'), backend: 'files'},
      {name: 'nas', root: at('nas'), backend: 'restic'},
    ]
    await backUpAndLose([...copies, encrypted('attic')], [])
    const kit = fs.readFileSync(at('kit.yaml'), 'utf8')
    const archive = fs.readdirSync(at('usb disk/photos')).find((name) => name.includes('.tar'))!
    for (const name of ['usb', 'nas', 'attic']) {
      const [, command = ''] = new RegExp(`^# From ${name}, to .*?: (.*)$`, 'm').exec(kit) ?? []
      const cwd = fs.mkdtempSync(at('by-hand-'))
      const env = {PATH: process.env.PATH, HOME: cwd, ...(name === 'attic' && {RESTIC_PASSWORD: 'password of attic'})}
      execSync(command.replace('SERVICE', 'photos').replace('ARCHIVE', archive), {cwd, env})

      // A repository holds the copy of an archive as one file.
      if (name !== 'usb') execSync('tar -xf photos.tar', {cwd: path.join(cwd, 'restored')})

      expect(fs.readFileSync(path.join(cwd, 'restored', at('photos/cat.jpg')), 'utf8'), name).to.equal('cat')
    }
  })

  it('recover opens a copy with its printed password if the bundle has no secrets', async () => {
    await backUpAndLose([{name: 'usb', root: at('usb'), backend: 'files'}, encrypted('attic')], ['usb/photos'])
    const {stderr, stdout} = await homelab.run('autopilot recover --kit kit.yaml --yes', on('new'))
    expect(stdout + stderr).not.to.contain('lacks the secret')
    expect(fs.readFileSync(at('photos/cat.jpg'), 'utf8')).to.equal('cat')
  })
})
