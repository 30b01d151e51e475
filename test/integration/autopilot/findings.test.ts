import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {runCommand, type RunOptions} from '../../helpers/cli/run-command.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'

const DAY_MS = 86_400_000
const PHOTOS = ['a.jpg', 'b.jpg', 'c.jpg', 'd.jpg', 'e.jpg', 'f.jpg']
const DOWN = '\u001B[B'

describe('autopilot findings', () => {
  let home: string
  /** Days by which the autopilot's clock is ahead. */
  let day: number
  const at = (name: string): string => path.join(home, name)
  const options = (): RunOptions => ({configDir: home, runtime: {now: () => Date.now() + day * DAY_MS}})
  const run = (...argv: string[]) => runCommand(['autopilot', ...argv], options())
  const json = async (...argv: string[]) => (await run(...argv, '--json')).json()
  const restored = (folder: string): string[] => fs.readdirSync(path.join(at(folder), at('photos'))).sort()

  function configure(backup: object = {}): void {
    const settings = {
      backup: {root: at('backups'), retention: {keep_last: 1}, ...backup},
      services: [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}],
    }
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify(settings))
  }

  async function backUp(): Promise<{backup: string; run: string; deleted: string[]; findings?: {id: string}[]}> {
    const {exitCode, json: result, stdout} = await run('backup', 'run', '--json')
    expect(exitCode, stdout).to.equal(0)
    return result().results[0]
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
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-findings-'))
    day = 0
    fs.mkdirSync(at('photos'))
    for (const name of PHOTOS) fs.writeFileSync(at(`photos/${name}`), name)

    configure()
  })
  afterEach(() => fs.rmSync(home, {recursive: true, force: true, maxRetries: 10}))

  it('status shows a notice with its next steps, and backup list shows its hold', async () => {
    const {held, id, newest} = await losePhotos()
    const table = await run('status')
    expect(table.exitCode).to.equal(0)
    expect(table.stderr)
      .to.contain(`notice [${id}] photos: ${at('photos')} lost 5 of 6 files`)
      .and.contain('  To get the files back, run: homelab autopilot restore photos')
      .and.contain(`homelab autopilot ack ${id}\n`)

    const {findings, state} = await json('status', 'photos')
    expect([state, findings.length]).to.deep.equal(['ok', 1])
    expect(findings[0]).to.deep.include({id, kind: 'files-lost', severity: 'notice', heldRuns: [held.run]})
    expect(findings[0]).to.include.keys('holdExpiresAt', 'nextSteps', 'openedAt')

    const listed: {id: string; heldBy?: string[]}[] = await json('backup', 'list')
    expect(listed.map((backup) => backup.id)).to.deep.equal([newest.backup, held.backup])
    expect(listed.map(({heldBy}) => heldBy)).to.deep.equal([undefined, [id]])
    expect((await run('backup', 'list')).stdout).to.match(new RegExp(`HELD BY[^]*${id} +${held.backup}`))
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
    const table = await run('status')
    expect(table.exitCode).to.equal(EXIT_CODES['check-failed'])
    expect(table.stdout).to.match(/problem \(1 notice\) +problem /)
    const {stderr} = await run('restore', 'photos', '--to', at('held'))
    expect((await run(.../restore photos --backup .*/.exec(stderr)![0].split(' '))).exitCode).to.equal(0)
    expect(restored('held')).to.have.length(PHOTOS.length + files.length)

    await run('ack', (await json('status', 'photos')).findings[0].id)
    expect((await run('status')).exitCode).to.equal(0)
  })

  it('ack closes a finding and releases its hold, but not with --dry-run or an unknown ID', async () => {
    const {held, id} = await losePhotos()
    const unknown = await run('ack', id, 'nonsense')
    expect(unknown.exitCode).to.equal(EXIT_CODES['not-found'])
    expect(unknown.stderr).to.contain('finding "nonsense" not found').and.contain('homelab autopilot status')
    expect((await run('ack', id, '--dry-run')).stdout).to.match(new RegExp(`^would acknowledge ${id}: .*\n$`))
    expect((await json('ack', id, '--dry-run')).results[0]).to.include({target: id, ok: true, dryRun: true})
    expect((await json('status', 'photos')).findings).to.have.length(1)

    const {results, summary} = await json('ack', id)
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
    const [{id, kind}] = (await json('status', 'photos')).findings
    expect(kind).to.equal('backup-too-old')
    const refused = await run('ack', id)
    expect(refused.exitCode).to.equal(EXIT_CODES.refused)
    expect(refused.stderr)
      .to.contain(`${id} is a problem, which stays open until it is fixed`)
      .and.contain('backup run photos')
    const {exitCode, stderr, stdout} = await run('status')
    expect(exitCode).to.equal(EXIT_CODES['check-failed'])
    expect((stdout + stderr).match(/the last backup is from/g)).to.have.length(1)
    expect(stderr).to.contain(`next steps for photos (finding ${id}):`).and.not.contain('autopilot ack')
  })

  it('restore --backup settles a doubt, and still prints it', async () => {
    const {id, newest} = await losePhotos()
    const named = await run('backup', 'restore', 'photos', '--backup', newest.backup, '--to', at('newest'))
    expect([named.exitCode, restored('newest')]).to.deep.equal([0, ['a.jpg']])
    expect(named.stderr).to.contain(`(finding ${id})`)
  })

  it('recover uses the newest backup after a loss that is not critical, and the older one stays held', async () => {
    const {held, id} = await losePhotos()
    for (const lost of ['photos', 'homelab-autopilot.yaml', 'state']) fs.rmSync(at(lost), {recursive: true})

    const {exitCode, stdout} = await run('recover', '--from', at('backups'), '--yes')
    expect([exitCode, fs.readdirSync(at('photos'))], stdout).to.deep.equal([EXIT_CODES.partial, ['a.jpg']])
    expect(stdout).to.contain(`(finding ${id})`).and.contain(`restore photos --in-place --backup ${held.backup}`)

    for (day = 41; day < 44; day++) await backUp()

    expect((await run('backup', 'list', 'photos')).stdout)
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
    const {exitCode, stdout} = await run('recover', '--from', at('backups'), '--only', 'photos', '--yes')
    expect(exitCode, stdout).to.equal(EXIT_CODES.partial)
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
    const {exitCode, stdout} = await run('recover', '--from', at('backups'), '--only', 'photos', '--yes')
    expect(exitCode, stdout).to.equal(0)
    expect(stdout).to.contain('were overwritten').and.contain(`--backup ${held.backup}`)
  })

  it('restore without flags offers the held backup, although the newest has nothing to put back', async () => {
    const {held} = await losePhotos()
    fs.writeFileSync(at('photos/a.jpg'), 'edited')
    const {stderr} = await run('restore', 'photos')
    const {exitCode, stdout} = await run('restore', 'photos', '--backup', held.backup)
    expect([exitCode, fs.readdirSync(at('photos')).sort()]).to.deep.equal([0, PHOTOS])
    expect(stderr).to.contain(`before the 5 files were lost: homelab autopilot restore photos --backup ${held.backup}`)
    expect(stdout)
      .to.contain(`put back ${PHOTOS.length - 1} missing files`)
      .and.contain('left alone: 1 existing file')
    expect(fs.readFileSync(at('photos/a.jpg'), 'utf8')).to.equal('edited')
  })

  it('restore without arguments lists the services, and points from --file to --path', async () => {
    const bare = await run('restore')
    expect([bare.exitCode, bare.stderr.includes('Services: photos')]).to.deep.equal([EXIT_CODES.usage, true])
    for (const service of [[], ['photos']]) {
      const {exitCode, stderr} = await run('restore', ...service, '--file', at('photos/a.jpg'))
      expect(exitCode, stderr).to.equal(EXIT_CODES.usage)
      expect(stderr).to.contain(`--path ${at('photos/a.jpg')}`)
    }
  })

  it('restore without arguments asks for the service, the missing files and the date', async () => {
    const {held} = await losePhotos()
    const cluster = await startCluster()
    try {
      const {stderr} = await answer(cluster, ['autopilot', 'restore'], options(), ['', '', DOWN, 'y'])
      expect(stderr).to.contain(`--path ${at('photos')} --backup ${held.backup}`)
      expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)
    } finally {
      await cluster.stop()
    }
  })

  it('restore without arguments does not preselect a newer backup of the emptied folder', async () => {
    const good = await backUp()
    for (const name of PHOTOS) fs.rmSync(at(`photos/${name}`))

    day = 1
    await run('backup', 'run')
    fs.rmdirSync(at('photos'))
    const cluster = await startCluster()
    const restore = (...answers: string[]) => answer(cluster, ['autopilot', 'restore'], options(), answers)
    try {
      const {stderr} = await restore('', '', DOWN, 'y')
      expect(stderr)
        .to.contain(`${at('photos')}  6 missing files`)
        .and.not.contain('0 missing files')
      expect(fs.readdirSync(at('photos')).sort()).to.deep.equal(PHOTOS)

      // Nothing is missing now, so the first choice is the restore into a new folder.
      expect((await restore('', '', DOWN, at('whole'))).stderr).to.contain(`--backup ${good.backup}`)
      expect(restored('whole')).to.deep.equal(PHOTOS)
    } finally {
      await cluster.stop()
    }
  })

  it('restore without arguments asks for the date again if Enter would decide between two losses', async () => {
    await losePhotos()
    day = 10
    await backUp()
    const cluster = await startCluster()
    try {
      const {stderr} = await answer(cluster, ['autopilot', 'restore'], options(), ['', '', ''])
      expect(stderr).to.contain('there is no default: select a date')
    } finally {
      await cluster.stop()
    }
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
    const {exitCode, stderr} = await run('backup', 'restore', 'photos', '--backup', older.backup, '--in-place', '--yes')
    expect(exitCode, stderr).to.equal(0)
    expect(fs.existsSync(at('photos/imported'))).to.equal(false)
    day = 3
    const afterRestore = await backUp()
    expect(afterRestore.findings).to.equal(undefined)

    for (const name of PHOTOS.slice(1)) fs.rmSync(at(`photos/${name}`))

    day = 4
    await backUp()
    const {findings} = await json('status', 'photos')
    expect(findings).to.have.length(1)
    expect(findings[0]).to.deep.include({kind: 'files-lost', heldRuns: [afterRestore.run]})
  })

  it('restore asks about a backup that is empty, and skips it if it lacks the path', async () => {
    const good = await backUp()
    fs.renameSync(at('photos'), at('unmounted'))
    fs.mkdirSync(at('photos'))
    day = 1
    await run('backup', 'run')
    const whole = await run('backup', 'restore', 'photos', '--to', at('whole'))
    expect(whole.exitCode).to.equal(EXIT_CODES.usage)
    expect(whole.stderr).to.contain('is empty').and.contain(`--backup ${good.backup} --to`)
    const single = await run('backup', 'restore', 'photos', '--path', 'a.jpg', '--to', at('single'))
    expect([single.exitCode, fs.readdirSync(at('single'))]).to.deep.equal([0, ['a.jpg']])
    expect(single.stderr).to.contain('it does not contain the requested path')
  })

  it('restore and recover exit with 9 if every backup lacks a folder', async () => {
    fs.mkdirSync(at('nas'))
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos'), at('nas')]}]
    fs.writeFileSync(at('homelab-autopilot.yaml'), JSON.stringify({backup: {root: at('backups')}, services}))
    await run('backup', 'run')
    const {exitCode, stderr} = await run('backup', 'restore', 'photos', '--to', at('whole'))
    expect([exitCode, restored('whole')]).to.deep.equal([EXIT_CODES.partial, PHOTOS])
    expect(stderr).to.match(/the restore is incomplete: .*nas is empty/)
    expect((await run('backup', 'restore', 'photos', '--path', 'a.jpg', '--to', at('single'))).exitCode).to.equal(0)

    fs.rmSync(at('photos'), {recursive: true})
    const recover = (flag: string) => run('recover', '--from', at('backups'), '--only', 'photos', flag)
    expect((await recover('--dry-run')).exitCode).to.equal(EXIT_CODES['check-failed'])
    const recovered = await recover('--yes')
    expect([recovered.exitCode, fs.readdirSync(at('photos')).sort()]).to.deep.equal([EXIT_CODES.partial, PHOTOS])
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
    const [refused] = (await json('backup', 'run', 'photos', '--force')).results
    expect(refused.error.hint).to.contain('homelab autopilot backup adopt')
    expect(fs.readdirSync(at('backups'))).to.deep.equal([])
    expect((await run('backup', 'adopt')).stdout).to.contain('adopted the primary destination, which has 0 backups')
    expect(await backUp()).to.deep.include({copies: []})

    expect((await run('backup', 'adopt', 'ubs')).exitCode).to.equal(EXIT_CODES['not-found'])
    expect(await json('backup', 'adopt', 'usb')).to.deep.equal({destination: 'usb', backups: 0})
    expect((await run('backup', 'copy')).exitCode).to.equal(0)
    expect(await json('status', 'photos')).to.include({state: 'ok'})
  })
})
