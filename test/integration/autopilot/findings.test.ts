import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import type {RunOptions} from '../../helpers/cli/run-command.js'
import {answer} from '../../helpers/cli/transcript.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const DAY_MS = 86_400_000
const PHOTOS = ['a.jpg', 'b.jpg', 'c.jpg', 'd.jpg', 'e.jpg', 'f.jpg']
const DOWN = '\u001B[B'

describe('autopilot findings', () => {
  const homelab: Fixture = useHomelab({cluster: 'manual', loggedIn: false, defaults: () => options()})
  /** Days by which the autopilot's clock is ahead. */
  let day: number
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const options = (): RunOptions => ({configDir: homelab.folder.path, runtime: {now: () => Date.now() + day * DAY_MS}})
  const restored = (folder: string): string[] => fs.readdirSync(path.join(at(folder), at('photos'))).sort()

  function configure(backup: object = {}): void {
    const settings = {
      backup: {root: at('backups'), retention: {keep_last: 1}, ...backup},
      services: [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}],
    }
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify(settings))
  }

  async function backUp(): Promise<{backup: string; run: string; deleted: string[]; findings?: {id: string}[]}> {
    return (await homelab.json('autopilot backup run')).results[0]
  }

  /** Makes a complete backup, deletes most photos, and makes another backup. */
  async function losePhotos() {
    const held = await backUp()
    for (const name of PHOTOS.slice(1)) fs.rmSync(at(`photos/${name}`))

    day = 1
    const newest = await backUp()
    return {held, newest, id: newest.findings![0]!.id}
  }

  beforeEach(() => {
    day = 0
    fs.mkdirSync(at('photos'))
    for (const name of PHOTOS) fs.writeFileSync(at(`photos/${name}`), name)

    configure()
  })

  it('status shows a notice with its next steps, and backup list shows its hold', async () => {
    const {held, id, newest} = await losePhotos()
    const table = await homelab.run('autopilot status')
    expect(table.stderr)
      .to.contain(`notice [${id}] photos: ${at('photos')} lost 5 of 6 files`)
      .and.contain('  To get the files back, run: homelab autopilot restore photos')
      .and.contain(`homelab autopilot ack ${id}\n`)

    const {findings, state} = await homelab.json('autopilot status photos')
    expect([state, findings.length]).to.deep.equal(['ok', 1])
    expect(findings[0]).to.deep.include({id, kind: 'files-lost', severity: 'notice', heldRuns: [held.run]})
    expect(findings[0]).to.include.keys('holdExpiresAt', 'nextSteps', 'openedAt')

    const listed: {id: string; heldBy?: string[]}[] = await homelab.json('autopilot backup list')
    expect(listed.map((backup) => backup.id)).to.deep.equal([newest.backup, held.backup])
    expect(listed.map(({heldBy}) => heldBy)).to.deep.equal([undefined, [id]])
    expect((await homelab.run('autopilot backup list')).stdout).to.match(new RegExp(`HELD BY[^]*${id} +${held.backup}`))
  })

  it('a critical notice is a problem until ack, survives the state database, and blocks nothing', async () => {
    const files = Array.from({length: 20}, (_, index) => at(`photos/${index}.png`))
    for (const file of files) fs.writeFileSync(file, file)

    await backUp()
    for (const file of files) fs.rmSync(file)

    day = 1
    const afterLoss = await backUp()
    day = 2
    expect((await backUp()).deleted).to.deep.equal([afterLoss.backup])

    fs.rmSync(at('state'), {recursive: true})
    const table = await homelab.run('autopilot status', {exitCode: EXIT_CODES['check-failed']})
    expect(table.stdout).to.match(/problem \(1 notice\) +problem /)
    const {stderr} = await homelab.run(`autopilot restore photos --to ${at('held')}`, {exitCode: EXIT_CODES.usage})
    const [suggested] = /restore photos --backup .*/.exec(stderr)!
    await homelab.run(`autopilot ${suggested}`)
    expect(restored('held')).to.have.length(PHOTOS.length + files.length)

    const {findings} = await homelab.json('autopilot status photos', {exitCode: EXIT_CODES['check-failed']})
    await homelab.run(`autopilot ack ${findings[0].id}`)
    await homelab.run('autopilot status')
  })

  it('ack closes a finding and releases its hold, but not with --dry-run or an unknown ID', async () => {
    const {held, id} = await losePhotos()
    const unknown = await homelab.run(`autopilot ack ${id} nonsense`, {exitCode: EXIT_CODES['not-found']})
    expect(unknown.stderr).to.contain('finding "nonsense" not found').and.contain('homelab autopilot status')
    expect((await homelab.run(`autopilot ack ${id} --dry-run`)).stdout).to.match(
      new RegExp(`^would acknowledge ${id}: .*\n$`),
    )
    expect((await homelab.json(`autopilot ack ${id} --dry-run`)).results[0]).to.include({
      target: id,
      ok: true,
      dryRun: true,
    })
    expect((await homelab.json('autopilot status photos')).findings).to.have.length(1)

    const {results, summary} = await homelab.json(`autopilot ack ${id}`)
    expect(summary).to.deep.equal({ok: 1, failed: 0})
    expect(results[0]).to.include({target: id, service: 'photos', kind: 'files-lost'}).and.not.have.property('dryRun')
    day = 2
    const {deleted, findings} = await backUp()
    expect(findings).to.equal(undefined)
    expect(deleted).to.include(held.backup)
  })

  it('ack refuses a backup that is too old, which status reports as a problem', async () => {
    await backUp()
    day = 5
    const [{id, kind}] = (await homelab.json('autopilot status photos', {exitCode: EXIT_CODES['check-failed']}))
      .findings
    expect(kind).to.equal('backup-too-old')
    const refused = await homelab.run(`autopilot ack ${id}`, {exitCode: EXIT_CODES.refused})
    expect(refused.stderr)
      .to.contain(`${id} is a problem, which stays open until it is fixed`)
      .and.contain('backup run photos')
    const {stderr, stdout} = await homelab.run('autopilot status', {exitCode: EXIT_CODES['check-failed']})
    expect((stdout + stderr).match(/the last backup is from/g)).to.have.length(1)
    expect(stderr).to.contain(`next steps for photos (finding ${id}):`).and.not.contain('autopilot ack')
  })

  it('restore --backup settles a doubt, and still prints it', async () => {
    const {id, newest} = await losePhotos()
    const named = await homelab.run(`autopilot backup restore photos --backup ${newest.backup} --to ${at('newest')}`)
    expect(restored('newest')).to.deep.equal(['a.jpg'])
    expect(named.stderr).to.contain(`(finding ${id})`)
  })

  it('recover uses the newest backup after a loss that is not critical, and the older one stays held', async () => {
    const {held, id} = await losePhotos()
    for (const lost of ['photos', 'homelab-autopilot.yaml', 'state']) fs.rmSync(at(lost), {recursive: true})

    const {stdout} = await homelab.run(`autopilot recover --from ${at('backups')} --yes`, {
      exitCode: EXIT_CODES.partial,
    })
    expect(fs.readdirSync(at('photos')), stdout).to.deep.equal(['a.jpg'])
    expect(stdout).to.contain(`(finding ${id})`).and.contain(`restore photos --in-place --backup ${held.backup}`)

    for (day = 41; day < 44; day++) await backUp()

    expect((await homelab.run('autopilot backup list photos')).stdout)
      .to.contain(held.backup)
      .and.contain(id)
  })

  it('recover exits with 9 if the kept files match an old held backup, but lack newer files', async () => {
    fs.cpSync(at('photos'), at('old-disk'), {recursive: true, preserveTimestamps: true})
    await losePhotos()
    for (let index = 0; index < 20; index++) fs.writeFileSync(at(`photos/${index}.png`), 'new')

    day = 40
    const newest = await backUp()
    fs.rmSync(at('photos'), {recursive: true})
    fs.renameSync(at('old-disk'), at('photos'))
    const {stdout} = await homelab.run(`autopilot recover --from ${at('backups')} --only photos --yes`, {
      exitCode: EXIT_CODES.partial,
    })
    expect(stdout).to.contain(
      `To put back the missing files: homelab autopilot restore photos --backup ${newest.backup}`,
    )
  })

  it('recover names the held backup if a subfolder was overwritten', async () => {
    const letters = Array.from({length: 12}, (_, index) => at(`photos/letters/${index}.txt`))
    const others = Array.from({length: 40}, (_, index) => at(`photos/${index}.png`))
    fs.mkdirSync(at('photos/letters'))
    for (const file of [...letters, ...others]) fs.writeFileSync(file, file)

    day = 40
    const held = await backUp()
    for (const file of letters) fs.writeFileSync(file, `encrypted ${file}`)

    day = 41
    await backUp()
    fs.rmSync(at('photos'), {recursive: true})
    const {stdout} = await homelab.run(`autopilot recover --from ${at('backups')} --only photos --yes`)
    expect(stdout).to.contain('were overwritten').and.contain(`--backup ${held.backup}`)
  })

  it('restore without flags offers the held backup, although the newest has nothing to put back', async () => {
    const {held} = await losePhotos()
    fs.writeFileSync(at('photos/a.jpg'), 'edited')
    const {stderr} = await homelab.run('autopilot restore photos', {exitCode: EXIT_CODES.usage})
    const {stdout} = await homelab.run(`autopilot restore photos --backup ${held.backup}`)
    expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)
    expect(stderr).to.contain(`before the 5 files were lost: homelab autopilot restore photos --backup ${held.backup}`)
    expect(stdout)
      .to.contain(`put back ${PHOTOS.length - 1} missing files`)
      .and.contain('left alone: 1 existing file')
    expect(fs.readFileSync(at('photos/a.jpg'), 'utf8')).to.equal('edited')
  })

  it('restore without arguments lists the services, and points from --file to --path', async () => {
    const bare = await homelab.run('autopilot restore', {exitCode: EXIT_CODES.usage})
    expect(bare.stderr.includes('Services: photos')).to.equal(true)
    for (const service of ['', 'photos']) {
      const {stderr} = await homelab.run(`autopilot restore ${service} --file ${at('photos/a.jpg')}`, {
        exitCode: EXIT_CODES.usage,
      })
      expect(stderr).to.contain(`--path ${at('photos/a.jpg')}`)
    }
  })

  it('restore without arguments asks for the service, the missing files and the date', async () => {
    const {held} = await losePhotos()
    const cluster = await homelab.startCluster()
    const {stderr} = await answer(cluster, ['autopilot', 'restore'], options(), ['', '', DOWN, 'y'])
    expect(stderr).to.contain(`--path ${at('photos')} --backup ${held.backup}`)
    expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)
  })

  it('restore without arguments does not preselect a newer backup of the emptied folder', async () => {
    const good = await backUp()
    for (const name of PHOTOS) fs.rmSync(at(`photos/${name}`))

    day = 1
    await homelab.run('autopilot backup run')
    fs.rmdirSync(at('photos'))
    const cluster = await homelab.startCluster()
    const restore = (...answers: string[]) => answer(cluster, ['autopilot', 'restore'], options(), answers)
    const {stderr} = await restore('', '', DOWN, 'y')
    expect(stderr)
      .to.contain(`${at('photos')}  6 missing files`)
      .and.not.contain('0 missing files')
    expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)

    // Nothing is missing now, so the first choice is the restore into a new folder.
    expect((await restore('', '', DOWN, at('whole'))).stderr).to.contain(`--backup ${good.backup}`)
    expect(restored('whole')).to.deep.equal(PHOTOS)
  })

  it('restore without arguments finds a deleted file and an earlier version by a part of the name', async () => {
    configure({retention: {keep_last: 5}})
    for (const text of ['draft', 'final text']) {
      homelab.folder.write('photos/Letter.txt', text)
      await backUp()
      day++
    }

    const cluster = await homelab.startCluster()
    const byName = (...answers: string[]) =>
      answer(cluster, ['autopilot', 'restore'], options(), ['', DOWN.repeat(3), ...answers])
    expect((await byName('nothing', 'lett', '', DOWN, 'y')).stderr).to.contain('no name in the backups matches nothing')
    expect(fs.readFileSync(at('photos/Letter.txt'), 'utf8')).to.equal('draft')

    fs.rmSync(at('photos/Letter.txt'))
    const {stderr} = await byName('lett', '', '', 'y')
    expect(stderr).to.contain('deleted, 2 versions').and.not.contain('--in-place')
    expect(fs.readFileSync(at('photos/Letter.txt'), 'utf8')).to.equal('final text')
  })

  it('restore without arguments asks for the date again if Enter would decide between two losses', async () => {
    await losePhotos()
    day = 10
    await backUp()
    const cluster = await homelab.startCluster()
    const {stderr} = await answer(cluster, ['autopilot', 'restore'], options(), ['', '', ''])
    expect(stderr).to.contain('there is no default: select a date')
  })

  it('the backup after a restore in place is compared with the restored backup, and later losses are reported', async () => {
    configure({retention: {keep_last: 5}})
    const older = await backUp()
    const longAgo = new Date(Date.now() - 365 * DAY_MS)
    fs.mkdirSync(at('photos/imported'))
    for (let index = 0; index < 20; index++) {
      fs.writeFileSync(at(`photos/imported/${index}.jpg`), `photo ${index}`)
      fs.utimesSync(at(`photos/imported/${index}.jpg`), longAgo, longAgo)
    }

    day = 1
    await backUp()
    day = 2
    await homelab.run(`autopilot backup restore photos --backup ${older.backup} --in-place --yes`)
    expect(fs.existsSync(at('photos/imported'))).to.equal(false)
    day = 3
    const afterRestore = await backUp()
    expect(afterRestore.findings).to.equal(undefined)

    for (const name of PHOTOS.slice(1)) fs.rmSync(at(`photos/${name}`))

    day = 4
    await backUp()
    const {findings} = await homelab.json('autopilot status photos')
    expect(findings).to.have.length(1)
    expect(findings[0]).to.deep.include({kind: 'files-lost', heldRuns: [afterRestore.run]})
  })

  it('restore asks about a backup that is empty, and skips it if it lacks the path', async () => {
    const good = await backUp()
    fs.renameSync(at('photos'), at('unmounted'))
    fs.mkdirSync(at('photos'))
    day = 1
    await homelab.run('autopilot backup run', {exitCode: EXIT_CODES['check-failed']})
    const whole = await homelab.run(`autopilot backup restore photos --to ${at('whole')}`, {exitCode: EXIT_CODES.usage})
    expect(whole.stderr).to.contain('is empty').and.contain(`--backup ${good.backup} --to`)
    const single = await homelab.run(`autopilot backup restore photos --path a.jpg --to ${at('single')}`)
    expect(fs.readdirSync(at('single'))).to.deep.equal(['a.jpg'])
    expect(single.stderr).to.contain('it does not contain the requested path')
  })

  it('restore and recover exit with 9 if every backup lacks a folder', async () => {
    fs.mkdirSync(at('nas'))
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos'), at('nas')]}]
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup: {root: at('backups')}, services}))
    await homelab.run('autopilot backup run', {exitCode: EXIT_CODES['check-failed']})
    const {stderr} = await homelab.run(`autopilot backup restore photos --to ${at('whole')}`, {
      exitCode: EXIT_CODES.partial,
    })
    expect(restored('whole')).to.deep.equal(PHOTOS)
    expect(stderr).to.match(/the restore is incomplete: .*nas is empty/)
    await homelab.run(`autopilot backup restore photos --path a.jpg --to ${at('single')}`)

    fs.rmSync(at('photos'), {recursive: true})
    const recover = `autopilot recover --from ${at('backups')} --only photos`
    await homelab.run(`${recover} --dry-run`, {exitCode: EXIT_CODES['check-failed']})
    const recovered = await homelab.run(`${recover} --yes`, {exitCode: EXIT_CODES.partial})
    expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)
    expect(recovered.stdout).to.match(/Restored, but data is missing:\n.*nas is empty/)
  })

  it('backup adopt accepts a new disk, which --force does not', async () => {
    configure({copies: [{name: 'usb', root: at('usb')}]})
    await backUp()
    for (const name of ['backups', 'usb']) {
      fs.renameSync(at(name), at(`old-${name}`))
      fs.mkdirSync(at(name))
    }

    day = 1
    const [refused] = (await homelab.json('autopilot backup run photos --force', {exitCode: EXIT_CODES.refused}))
      .results
    expect(refused.error.hint).to.contain('homelab autopilot backup adopt')
    expect(fs.readdirSync(at('backups'))).to.deep.equal([])
    expect((await homelab.run('autopilot backup adopt')).stdout).to.contain(
      'adopted the primary destination, which has 0 backups',
    )
    expect(await backUp()).to.deep.include({copies: []})

    await homelab.run('autopilot backup adopt ubs', {exitCode: EXIT_CODES['not-found']})
    expect(await homelab.json('autopilot backup adopt usb')).to.deep.equal({destination: 'usb', backups: 0})
    await homelab.run('autopilot backup copy')
    expect(await homelab.json('autopilot status photos')).to.include({state: 'ok'})
  })
})
