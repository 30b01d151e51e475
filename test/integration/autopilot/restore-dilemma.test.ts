import fs from 'node:fs'
import {expect} from 'chai'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {backToOk, statusOf} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'

describe('a restore ten days after a major loss that nobody has acknowledged', () => {
  let site: FolderSite
  let newest: string
  const run = (...argv: string[]) => site.homelab('autopilot', ...argv)
  const diary = (folder = ''): string => fs.readFileSync(`${folder}${site.at('photos/diary')}`, 'utf8')
  const commandsIn = (text: string): string[][] =>
    [...text.matchAll(/homelab autopilot (restore .*)/g)].map(([, line]) => line!.split(' '))

  beforeEach(async () => {
    site = new FolderSite()
    for (let index = 0; index < 20; index++) site.write(`photos/${index}.jpg`, `photo ${index}`)

    site.write('photos/diary', 'held')
    await run('backup', 'run')
    for (let index = 0; index < 20; index++) fs.rmSync(site.at(`photos/${index}.jpg`))

    site.write('photos/diary', 'newest')
    site.days = 10
    newest = (await run('backup', 'run', '--json')).json().results[0].backup
    site.write('photos/diary', 'live')
  })
  afterEach(() => site.remove())

  it('changes nothing with --yes, exits with 2, and prints a working command for each backup', async () => {
    const {exitCode, stderr} = await run('restore', 'photos', '--in-place', '--yes')
    expect([exitCode, diary()], stderr).to.eql([2, 'live'])
    const restored: string[] = []
    for (const words of commandsIn(stderr)) {
      expect((await run(...words, '--yes')).exitCode, words.join(' ')).to.equal(0)
      restored.push(diary())
    }

    expect(restored).to.eql(['held', 'newest'])
  })

  it('keeps --file in both commands', async () => {
    const {stderr} = await run('restore', 'photos', '--in-place', '--yes', '--file', site.at('homelab-autopilot.yaml'))
    expect(commandsIn(stderr).map((words) => words.includes('--file'))).to.eql([true, true])
  })

  it('asks on a terminal, and does not take Enter for an answer', async () => {
    const cluster = await startCluster()
    const options = {configDir: site.home, runtime: {now: () => Date.now() + site.days * DAY_MS}}
    try {
      for (const [choice, expected] of Object.entries({1: 'held', 2: 'newest'})) {
        const argv = ['autopilot', 'restore', 'photos', '--to', site.at(choice)]
        const {exitCode, stderr} = await answer(cluster, argv, options, ['', choice])
        expect(stderr).to.contain('Which backup of photos (1-2)?')
        expect([exitCode, diary(site.at(choice))], stderr).to.eql([0, expected])
      }

      const {stderr, stdout} = await answer(cluster, ['autopilot', 'restore', 'photos'], options, ['2'])
      expect(stdout + stderr)
        .to.contain('left alone')
        .and.not.contain('--before')
    } finally {
      await cluster.stop()
    }
  })

  it('says that only missing files come back, and prints working commands for the changed files', async () => {
    const {stderr} = await run('restore', 'photos')
    expect(stderr).to.contain('only missing files come back')
    const offer = commandsIn(stderr)[0]!
    const putBack = await run(...offer.slice(0, offer.indexOf('--to')))
    const [toFolder, inPlace] = commandsIn(putBack.stdout + putBack.stderr)
    await run(...toFolder!.with(-1, site.at('copy')))
    expect([diary(site.at('copy')), diary()]).to.eql(['held', 'live'])
    await run(...inPlace!, '--yes')
    expect(diary()).to.equal('held')
  })

  it('recovers the held backup with --yes, exits with 9, and prints a working command for the newest', async () => {
    fs.rmSync(site.at('photos'), {recursive: true})
    const {exitCode, stdout} = await run('recover', '--from', site.at('main'), '--yes')
    expect([exitCode, diary()], stdout).to.eql([9, 'held'])
    expect(stdout).to.contain('photos: restored from an older backup').and.not.contain('same command again')
    const words = commandsIn(stdout).find((command) => command.includes(newest))!
    expect((await run(...words.with(-1, site.at('copy')))).exitCode).to.equal(0)
    expect(diary(site.at('copy'))).to.equal('newest')
  })

  backToOk('backup-bypassed', 'the newer files are fetched after a recovery has gone back', () => site, {
    async cause() {
      fs.rmSync(site.at('photos'), {recursive: true})
      await run('recover', '--from', site.at('main'), '--yes')
    },
    async follow(advice) {
      await advice.run('autopilot restore')
      expect(diary(site.at('photos-newer'))).to.equal('newest')
      await advice.run('autopilot ack')
    },
  })

  it('holds the newest backup if the user chooses to recover the older one, also after a second disaster', async () => {
    const cluster = await startCluster()
    const options = {configDir: site.home, env: site.env, runtime: {now: () => Date.now() + site.days * DAY_MS}}
    const recover = ['recover', '--from', site.at('main')]
    fs.rmSync(site.at('photos'), {recursive: true})
    try {
      const {exitCode, stderr} = await answer(cluster, ['autopilot', ...recover], options, ['y', '1', 'y'])
      expect(exitCode, stderr).to.equal(0)
      expect(diary()).to.equal('held')
    } finally {
      await cluster.stop()
    }

    site.days++
    await run('backup', 'run')
    for (const lost of ['photos', 'state', 'known-destinations.json']) fs.rmSync(site.at(lost), {recursive: true})

    expect((await run(...recover, '--yes')).exitCode).to.equal(0)
    const {findings = []} = await statusOf(site)
    expect(findings.map(({kind}) => kind)).to.eql(['backup-bypassed'])
    expect(findings[0]!.message).to.contain(newest)
    expect(String(findings[0]!.nextSteps)).to.contain('Once you have the newer data').and.not.contain('expected')
  })

  it('names a newer backup that is skipped because the clock is behind', async () => {
    site.days = 5
    const {stderr} = await run('restore', 'photos', '--to', site.at('copy'))
    expect(stderr).to.contain(`skipped the newer backup ${newest}: its date is in the future`)
  })

  it('the alert about a second loss has a command that does not ask about the first', async () => {
    for (let index = 0; index < 40; index++) site.write(`photos/trip/${index}.jpg`, `trip ${index}`)

    site.days = 11
    await run('backup', 'run')
    fs.rmSync(site.at('photos/trip'), {recursive: true})
    site.days = 30
    await run('backup', 'run')
    const advised = fs.readFileSync(site.alertFile, 'utf8').match(/(?<=run: homelab autopilot )restore [^"\\\n]*/g)!
    const {exitCode, stderr} = await run(...advised.at(-1)!.split(' '))
    expect([exitCode, fs.existsSync(site.at('photos/trip/0.jpg'))], stderr).to.eql([0, true])
  })
})

describe('a restore after files were overwritten', () => {
  let site: FolderSite
  const run = (...argv: string[]) => site.homelab('autopilot', ...argv)
  const read = (name: string): string => fs.readFileSync(site.at(name), 'utf8')

  async function overwrite(count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      site.write(`photos/${index}.jpg`, `photo ${index}`)
      fs.utimesSync(site.at(`photos/${index}.jpg`), 1000, 1000)
    }

    await run('backup', 'run')
    for (let index = 0; index < count; index++) site.write(`photos/${index}.jpg`, 'encrypted')

    site.days = 1
    await run('backup', 'run')
  }

  beforeEach(() => (site = new FolderSite()))
  afterEach(() => site.remove())

  for (const count of [4, 20]) {
    it(`the first offered command brings ${count} overwritten files back into an unused folder`, async () => {
      await overwrite(count)
      site.write('photos-restored/other', 'other')
      const {error} = (await run('restore', 'photos', '--allow-other-disk', '--json')).json()
      const {exitCode, stderr} = await site.homelab(...error.suggestions[0].words.slice(1))
      expect(exitCode, stderr).to.equal(0)
      expect([read(`photos-restored-2${site.at('photos/0.jpg')}`), read('photos/0.jpg')]).to.eql([
        'photo 0',
        'encrypted',
      ])
    })
  }

  it('the first answer on a terminal brings an overwritten file back into a folder', async () => {
    await overwrite(20)
    const cluster = await startCluster()
    const options = {configDir: site.home, cwd: site.home, runtime: {now: () => Date.now() + DAY_MS}}
    try {
      const {stderr} = await answer(cluster, ['autopilot', 'restore', 'photos', '--path', '0.jpg'], options, ['1'])
      expect(stderr).to.match(/into\s+a\s+new\s+folder/)
      expect(read('photos-restored/0.jpg')).to.equal('photo 0')
    } finally {
      await cluster.stop()
    }
  })
})
