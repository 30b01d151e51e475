import {execFile, execFileSync, spawn, spawnSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {parse} from 'yaml'
import {repairRepository} from '../helpers/autopilot/restic-repair.js'
import {copyKills} from '../helpers/backup/copy-kills.js'
import {CopyLab} from '../helpers/backup/copy-lab.js'
import {GuestArchiveLab} from '../helpers/backup/guest-archive-lab.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {selfSigned, type TestCertificate} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'
import {dice} from '../helpers/placement/random-clusters.js'
import {startCluster} from '../helpers/proxmox/cluster.js'

describe('copies', () => {
  let certificate: TestCertificate
  let s3: S3Server
  let lab: CopyLab
  before(async () => {
    certificate = await selfSigned('localhost')
  })
  beforeEach(async () => {
    s3 = await S3Server.start(certificate)
    lab = new CopyLab(s3, certificate)
  })
  afterEach(async () => {
    await s3.stop()
    fs.rmSync(lab.home, {recursive: true, force: true, maxRetries: 10})
  })

  /** The other packs contain folders and the recovery bundle. */
  const photoPack = () => [...s3.objects].find(([key, data]) => key.startsWith('data/') && data.length > 300_000)!

  it('every fourth restore test uses a copy', async () => {
    lab.configure([lab.usb])
    await lab.run('backup', 'run')
    const places: unknown[] = []
    for (let round = 1; round <= 4; round++) {
      const planned = JSON.stringify((await lab.run('backup', 'test', 'photos', '--dry-run')).result)
      places.push((await lab.run('backup', 'test', 'photos')).result.results[0].place)
      expect(planned.includes('"place":"usb"'), `plan of test ${round}`).to.equal(places.at(-1) === 'usb')
    }

    expect(places).to.deep.equal([undefined, undefined, undefined, 'usb'])
    const [copy] = fs.readdirSync(lab.at('usb/photos')).filter((name) => name.endsWith('.zst'))
    fs.truncateSync(lab.at(`usb/photos/${copy}`), 1000)
    expect(await lab.copies()).to.deep.equal({usb: 'damaged'})
  })

  it('copies in a damaged repository are kept, because some may still be intact', async () => {
    lab.prepareCloud()
    lab.configure([{...lab.cloud, prune: false}])
    await lab.run('backup', 'run')
    const keys = (folder: string) => [...s3.objects.keys()].filter((key) => key.startsWith(folder))
    const snapshots = keys('snapshots/')
    s3.objects.delete(photoPack()[0])
    for (const day of [2, 4]) {
      lab.now = () => Date.now() + day * 86_400_000
      const {result} = await lab.run('backup', 'copy')
      expect(JSON.stringify(result)).to.match(/is damaged: /)
      expect(keys('snapshots/')).to.include.members(snapshots)
    }

    expect(await lab.copies()).to.deep.equal({cloud: 'damaged'})
  })

  it('copies count again as soon as their repository is repaired', async () => {
    lab.prepareCloud()
    lab.configure([{...lab.cloud, prune: false}])
    const now = Date.now()
    const onDay = (day: number, ...argv: string[]) => {
      lab.now = () => now + day * 86_400_000
      return lab.run(...argv)
    }

    const states = async () =>
      (await lab.run('backup', 'list')).result.flatMap((backup: {place?: string; state: string}) =>
        backup.place === 'cloud' ? backup.state : [],
      )
    for (const day of [0, 1, 2]) await onDay(day, 'backup', 'run')

    const [key, data] = photoPack()
    s3.objects.delete(key)
    await onDay(3.1, 'backup', 'copy')
    expect(await states()).to.deep.equal(['damaged', 'damaged', 'damaged'])
    s3.objects.set(key, data)
    await onDay(4.2, 'backup', 'copy')
    expect(await states()).to.deep.equal(['ok', 'ok', 'ok'])
  })

  it('copies that someone has written to are verified again', async () => {
    lab.configure([lab.usb])
    await lab.run('backup', 'run')
    lab.damage('usb/photos')
    lab.damage('usb/photos')
    expect(await lab.copies()).to.deep.equal({usb: 'ok'})
    lab.damage('usb/photos')
    expect(await lab.copies()).to.deep.equal({usb: 'damaged'})
    expect((await lab.run('backup', 'verify')).exitCode).to.equal(0)
    expect((await lab.run('backup', 'verify', '--from', 'usb')).exitCode).to.equal(10)
    expect((await lab.run('backup', 'copy')).exitCode).to.equal(0)
    expect((await lab.run('backup', 'verify', '--from', 'usb')).exitCode).to.equal(0)
  })

  it('copies are not marked as damaged if their disk is removed during a read', async () => {
    lab.configure([lab.usb])
    await lab.run('backup', 'run')
    await lab.run('backup', 'run')
    const [usb, removed, {PATH}] = [lab.at('usb'), lab.at('removed'), process.env]
    const script = `#!/bin/sh\nmkdir ${removed} && mv ${usb}/* ${usb}/.homelab-backups ${removed}\nPATH=${PATH} exec zstd "$@"\n`
    fs.mkdirSync(lab.at('bin'))
    fs.writeFileSync(lab.at('bin/zstd'), script, {mode: 0o755})
    process.env.PATH = `${lab.at('bin')}:${PATH}`
    const verified = await lab
      .run('backup', 'verify', '--from', 'usb', '--all')
      .finally(() => (process.env.PATH = PATH))
    expect(verified.result.results[0].error.message).to.contain('cannot find the earlier backups')
    fs.rmSync(usb, {recursive: true})
    fs.renameSync(removed, usb)
    const states = (await lab.run('backup', 'list')).result.map(({state}: {state: string}) => state)
    expect(states).to.deep.equal(Array.from({length: 4}, () => 'ok'))
  })

  it('backups and copies can be restored right after they were moved to another disk', async () => {
    lab.configure([lab.usb])
    await lab.run('backup', 'run')
    const restore = async (target: string) => {
      const {exitCode, result, stderr} = await lab.run('backup', 'restore', 'photos', '--to', lab.at(target))
      expect(exitCode, JSON.stringify(result)).to.equal(0)
      expect(lab.difference(lab.at(target))).to.equal('')
      return stderr
    }

    lab.move('main')
    expect(await restore('from-main')).not.to.contain('using the copy')
    lab.move('usb')
    fs.rmSync(lab.at('main'), {recursive: true, maxRetries: 10})
    expect(await restore('from-usb')).to.contain('using the copy in usb')
  })

  it('a restore prefers a copy to an older backup if the newest backup is damaged', async () => {
    lab.configure([lab.usb])
    const now = Date.now()
    lab.now = () => now - 86_400_000
    await lab.run('backup', 'run')
    lab.now = () => now
    lab.write('photos/new.jpg', 'new')
    await lab.run('backup', 'run')
    lab.damage('main/photos')
    // The first time, the damage is not known yet.
    for (const warning of [/has changed.*; using the copy in usb/, /^warning: using the copy in usb/]) {
      fs.rmSync(lab.at('photos/new.jpg'))
      expect((await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')).stderr).to.match(warning)
      expect(fs.readFileSync(lab.at('photos/new.jpg'), 'utf8')).to.equal('new')
    }
  })

  it('copies that someone has replaced by older ones fail verification, and are made again', async () => {
    lab.configure([lab.usb])
    const now = Date.now()
    // Two backups of the same second have no order.
    lab.now = () => now - 60_000
    await lab.run('backup', 'run')
    lab.now = () => now
    lab.write('photos/new.jpg', 'new')
    await lab.run('backup', 'run')
    const [old, last] = fs.readdirSync(lab.at('usb/photos')).filter((name) => name.endsWith('.json'))
    const read = (name: string) => JSON.parse(fs.readFileSync(lab.at(`usb/photos/${name}`), 'utf8'))
    const [{signature: _, ...other}, {archive, createdAt, run}] = [read(old!), read(last!)]
    fs.copyFileSync(lab.at(`usb/photos/${other.archive}`), lab.at(`usb/photos/${archive}`))
    lab.write(`usb/photos/${last}`, JSON.stringify({...other, archive, createdAt, run}))
    const problem = `${last!.replace('.json', '')} was replaced by another backup with the same ID`
    for (const _ of [1, 2]) {
      const {exitCode, result} = await lab.run('backup', 'verify', '--from', 'usb')
      expect([exitCode, result.results[0].error?.message]).to.deep.equal([10, problem])
    }

    const restore = (to: string) => lab.run('backup', 'restore', 'photos', '--from', 'usb', '--to', lab.at(to))
    expect((await restore('old')).result.backup).to.equal(old!.replace('.json', ''))
    expect((await lab.run('backup', 'copy')).result.results[0].isNew).to.equal(true)
    expect([(await restore('new')).exitCode, lab.difference(lab.at('new'))]).to.deep.equal([0, ''])
  })

  it('verify reports copies that cannot exist instead of skipping them', async () => {
    const services = ['photos', 'docs'].map((name) => ({name, type: 'generic', backup_paths: [lab.at('photos')]}))
    const copies = [{...lab.usb, services: ['docs']}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: lab.at('main'), copies}, services}))
    for (const argv of [
      ['verify', 'photos', '--from', 'usb'],
      ['copy', 'photos'],
    ]) {
      const {exitCode, result} = await lab.run('backup', ...argv)
      expect([exitCode, result.error.message]).to.deep.equal([
        5,
        `photos is not copied to ${argv[3] ?? 'any destination'}`,
      ])
    }
  })

  it('a copy destination cannot be the primary destination, whose backups its retention would delete', async () => {
    fs.mkdirSync(lab.at('main'))
    fs.symlinkSync(lab.at('main'), lab.at('usb'))
    lab.configure([{...lab.usb, retention: {keep_last: 1}}])
    for (let night = 0; night < 3; night++) {
      const {result} = await lab.run('backup', 'run')
      expect(result.results[0].copies).to.deep.equal([])
      expect(result.results[0].warnings[0]).to.contain(
        "cannot copy photos to usb: that destination uses the same storage as the service's backups",
      )
    }

    expect((await lab.run('backup', 'list')).result.map(({place}: {place?: string}) => place)).to.have.length(3)

    lab.configure([
      {name: 'disk', root: lab.at('disk')},
      {name: 'again', root: `${lab.at('disk')}/`},
    ])
    const {result} = await lab.run('backup', 'run')
    expect(result.results[0].copies).to.deep.equal(['disk'])
    expect(result.results[0].warnings.join()).to.contain(
      "cannot copy photos to again: that destination uses the same storage as the service's copies in disk",
    )
  })

  it('a copy destination cannot be the primary repository, however its address is written', async () => {
    lab.prepareCloud()
    const {name: _, ...main} = lab.cloud
    const again = {...lab.cloud, repository: `${s3.repository}/`, retention: {keep_last: 1}}
    lab.configure([again], {...main, backend: 'restic'})
    for (let night = 0; night < 2; night++) {
      const {copies, warnings} = (await lab.run('backup', 'run')).result.results[0]
      expect(copies).to.deep.equal([])
      expect(warnings[0]).to.contain(
        "cannot copy photos to cloud: that destination uses the same storage as the service's backups",
      )
    }

    expect(await lab.copies()).to.deep.equal({cloud: 'missing'})
    expect((await lab.run('backup', 'list')).result.filter(({place}: {place?: string}) => !place)).to.have.length(2)
  })

  it('a copy destination cannot be a link to, or a second mount of, the backup folder', async () => {
    lab.configure([])
    await lab.run('backup', 'run')
    execFileSync('cp', ['-al', lab.at('main'), lab.at('usb')])
    fs.rmSync(lab.at('usb/.homelab-backups'))
    // A link changes the times of its file, which is therefore read again.
    for (const argv of [['status'], ['backup', 'verify'], ['status']]) await lab.run(...argv)

    lab.configure([lab.usb])
    expect(await lab.copies()).to.deep.equal({usb: 'missing'})
    const {result} = await lab.run('backup', 'copy')
    expect(result.results[0].error.message).to.contain(
      "cannot copy photos to usb: that destination uses the same storage as the service's backups",
    )
    // One shared file is enough, because retention could delete the original through a second mount.
    expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal([])
    fs.rmSync(lab.at('usb/photos'), {recursive: true, maxRetries: 10})
    expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal(['usb'])
  })

  it('backups and copies of another config file are kept, even for a service with the same name', async () => {
    const keep = {retention: {keep_last: 1}}
    for (const name of ['one', 'two']) {
      fs.mkdirSync(lab.at(name))
      lab.write(`${name}/${name}.txt`, name)
      const services = [{name: 'app', type: 'generic', backup_paths: [lab.at(name)]}]
      const backup = {root: lab.at('main'), ...keep, copies: [{...lab.usb, ...keep}]}
      lab.write(`${name}.yaml`, JSON.stringify({backup, services}))
    }

    const run = async (name: string, ...argv: string[]) =>
      (await lab.run(...argv, '--file', lab.at(`${name}.yaml`))).result
    for (const name of ['one', 'two', 'one', 'two']) {
      expect((await run(name, 'backup', 'run')).results[0]).to.include({ok: true})
    }

    for (const [name, ...from] of [['one'], ['two'], ['one', '--from', 'usb'], ['two', '--from', 'usb']] as const) {
      const to = lab.at(`restored-${name}${from.length}`)
      expect(await run(name, 'backup', 'restore', 'app', '--to', to, ...from)).to.include({target: to})
      expect(fs.readdirSync(path.join(to, lab.at(name)))).to.deep.equal([`${name}.txt`])
    }
  })

  it('copies without a signature are unknown, not missing', async () => {
    lab.configure([lab.usb])
    await lab.run('backup', 'run')
    for (const name of ['secrets', 'state']) fs.rmSync(lab.at(name), {recursive: true, maxRetries: 10})

    const [{copies}] = (await lab.run('status')).result
    expect(copies[0]).to.include({state: 'unverified'})
    expect(copies[0].problem).to.contain('usb are unknown: the newest copy is not signed')
    await lab.run('backup', 'run')
    expect(await lab.copies()).to.deep.equal({usb: 'ok'})
  })

  it('copies are restored from a repository on a write-protected disk, but not without its password', async () => {
    lab.configure([lab.attic])
    await lab.run('backup', 'run')
    const mount = 'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && exec "$@"'
    const words = ['autopilot', 'backup', 'restore', 'photos', '--from', 'attic', '--to', lab.at('restored')]
    const restored = spawnSync('unshare', ['--mount', 'sh', '-c', mount, lab.at('attic'), RUNTIME, PROGRAM, ...words], {
      env: {PATH: process.env.PATH, HOME: lab.home, HOMELAB_CONFIG_DIR: lab.home},
      encoding: 'utf8',
    })
    expect([restored.status, lab.difference(lab.at('restored'))], restored.stderr).to.deep.equal([0, ''])
    fs.rmSync(lab.at('attic.password'))
    const {result} = await lab.run('backup', 'restore', 'photos', '--from', 'attic', '--to', lab.at('again'))
    expect(result.error.message).to.contain(`the password file of the repository ${lab.at('attic')} is missing`)
    expect(fs.existsSync(lab.at('attic.password'))).to.equal(false)
  })

  it('copies fit on a small disk despite earlier interruptions and retained copies', async () => {
    fs.mkdirSync(lab.at('usb'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1400k', 'tmpfs', lab.at('usb')])
    try {
      const now = Date.now()
      const onDay = async (day: number, ...argv: string[]) => {
        lab.now = () => now + day * 86_400_000
        return (await lab.run('backup', ...argv)).result.results[0]
      }

      lab.configure([{...lab.usb, retention: {keep_last: 2}}])
      expect(await onDay(0, 'run')).to.deep.include({copies: ['usb']})
      // Two interrupted copies.
      const archive = fs.readdirSync(lab.at('usb/photos')).find((name) => name.endsWith('.zst'))!
      for (const day of [1, 2]) {
        lab.configure([])
        const {backup} = await onDay(day, 'run')
        fs.copyFileSync(lab.at(`usb/photos/${archive}`), lab.at(`usb/photos/${backup}.tar.zst.part`))
      }

      lab.configure([{...lab.usb, retention: {keep_last: 3}}])
      for (const day of [3, 4]) expect(await onDay(day, 'run')).to.deep.include({copies: ['usb']})

      // A fourth copy does not fit, and must not use up the remaining space.
      expect((await onDay(5, 'run')).warnings.join()).to.contain('usb/photos is full')
      expect(fs.readdirSync(lab.at('usb/photos')).filter((name) => name.endsWith('.zst.part'))).to.deep.equal([])
      lab.configure([{...lab.usb, retention: {keep_last: 1}}])
      expect(await onDay(5.1, 'copy')).to.include({ok: true, isNew: true})
    } finally {
      execFileSync('umount', [lab.at('usb')])
    }
  })

  it('copies expire even if the clock was once wrong', async () => {
    lab.configure([{...lab.usb, retention: {keep_last: 1}}])
    const now = Date.now()
    for (const day of [4000, 0, 1, 2]) {
      lab.now = () => now + day * 86_400_000
      // How old a copy from the future is cannot be known.
      if (day === 0) expect(await lab.copies()).to.deep.equal({usb: 'unverified'})

      expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal(['usb'])
    }

    const years = fs
      .readdirSync(lab.at('usb/photos'))
      .flatMap((name) => (name.endsWith('.json') ? name.slice(0, 4) : []))
    expect(years).to.have.length(2)
  })

  it('a copy that is too large for the file system is reported, and leaves the free space to others', async () => {
    lab.configure([])
    lab.write('photos/film.mkv', randomBytes(8_000_000))
    await lab.run('backup', 'run')
    lab.configure([lab.usb])
    const limit = (size: string) => execFileSync('prlimit', ['--pid', String(process.pid), `--fsize=${size}:unlimited`])
    limit('6000000')
    try {
      const [{error}] = (await lab.run('backup', 'copy')).result.results
      expect(error.message).to.contain('usb/photos cannot store a file this large: FAT limits files to 4 GiB')
    } finally {
      limit('unlimited')
    }

    expect(fs.readdirSync(lab.at('usb/photos')).filter((name) => name.endsWith('.zst.part'))).to.deep.equal([])
  })

  it('copies resume after an interruption at an append-only destination', async () => {
    const {PATH} = process.env
    fs.mkdirSync(lab.at('bin'))
    const script = `#!/bin/sh\ncase "$*" in *index* | *forget*) echo 'Fatal: 403 Forbidden' >&2; exit 1 ;; esac\nPATH=${PATH} exec restic "$@"\n`
    fs.writeFileSync(lab.at('bin/restic'), script, {mode: 0o755})
    lab.configure([{...lab.attic, prune: false}])
    const copies = async () => (await lab.run('backup', 'run')).result.results[0].copies
    process.env.PATH = `${lab.at('bin')}:${PATH}`
    try {
      expect(await copies()).to.deep.equal(['attic'])
      fs.renameSync(lab.at('attic'), lab.at('away'))
      expect(await copies()).to.deep.equal([])
      fs.renameSync(lab.at('away'), lab.at('attic'))
      expect(await copies()).to.deep.equal(['attic'])
    } finally {
      process.env.PATH = PATH
    }
  })

  it('a backup does not adopt another disk, and adopting one destination does not adopt another', async () => {
    lab.configure([lab.usb])
    lab.write('photos/old.jpg', randomBytes(900_000))
    await lab.run('backup', 'run')
    fs.rmSync(lab.at('photos/old.jpg'))
    const without = async (disk: string, ...argv: string[]) => {
      fs.renameSync(lab.at(disk), lab.at('away'))
      fs.mkdirSync(lab.at(disk))
      const {result} = await lab.run(...argv)
      expect(fs.readdirSync(lab.at(disk))).to.deep.equal([])
      fs.rmdirSync(lab.at(disk))
      fs.renameSync(lab.at('away'), lab.at(disk))
      return result.results[0]
    }

    const made = await without('usb', 'backup', 'run')
    expect([made.ok, made.copies]).to.deep.equal([true, []])
    expect(await without('main', 'backup', 'copy')).to.include({ok: false})
    expect((await lab.run('backup', 'run')).result.results[0]).to.deep.include({ok: true, copies: ['usb']})
  })

  it('a repository on a dedicated disk stores its password on that disk', async () => {
    fs.mkdirSync(lab.at('attic'))
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', lab.at('attic')])
    try {
      lab.configure([lab.attic])
      expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal(['attic'])
      for (const name of ['attic.password', 'main', 'state']) fs.rmSync(lab.at(name), {recursive: true, force: true})

      const restored = await lab.run('backup', 'restore', 'photos', '--from', 'attic', '--to', lab.at('restored'))
      expect([restored.exitCode, lab.difference(lab.at('restored'))]).to.deep.equal([0, ''])
    } finally {
      execFileSync('umount', [lab.at('attic')])
    }
  })

  it('a restore uses the cloud copy while the backup disk does not respond', async () => {
    lab.prepareCloud()
    lab.configure([lab.cloud])
    await lab.run('backup', 'run')
    // Nothing answers the requests of this mount, like those of a dead NAS.
    const options = 'fd=3,rootmode=40000,user_id=0,group_id=0'
    const mount = `exec 3<>/dev/fuse; mount -i -t fuse -o ${options} dead "$0" && echo && exec sleep 1000`
    const holder = spawn('sh', ['-c', mount, lab.at('main')])
    try {
      await once(holder.stdout, 'data')
      const env = {PATH: process.env.PATH, HOME: lab.home, HOMELAB_CONFIG_DIR: lab.home}
      const run = (...words: string[]) =>
        promisify(execFile)(RUNTIME, [PROGRAM, 'autopilot', ...words], {env, timeout: 120_000, killSignal: 'SIGKILL'})
      await run('backup', 'restore', 'photos', '--from', 'cloud', '--to', lab.at('restored'))
      expect(lab.difference(lab.at('restored'))).to.equal('')
      for (const command of ['status', 'check']) {
        expect((await run(command).catch((error) => error)).stdout).to.match(/main\b.* does not answer/)
      }

      // A place for copies holds up no backups either.
      lab.configure([{name: 'nas', root: lab.at('main')}], {root: lab.at('local')})
      const {stdout} = await run('backup', 'run', '--json').catch((error) => error)
      expect(JSON.parse(stdout).results[0].warnings.join()).to.match(/not copied to nas: .* does not answer/)
    } finally {
      holder.kill()
      execFileSync('umount', ['--lazy', lab.at('main')])
    }
  })

  it('copies that lose data on a disk are made again after a repair', async () => {
    lab.configure([lab.attic])
    await lab.run('backup', 'run')
    const pack = execFileSync('find', [lab.at('attic/data'), '-size', '+300k'], {encoding: 'utf8'}).trim()
    fs.chmodSync(pack, 0o600)
    fs.truncateSync(pack, 100)
    expect(await lab.copies()).to.deep.equal({attic: 'damaged'})
    expect((await lab.run('backup', 'copy')).exitCode).to.equal(10)
    repairRepository(lab.at('attic'))
    expect((await lab.run('backup', 'copy')).exitCode).to.equal(0)
    expect(await lab.copies()).to.deep.equal({attic: 'ok'})
    const restored = await lab.run('backup', 'restore', 'photos', '--from', 'attic', '--to', lab.at('restored'))
    expect([restored.exitCode, lab.difference(lab.at('restored'))]).to.deep.equal([0, ''])
  })

  // `npm run test:long` interrupts 250 copies at random moments.
  it('a killed copy resumes where it stopped', async () => {
    const random = {...dice(1), next: () => 0.6}
    const trial = {route: 'files to a folder', cuts: 0, kills: 1, mebibytes: 8, random} as const
    const {broken, resent} = await copyKills(lab, trial)
    expect(broken).to.deep.equal([])
    expect(resent[0]).to.be.lessThan(0.1)
  })

  it('a copy completes despite a dropped connection', async () => {
    lab.prepareCloud()
    lab.configure([lab.cloud])
    s3.cutAfter = 200_000
    const {result} = await lab.run('backup', 'run')
    expect([result.results[0].copies, s3.cutAfter]).to.deep.equal([['cloud'], Number.POSITIVE_INFINITY])
    expect(await lab.differenceInCloud(true)).to.equal('')
  })

  it('guest copies are streamed between nodes and other destinations', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const {cluster} = archives
    const services = [{name: 'db', type: 'vm'}]
    const copies = [lab.usb, lab.cloud]
    // The bucket is empty, so restic creates a real key. Each use of it is slow, and a recovery bundle would need many.
    const backup = {storage: 'nas', copies, export_cluster: false}
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
    const run = async (...argv: string[]) => {
      const done = await cluster.run(['autopilot', ...argv, '--json'], {
        configDir: lab.home,
        env: {...archives.env, HOME: lab.home},
      })
      return {...done, result: done.json()}
    }

    const contents = randomBytes(3_000_000)
    lab.write('contents', contents)
    archives.fill(lab.at('contents'))
    const made = await run('backup', 'run')
    expect(made.result.results[0].copies, made.stdout).to.deep.equal(['usb', 'cloud'])
    const [file] = fs.readdirSync(lab.at('usb/db')).filter((name) => name.endsWith('.vma.zst'))
    const unpacked = execFileSync('zstd', ['-d', '-c', lab.at(`usb/db/${file}`)], {maxBuffer: 10_000_000})
    expect(unpacked.equals(contents)).to.equal(true)

    archives.lose()
    for (const {name} of copies) {
      const restored = await run('backup', 'restore', 'db', '--from', name, '--as', `db-${name}`, '--yes')
      expect(restored.exitCode, restored.stderr + restored.stdout).to.equal(0)
      const [brought] = archives.uploads()
      const uploaded = execFileSync('zstd', ['-d', '-c', archives.at(brought!)], {maxBuffer: 10_000_000})
      expect(uploaded.equals(contents)).to.equal(true)
      fs.rmSync(archives.at(brought!))
    }

    await archives.stop()
  })

  it('guest copies keep the notes of their backup', async () => {
    lab.prepareCloud()
    const archives = new GuestArchiveLab(await startCluster())
    const configure = (copies: readonly object[]) => {
      const file = {backup: {storage: 'nas', copies}, services: [{name: 'db', type: 'vm'}]}
      lab.write('homelab-autopilot.yaml', JSON.stringify(file))
    }

    const options = {configDir: lab.home, env: {...archives.env, HOME: lab.home}}
    const run = async (...argv: string[]) => (await archives.cluster.run([...argv, '--json'], options)).json()
    lab.write('contents', randomBytes(100_000))
    archives.fill(lab.at('contents'))
    configure([])
    const [made] = (await run('autopilot', 'backup', 'run')).results
    const notes = `db (homelab ${made.run} db)\nbefore PostgreSQL 18, with "é" and a=b`
    await run('proxmox', 'backup', 'notes', made.backup, notes)
    configure([lab.usb, lab.cloud])
    await run('autopilot', 'backup', 'copy')
    archives.lose()
    const listed: {notes?: string}[] = await run('autopilot', 'backup', 'list')
    expect(listed.map((copy) => copy.notes)).to.deep.equal([notes, notes])
    await archives.stop()
  })

  it('guest copies are restored while the backup storage is down, and a full node does not mark them as damaged', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const {cluster} = archives
    const services = [{name: 'db', type: 'vm'}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas', copies: [lab.usb]}, services}))
    const run = (...argv: string[]) =>
      cluster.run(['autopilot', ...argv, '--json'], {configDir: lab.home, env: {...archives.env, HOME: lab.home}})
    lab.write('contents', randomBytes(3_000_000))
    archives.fill(lab.at('contents'))
    await run('backup', 'run')
    const dead = {
      status: 500,
      path: '/nodes/*/storage/nas/**',
      text: "storage 'nas' is not online",
      times: 'always',
    } as const
    await cluster.simulator.faults.add({kind: 'fail', ...dead})
    fs.writeFileSync(archives.at('pvesm'), `#!/bin/sh\necho "$2" >>${lab.at('asked')}; echo /sys/homelab/archive\n`)
    expect((await run('backup', 'restore', 'db', '--yes')).exitCode).not.to.equal(0)
    expect(fs.readFileSync(lab.at('asked'), 'utf8')).to.match(/^local:backup\//)
    expect((await run('status', 'db')).json().copies[0]).to.include({state: 'ok'})
    await archives.stop()
  })

  it('the recovery kit has the address and key of a backup server that holds guest copies', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const key = '{"kdf":null,"data":"secret","fingerprint":"aa:bb"}'
    lab.write('key', key)
    const cat = `#!/bin/sh\ncase $1 in */vault.enc) echo '${key}' ;; */vault.pw) echo secret ;; *) exit 1 ;; esac\n`
    fs.writeFileSync(archives.at('cat'), cat, {mode: 0o755})
    const run = (...argv: string[]) =>
      archives.cluster.run(argv, {configDir: lab.home, env: {...archives.env, HOME: lab.home}, stdin: 'secret'})
    const server = ['--server', 'pbs.example.org', '--datastore', 'main', '--username', 'me@pbs']
    const added = await run(
      'proxmox',
      'storage',
      'add',
      'pbs',
      'vault',
      ...server,
      ...['--trusted-certificate', '--encryption-key-file', lab.at('key')],
      '--password-stdin',
    )
    expect(added.exitCode, added.stderr).to.equal(0)
    const services = [{name: 'db', type: 'vm'}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'vault'}, services}))
    expect((await run('autopilot', 'backup', 'run')).exitCode).to.equal(0)
    const isSafe = async () => (await run('autopilot', 'status', 'db', '--lost', 'home')).exitCode === 0
    const isReminded = async () => (await run('autopilot', 'status')).stderr.includes('key of vault may exist only on')
    expect([await isSafe(), await isReminded()]).to.deep.equal([false, true])
    const {files} = (await run('autopilot', 'recovery-kit', '--yes', '--json')).json()
    expect([await isSafe(), await isReminded()]).to.deep.equal([true, false])
    expect(parse(files[0].text).storages).to.deep.include({
      storage: 'vault',
      type: 'pbs',
      options: {server: 'pbs.example.org', datastore: 'main', username: 'me@pbs'},
      password: 'secret',
      encryptionKey: key,
    })

    // The bundle of an encrypted destination has the key too, but it may be lost.
    for (const repository of ['rest:https://backup.example.org/', lab.at('burnt')]) {
      const copies = [{name: 'other', repository, repository_password: 'a long password'}]
      lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'vault', copies}, services}))
      expect((await run('autopilot', 'recovery-kit', '--yes', '--to', lab.at('kit.yaml'))).exitCode).to.equal(0)
      expect(parse(fs.readFileSync(lab.at('kit.yaml'), 'utf8')).storages.at(-1)).to.include({encryptionKey: key})
    }

    const plan = await run('autopilot', 'recover', '--kit', lab.at('kit.yaml'), '--dry-run')
    expect(plan.stdout, plan.stderr).to.contain('db')
    await archives.stop()
  })

  it('uncompressed guest copies are intact, and never replace the original', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const services = [{name: 'db', type: 'vm'}]
    const configure = (copies: readonly object[]) => {
      const backup = {storage: 'nas', compression: false, copies}
      lab.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
    }

    configure([])
    lab.write('contents', randomBytes(100_000))
    archives.fill(lab.at('contents'), false)
    const run = (...argv: string[]) =>
      archives.cluster.run(['autopilot', 'backup', ...argv, '--json'], {
        configDir: lab.home,
        env: {...archives.env, HOME: lab.home},
      })
    const [made] = (await run('run')).json().results
    // After a power failure, a disk may have the size of a file, but not its contents.
    const name = `${made.createdAt.slice(0, 19).replaceAll(':', '-')}Z-${made.run}.vma`
    fs.mkdirSync(lab.at('usb/db'), {recursive: true})
    lab.write(`usb/db/${name}.part`, new Uint8Array(50_000))
    configure([lab.usb])
    expect((await run('copy')).json().results[0]).to.include({isNew: true})
    expect(fs.readFileSync(lab.at(`usb/db/${name}`)).equals(fs.readFileSync(lab.at('contents')))).to.equal(true)
    const [original] = fs.readdirSync(archives.folder).filter((fileName) => fileName.endsWith('.vma'))
    fs.writeFileSync(archives.at(original!), 'the original')
    const restored = await run('restore', 'db', '--from', 'usb', '--as', 'db-usb', '--yes')
    expect(restored.exitCode, restored.stdout).to.equal(0)
    expect(fs.statSync(archives.at(original!)).size).to.equal('the original'.length)
    await archives.stop()
  })

  it('a damaged guest copy leaves no partial archive on the cluster, and is not used again', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const services = [{name: 'db', type: 'vm'}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas', copies: [lab.usb]}, services}))
    lab.write('contents', randomBytes(3_000_000))
    archives.fill(lab.at('contents'))
    const run = (...argv: string[]) =>
      archives.cluster.run(['autopilot', 'backup', ...argv, '--json'], {
        configDir: lab.home,
        env: {...archives.env, HOME: lab.home},
      })
    expect((await run('run')).exitCode).to.equal(0)
    archives.lose()
    const before = fs.readdirSync(archives.folder)
    lab.damage('usb/db')
    const restored = await run('restore', 'db', '--from', 'usb', '--as', 'db-usb', '--yes')
    expect([restored.exitCode, fs.readdirSync(archives.folder)], restored.stdout).to.deep.equal([10, before])
    const again = await run('restore', 'db', '--from', 'usb', '--as', 'db-usb', '--yes')
    expect(again.json().error.message).to.equal('no copy of db found in usb')
    await archives.stop()
  })

  /** Backs up a VM with a copy in a folder, so that the checksum of its archive is recorded. */
  async function backUpGuest(archives: GuestArchiveLab) {
    const services = [{name: 'db', type: 'vm'}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas', copies: [lab.usb]}, services}))
    lab.write('contents', randomBytes(100_000))
    archives.fill(lab.at('contents'))
    const options = {configDir: lab.home, env: {...archives.env, HOME: lab.home}}
    const run = (...argv: string[]) => archives.cluster.run(['autopilot', ...argv, '--json'], options)
    const volume: string = (await run('backup', 'run')).json().results[0].backup
    return {run, volume}
  }

  it('a guest is restored in place from a copy if its archive was swapped for another of the same size', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    try {
      const {run, volume} = await backUpGuest(archives)
      const file = archives.at(path.basename(volume))
      fs.writeFileSync(file, randomBytes(fs.statSync(file).size))
      const restored = await run('backup', 'restore', 'db', '--in-place', '--yes')
      expect(restored.exitCode, restored.stderr + restored.stdout).to.equal(0)
      expect(restored.stderr).to.match(/does not match the checksum .*; using the copy in usb/)
      expect(restored.json().source.volume).not.to.equal(volume)
      expect((await run('status', 'db')).json().state).to.equal('problem')
    } finally {
      await archives.stop()
    }
  })

  it('a guest is restored in place without a copy, with or without SSH access', async () => {
    const archives = new GuestArchiveLab(await startCluster())
    try {
      const {run, volume} = await backUpGuest(archives)
      for (const hasSsh of [true, false]) {
        if (!hasSsh) archives.ssh.fail('Permission denied (publickey).')

        const restored = await run('backup', 'restore', 'db', '--in-place', '--yes')
        expect(restored.json().source?.volume, restored.stdout).to.equal(volume)
        expect(restored.stderr.includes(`cannot verify the checksum of ${volume}`), restored.stderr).to.equal(!hasSsh)
      }
    } finally {
      await archives.stop()
    }
  })

  it("a single file is restored from a container's copy, and from its primary backup", async () => {
    const archives = new GuestArchiveLab(await startCluster())
    const services = [{name: 'dns', type: 'lxc'}]
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {storage: 'nas', copies: [lab.usb]}, services}))
    fs.mkdirSync(lab.at('disk/srv/trip'), {recursive: true})
    lab.write('disk/srv/trip/2.jpg', 'sea')
    execFileSync('tar', ['-cf', lab.at('contents'), '-C', lab.at('disk'), '.'])
    archives.fill(lab.at('contents'))
    const run = (...argv: string[]) =>
      archives.cluster.run(['autopilot', 'backup', ...argv, '--json'], {
        configDir: lab.home,
        env: {...archives.env, HOME: lab.home},
      })
    const made = await run('run')
    expect(made.exitCode, made.stdout).to.equal(0)
    for (const from of [[], ['--from', 'usb']]) {
      expect((await run('files', 'dns', ...from)).json()).to.deep.equal([
        {path: '/srv/trip/2.jpg', type: 'file', sizeBytes: 3},
      ])
      const restored = await run('restore', 'dns', '--path', 'srv/trip', '--to', lab.at('out'), ...from)
      expect(restored.exitCode, restored.stdout).to.equal(0)
      expect(fs.readFileSync(lab.at('out/trip/2.jpg'), 'utf8')).to.equal('sea')
      fs.rmSync(lab.at('out'), {recursive: true, maxRetries: 10})
    }

    await archives.stop()
  })
})
