import fs from 'node:fs'
import {expect} from 'chai'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {runCommand} from '../../helpers/cli/run-command.js'

const LAST_YEAR = new Date(Date.now() - 365 * 86_400_000)

describe('a recovery on a machine whose data survived', () => {
  let site: FolderSite
  const run = (...argv: string[]) =>
    runCommand(['autopilot', ...argv], {configDir: site.at('new'), cwd: site.home, env: site.env})
  const recover = (...flags: string[]) => run('recover', '--kit', 'kit.yaml', ...flags)
  const count = (folder: string): number => fs.readdirSync(site.at(folder)).length
  const photo = (index: number): string => `photos/${index}.jpg`

  beforeEach(async () => {
    site = new FolderSite()
    for (let index = 0; index < 20; index++) {
      site.write(photo(index), `photo ${index}`)
      fs.utimesSync(site.at(photo(index)), LAST_YEAR, LAST_YEAR)
    }

    for (const name of ['letters/tax', 'music/song']) site.write(name, name)

    const services = [
      {name: 'photos', type: 'generic', backup_paths: [site.at('photos'), site.at('letters')]},
      {name: 'music', type: 'generic', backup_paths: [site.at('music')]},
    ]
    site.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: site.at('main')}, services}))
    for (const line of ['backup run', 'recovery-kit --yes --to kit.yaml']) {
      expect((await site.homelab('autopilot', ...line.split(' '))).exitCode).to.equal(0)
    }

    fs.rmSync(site.at('homelab-autopilot.yaml'))
    site.write('photos/today', 'new')
  })
  afterEach(() => site.remove())

  it('keeps newer files, restores the empty folders and services, and installs the config file', async () => {
    for (const name of ['letters/tax', 'music/song', photo(0)]) fs.rmSync(site.at(name))

    fs.mkdirSync(site.at('music/empty'))
    const plan = await recover('--dry-run')
    expect(plan.stdout).to.contain(`${site.at('letters')} is empty, and will be restored`)
    expect([plan.exitCode, count('letters')]).to.eql([0, 0])

    const first = await recover('--yes', '--json')
    expect(first.exitCode, first.stdout).to.equal(0)
    expect(first.json().services[0]).to.deep.include({folders: [site.at('letters')], keptFolders: [site.at('photos')]})

    const second = await recover('--yes', '--json')
    expect(second.exitCode, second.stdout).to.equal(0)
    const kept = second.json().services.filter((service: {kept?: true}) => service.kept)
    expect(kept).to.have.length(1)
    expect(kept[0]).to.include({service: 'photos'}).and.not.have.property('hint')

    for (const name of ['letters/tax', 'music/song', 'photos/today']) {
      expect(fs.existsSync(site.at(name))).to.equal(true)
    }

    expect(fs.existsSync(site.at(photo(0)))).to.equal(false)
    expect((await run('backup', 'run')).exitCode).to.equal(0)
  })

  const losses = {
    deleted: (name: string) => fs.rmSync(site.at(name)),
    encrypted: (name: string) => site.write(name, 'encrypted'),
  }
  for (const [kind, lose] of Object.entries(losses)) {
    it(`leaves a folder with ${kind} files alone, holds the backup, and prints a command that repairs it`, async () => {
      for (let index = 0; index < 15; index++) lose(photo(index))

      const before = count('photos')
      expect((await recover('--dry-run')).exitCode).to.equal(10)
      const {exitCode, stdout} = await recover('--yes')
      expect([exitCode, count('photos')], stdout).to.eql([9, before])
      expect(stdout).to.match(/Kept, but data may be missing:\n.*photos: .*15 of 21 files/)
      expect((await run('backup', 'list', 'photos')).stdout).to.contain('comparison')
      expect((await recover('--yes')).exitCode).to.equal(9)

      const words = /homelab autopilot (restore .*)/.exec(stdout)![1]!.split(' ')
      expect((await run(...words, '--yes')).exitCode).to.equal(0)
      expect(fs.readFileSync(site.at(photo(0)), 'utf8')).to.equal('photo 0')
      expect(fs.existsSync(site.at('photos/today'))).to.equal(kind === 'deleted')
      expect((await recover('--yes')).exitCode).to.equal(0)
    })
  }
})

describe('a recovery of a folder that links to data outside its backup', () => {
  let site: FolderSite
  afterEach(() => site.remove())

  for (const survives of [true, false]) {
    it(`the service is ${survives ? 'recovered if the linked data survived' : 'partly recovered if the linked data is lost'}`, async () => {
      site = new FolderSite()
      for (const name of ['music/song', 'films/film']) site.write(name, name)

      fs.symlinkSync(site.at('films'), site.at('music/films'))
      const services = [{name: 'music', type: 'generic', backup_paths: [site.at('music')]}]
      site.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: site.at('main')}, services}))
      await site.homelab('autopilot', 'backup', 'run')
      for (const name of survives ? ['music'] : ['music', 'films']) fs.rmSync(site.at(name), {recursive: true})

      const {exitCode, stdout} = await site.homelab('autopilot', 'recover', '--from', 'backup', '--yes')
      expect([exitCode, stdout.includes(`without ${site.at('films')}`)], stdout).to.eql(
        survives ? [0, false] : [9, true],
      )
    })
  }
})
