import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {CopyLab, putQuickRepository} from '../helpers/backup/copy-lab.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {selfSigned, type TestCertificate} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'

const isNewRestic = (): boolean => !/ 0\.1[0-6]\./.test(execFileSync('restic', ['version'], {encoding: 'utf8'}))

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

  for (const backend of ['files', 'restic']) {
    it(`copies from ${backend} restore everything on a new machine @smoke`, async () => {
      lab.prepareCloud()
      lab.configure([lab.usb, lab.cloud], {backend})
      const made = await lab.run('backup', 'run')
      expect(made.exitCode, JSON.stringify(made)).to.equal(0)
      expect(made.result.results[0].copies).to.deep.equal(['usb', 'cloud'])
      expect(await lab.copies()).to.deep.equal({usb: 'ok', cloud: 'ok'})
      expect((await lab.run('status', '--lost', 'this-computer')).exitCode).to.equal(10)
      expect([...s3.objects.values()].some((data) => data.includes('cat.jpg'))).to.equal(false)

      const kit = (await lab.run('recovery-kit', '--yes')).result
      const other = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-new-'))
      fs.renameSync(lab.at('main'), lab.at('burnt'))
      fs.renameSync(lab.at('usb'), lab.at('burnt-too'))
      fs.rmSync(lab.at('ca.pem'))
      for (const {name, text} of kit.files) fs.writeFileSync(path.join(other, name), text, {mode: 0o600})

      const onNewComputer = (...argv: string[]) =>
        runCommand(['autopilot', ...argv], {configDir: path.join(other, 'config'), cwd: other, env: {HOME: other}})
      fs.renameSync(lab.at('photos'), lab.at('burnt-photos'))
      const kitText = fs.readFileSync(path.join(other, 'kit.yaml'), 'utf8')
      // The password of the repository does not replace the signature.
      fs.writeFileSync(path.join(other, 'keyless.yaml'), kitText.replace(/^signing_key:.*$/m, ''), {mode: 0o600})
      const unverified = await onNewComputer('recover', '--kit', 'keyless.yaml', '--yes')
      expect(unverified.stderr).to.contain('cannot verify the signature')
      const recovered = await onNewComputer('recover', '--kit', 'kit.yaml', '--yes')
      expect(recovered.exitCode, recovered.stdout + recovered.stderr).to.equal(0)
      const restored = await onNewComputer('backup', 'restore', 'photos', '--to', 'restored')
      expect(restored.exitCode, restored.stderr).to.equal(0)
      expect(restored.stderr).to.contain('using the copy in cloud')
      fs.renameSync(lab.at('burnt-photos'), lab.at('photos'))
      // The recovery moves what was in the old home folder to the new one.
      for (const folder of ['photos', 'restored']) expect(lab.difference(path.join(other, folder))).to.equal('')

      fs.rmSync(other, {recursive: true, maxRetries: 10})
    })
  }

  for (const backend of ['files', 'restic']) {
    it(`copies from ${backend} restore a single file or folder`, async () => {
      lab.configure([lab.usb], {backend})
      fs.mkdirSync(lab.at('photos/trip'))
      lab.write('photos/trip/2.jpg', 'sea')
      lab.write('photos/trip/3.jpg', 'land')
      fs.linkSync(lab.at('photos/cat.jpg'), lab.at('photos/trip/linked.jpg'))
      await lab.run('backup', 'run')
      const listed = (await lab.run('backup', 'files', 'photos')).result
      expect(listed.map(({path: file}: {path: string}) => path.basename(file)).sort()).to.deep.equal([
        '2.jpg',
        '3.jpg',
        'cat.jpg',
        'linked.jpg',
      ])
      const restore = (...argv: string[]) =>
        lab.run('backup', 'restore', 'photos', '--to', lab.at('out'), '--path', ...argv)
      expect((await restore('trip/2.jpg')).exitCode).to.equal(0)
      expect(fs.readdirSync(lab.at('out'))).to.deep.equal(['2.jpg'])
      expect(fs.readFileSync(lab.at('out/2.jpg'), 'utf8')).to.equal('sea')
      expect((await restore('trip/2.jpg')).exitCode).to.equal(6)
      expect((await restore('.')).result).to.include({files: 4, target: lab.at('out/photos')})
      // Another file with the name of the first link is there already.
      lab.write('out/cat.jpg', 'dog')
      expect((await restore('trip/linked.jpg')).exitCode).to.equal(0)
      expect(fs.readFileSync(lab.at('out/linked.jpg')).equals(fs.readFileSync(lab.at('photos/cat.jpg')))).to.equal(true)
      fs.rmSync(lab.at('main'), {recursive: true, maxRetries: 10})
      expect((await restore(lab.at('photos/trip'), '--from', 'usb')).result).to.include({files: 3})
      expect(fs.readFileSync(lab.at('out/trip/3.jpg'), 'utf8')).to.equal('land')
      expect((await restore('../../etc/passwd', '--from', 'usb')).exitCode).to.equal(5)
    })
  }

  const MIXED = {
    'an archive folder from restic backups': ['restic', 'files', 'usb/photos'],
    'a restic repository from archives': ['files', 'restic', 'usb/restic/snapshots'],
  } as const
  for (const [what, [primary, backend, stored]] of Object.entries(MIXED)) {
    it(`copies in ${what} can be verified, and restored to a folder, by path and in place`, async () => {
      const repository = lab.at(primary === 'restic' ? 'main/restic' : 'usb/restic')
      const restic = {repository, repository_password_file: lab.at('cloud.password')}
      putQuickRepository(repository)
      lab.configure([{...lab.usb, backend, ...(backend === 'restic' && restic)}], primary === 'restic' ? restic : {})
      // The parents of the service are a symbolic link and a folder, which a restore in place must not change.
      const shell = (script: string) => execFileSync('sh', ['-ec', script], {cwd: lab.home, encoding: 'utf8'})
      shell('mkdir disk photos/trip; echo sea >photos/trip/2.jpg; chmod 640 photos/cat.jpg; ln -s cat.jpg photos/best')
      shell('cp -a photos disk; ln -s disk srv')
      const config = fs.readFileSync(lab.at('homelab-autopilot.yaml'), 'utf8')
      lab.write('homelab-autopilot.yaml', config.replace(lab.at('photos'), lab.at('srv/photos')))
      const succeed = async (...argv: string[]) => {
        const {exitCode, result, stderr} = await lab.run('backup', ...argv)
        expect(exitCode, stderr + JSON.stringify(result)).to.equal(0)
        return result
      }

      expect((await succeed('run')).results[0].copies).to.deep.equal(['usb'])
      // The second snapshot is the recovery bundle.
      expect(fs.readdirSync(lab.at(stored))).to.have.length(backend === 'files' ? 3 : 2)
      await succeed('verify', '--from', 'usb')
      expect(await lab.copies()).to.deep.equal({usb: 'ok'})
      fs.rmSync(lab.at('main'), {recursive: true, maxRetries: 10})

      const listed: {path: string}[] = await succeed('files', 'photos', '--from', 'usb')
      expect(listed.map((file) => file.path)).to.have.members(
        ['best', 'cat.jpg', 'trip/2.jpg'].map((name) => lab.at(`srv/photos/${name}`)),
      )
      await succeed('restore', 'photos', '--to', lab.at('all'))
      shell(`diff -r --no-dereference photos all${lab.at('srv/photos')}`)
      await succeed('restore', 'photos', '--path', 'trip', '--to', lab.at('out'))
      expect(shell('ls -A out; cat out/trip/2.jpg')).to.equal('trip\nsea\n')

      shell('echo today >srv/photos/cat.jpg; chmod 600 srv/photos/cat.jpg; rm -r srv/photos/trip; chmod 750 .')
      await succeed('restore', 'photos', '--in-place', '--yes')
      shell('diff -r --no-dereference photos disk/photos')
      expect(shell('readlink srv; stat -c %a . disk/photos/cat.jpg')).to.equal('disk\n750\n640\n')
    })
  }

  it('a restore uses the nearest destination, whatever their order in the config file', async () => {
    lab.prepareCloud()
    lab.configure([lab.cloud, lab.usb])
    expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal(['cloud', 'usb'])
    fs.rmSync(lab.at('main'), {recursive: true})
    const {stderr} = await lab.run('backup', 'restore', 'photos', '--to', lab.at('restored'))
    expect(stderr).to.match(/^warning: a newer backup may exist: .*main.*\nwarning: using the copy in usb\n$/)
    expect(lab.difference(lab.at('restored'))).to.equal('')
  })

  /** Changes a bit of the photos on the server. */
  function damageCloud(): void {
    const [, data] = [...s3.objects].find(([key, body]) => key.includes('data/') && body.length > 300_000)!
    data[1000] = data[1000]! ^ 1
  }

  it('a restore falls back to a copy before a damaged backup overwrites anything', async () => {
    lab.prepareCloud()
    lab.configure([{...lab.usb, encrypt: false}], {...lab.cloud, name: undefined})
    await lab.run('backup', 'run')
    const photo = fs.readFileSync(lab.at('photos/cat.jpg'))
    damageCloud()
    lab.write('photos/cat.jpg', 'today')
    fs.renameSync(lab.at('usb'), lab.at('drawer'))
    const failed = await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')
    expect([failed.exitCode, fs.readFileSync(lab.at('photos/cat.jpg'), 'utf8')]).to.deep.equal([10, 'today'])
    fs.renameSync(lab.at('drawer'), lab.at('usb'))
    expect((await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')).exitCode).to.equal(0)
    expect(fs.readFileSync(lab.at('photos/cat.jpg')).equals(photo)).to.equal(true)
  })

  const DAMAGES = {
    'many files are damaged': (pack: string) => fs.writeFileSync(pack, fs.readFileSync(pack).fill(1, 1000, 700_000)),
    'nothing but zeros are left': (pack: string) => fs.writeFileSync(pack, fs.readFileSync(pack).fill(0)),
    'a file with data is gone': (pack: string) => fs.rmSync(pack),
    'the index is gone': () => execFileSync('find', [lab.at('main/restic/index'), '-type', 'f', '-delete']),
  }
  for (const [what, damage] of Object.entries(DAMAGES)) {
    it(`a copy restores everything if restic reports that ${what}`, async () => {
      lab.configure([{...lab.usb, encrypt: false}], {
        repository: lab.at('main/restic'),
        repository_password_file: lab.at('cloud.password'),
      })
      putQuickRepository(lab.at('main/restic'))
      for (let number = 0; number < 40; number++) lab.write(`photos/${number}.jpg`, randomBytes(20_000))

      await lab.run('backup', 'run')
      damage(execFileSync('find', [lab.at('main/restic/data'), '-size', '+700k'], {encoding: 'utf8'}).trim())
      execFileSync('cp', ['-a', lab.at('main'), lab.at('damaged')])
      const back = lab.keep()
      const {stderr} = await lab.run('backup', 'restore', 'photos', '--to', lab.at('out'))
      expect([stderr.includes('using the copy in usb'), lab.difference(lab.at('out'))], stderr).to.deep.equal([
        true,
        '',
      ])
      back()
      fs.rmSync(lab.at('main'), {recursive: true})
      fs.renameSync(lab.at('damaged'), lab.at('main'))
      lab.write('photos/cat.jpg', 'today')
      const inPlace = await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')
      expect([inPlace.exitCode, lab.difference(lab.at('out'))], JSON.stringify(inPlace)).to.deep.equal([0, ''])
    })
  }

  it('a restore falls back to a copy for any read error of restic, unless the target is at fault', async () => {
    lab.configure([{...lab.usb, encrypt: false}], {
      repository: lab.at('main/restic'),
      repository_password_file: lab.at('cloud.password'),
    })
    putQuickRepository(lab.at('main/restic'))
    await lab.run('backup', 'run')
    const restic = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
    fs.mkdirSync(lab.at('bin'))
    const restore = (words: string, ...argv: string[]) => {
      const script = `#!/bin/sh\ncase "$RESTIC_REPOSITORY $* " in */main/*' dump '* | */main/*' restore '*) echo '${words}' >&2; exit 1; esac\nexec ${restic} "$@"`
      fs.writeFileSync(lab.at('bin/restic'), script, {mode: 0o700})
      const env = {HOME: lab.home, PATH: `${lab.at('bin')}:${process.env['PATH']}`}
      return runCommand(['autopilot', 'backup', 'restore', 'photos', '--yes', ...argv], {configDir: lab.home, env})
    }

    for (const argv of [['--to', 'all'], ['--path', 'cat.jpg', '--to', '.'], ['--in-place']]) {
      const {exitCode, stderr} = await restore('something new', ...argv)
      expect([exitCode, stderr.includes('something new; using the copy in usb')], stderr).to.deep.equal([0, true])
    }

    expect(lab.difference(lab.at('all'))).to.equal('')
    const full = await restore(`write ${lab.at('full/cat.jpg')}: no space left on device`, '--to', 'full')
    expect([full.exitCode, full.stderr.includes('usb')], full.stderr).to.deep.equal([7, false])
    expect((await lab.run('status', 'photos')).result.backup).to.equal('ok')
  })

  it('restic restores links and unusual attributes in place without a fallback to a copy', async () => {
    lab.configure([], {repository: lab.at('main/restic'), repository_password_file: lab.at('cloud.password')})
    putQuickRepository(lab.at('main/restic'))
    fs.symlinkSync('cat.jpg', lab.at('photos/best'))
    fs.symlinkSync('cat.jpg', lab.at('photos/after'))
    fs.symlinkSync('cat.jpg', lab.at('photos/all'))
    // As a pattern, this name would stand for cat.jpg.
    fs.symlinkSync('cat.jpg', lab.at('photos/c*'))
    execFileSync('mkfifo', [lab.at('photos/pipe')])
    execFileSync('setfattr', ['-n', 'user.a=b', '-v', '1', lab.at('photos/cat.jpg')])
    const photo = fs.readFileSync(lab.at('photos/cat.jpg'))
    await lab.run('backup', 'run')
    lab.write('photos/cat.jpg', 'today')
    execFileSync('sh', ['-c', 'ln -sf dog.jpg after; rm all; echo file >all; chmod 0 pipe; chmod 750 ..'], {
      cwd: lab.at('photos'),
    })
    const best = () => fs.lstatSync(lab.at('photos/best')).ctimeMs
    const before = best()
    const {exitCode, result} = await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')
    expect([best(), fs.statSync(lab.at('photos/pipe')).mode & 0o600]).to.deep.equal([before, 0o600])
    // The folder above is not a part of the service.
    expect(fs.statSync(lab.home).mode & 0o777).to.equal(0o750)
    expect(['after', 'all'].map((name) => fs.readlinkSync(lab.at(`photos/${name}`)))).to.deep.equal([
      'cat.jpg',
      'cat.jpg',
    ])
    expect([exitCode, fs.readFileSync(lab.at('photos/best')).equals(photo)], JSON.stringify(result)).to.deep.equal([
      0,
      true,
    ])
  })

  it('restic restores changed hard links in place without a fallback to a copy', async () => {
    lab.configure([], {repository: lab.at('main/restic'), repository_password_file: lab.at('cloud.password')})
    putQuickRepository(lab.at('main/restic'))
    const shell = (script: string) => execFileSync('sh', ['-ec', script], {cwd: lab.at('photos'), encoding: 'utf8'})
    shell('for name in a b c d; do echo $name >$name; done; ln a a2; ln b b2; ln cat.jpg ../seed')
    // Names in Latin-1.
    const [odd, other] = ["$(printf 'caf\\351')", "$(printf 'caf\\350')"]
    shell(`mkdir ${odd}; echo x >${odd}/x; ln ${odd}/x ${odd}/y; ln -s ${odd} now`)
    await lab.run('backup', 'run')
    shell(`echo today >a; rm b2; echo today >b2; ln -f c d`)
    if (isNewRestic()) shell(`ln -sfn ${other} now`)

    expect((await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')).exitCode).to.equal(0)
    const found = shell('cat a a2 b b2 c d now/x now/y; stat -c %h a cat.jpg')
    expect(found.replaceAll('\n', ' ')).to.equal('a a b b c d x x 2 2 ')
  })

  it('a restore from a copy does not replace a symbolic link above the service', async () => {
    lab.configure([], {repository: lab.at('main/restic'), repository_password_file: lab.at('cloud.password')})
    putQuickRepository(lab.at('main/restic'))
    execFileSync('sh', ['-ec', 'mkdir disk; mv photos disk; ln -s disk srv'], {cwd: lab.home})
    const file = fs.readFileSync(lab.at('homelab-autopilot.yaml'), 'utf8')
    lab.write('homelab-autopilot.yaml', file.replace(lab.at('photos'), lab.at('srv/photos')))
    await lab.run('backup', 'run')
    lab.write('srv/photos/cat.jpg', 'today')
    const {exitCode} = await lab.run('backup', 'restore', 'photos', '--in-place', '--yes')
    const {size} = fs.statSync(lab.at('disk/photos/cat.jpg'))
    expect([exitCode, fs.readlinkSync(lab.at('srv')), size]).to.deep.equal([0, 'disk', 400_000])
  })

  const FORGERIES = {
    'a link': ['photos/link', 'photos', 0],
    'an empty folder': ['outside/file', '', 5],
  } as const
  for (const [what, [folder, root, exitCode]] of Object.entries(FORGERIES)) {
    it(`a forged copy cannot reach other files through ${what}`, async () => {
      lab.configure([], {repository: lab.at('main/restic'), repository_password_file: lab.at('cloud.password')})
      putQuickRepository(lab.at('main/restic'))
      await lab.run('backup', 'run')
      const script = `mkdir -p outside "forged$HOME/${folder}"; echo precious >outside/file; ln -s ../outside photos/link; cd forged
        [ ! -d ".$HOME/photos" ] || mkfifo ".$HOME/photos/link/file"
        restic backup -q --tag homelab,service=photos,run=forged "\${HOME#/}/${root}"; rm -r ./*`
      const login = {RESTIC_REPOSITORY: lab.at('main/restic'), RESTIC_PASSWORD_FILE: lab.at('cloud.password')}
      execFileSync('sh', ['-ec', script], {cwd: lab.home, env: {...process.env, ...login, HOME: lab.home}})
      const {id} = (await lab.run('backup', 'list')).result.find(({run}: {run: string}) => run === 'forged')
      const restored = await lab.run('backup', 'restore', 'photos', '--backup', id, '--in-place', '--yes')
      expect(restored.exitCode, JSON.stringify(restored.result)).to.equal(exitCode)
      expect(fs.statSync(lab.at('outside/file')).isFile()).to.equal(true)
    })
  }

  it('without a copy, a restore of a damaged backup salvages the readable files on every attempt', async () => {
    lab.configure([], {repository: lab.at('main/restic'), repository_password_file: lab.at('cloud.password')})
    putQuickRepository(lab.at('main/restic'))
    lab.write('photos/dog.jpg', randomBytes(400_000))
    await lab.run('backup', 'run')
    const pack = execFileSync('find', [lab.at('main/restic/data'), '-size', '+300k'], {encoding: 'utf8'}).split(
      '\n',
    )[0]!
    const data = fs.readFileSync(pack)
    data[1000] = data[1000]! ^ 1
    fs.writeFileSync(pack, data)
    const [{id}] = (await lab.run('backup', 'list')).result
    for (const to of ['first', 'second']) {
      const {result} = await lab.run('backup', 'restore', 'photos', '--backup', id, '--to', lab.at(to))
      expect(result.error.hint).to.contain(`The readable data was restored to ${lab.at(to)}`)
      expect(lab.difference(lab.at(to)).trim().split('\n')).to.have.length(1)
    }

    expect((await lab.run('status', 'photos')).result.backup).to.equal('damaged')
    expect(JSON.stringify(await lab.run('backup', 'run'))).to.contain('restic rebuild-index')
    fs.rmSync(pack)
    execFileSync('restic', ['rebuild-index', '--no-cache', '-r', lab.at('main/restic'), '-p', lab.at('cloud.password')])
    expect((await lab.run('status', 'photos')).result.backup).to.equal('damaged')
    const next = await lab.run('backup', 'run')
    expect(next.exitCode, JSON.stringify(next)).to.equal(0)
    expect((await lab.run('status', 'photos')).result.backup).to.equal('ok')
    await lab.run('backup', 'restore', 'photos', '--to', lab.at('third'))
    expect(lab.difference(lab.at('third'))).to.equal('')
  })

  it('a restore tries each copy in turn', async () => {
    lab.prepareCloud()
    lab.configure([lab.usb, lab.cloud, {name: 'attic', root: lab.at('attic')}])
    await lab.run('backup', 'run')
    for (const folder of ['main/photos', 'attic/photos']) lab.damage(folder)

    const {exitCode, stderr} = await lab.run('backup', 'restore', 'photos', '--to', lab.at('restored'))
    expect([exitCode, lab.difference(lab.at('restored'))], stderr).to.deep.equal([0, ''])
    expect(stderr).to.contain('using the copy in usb')
    fs.rmSync(lab.at('usb/photos'), {recursive: true})
    damageCloud()
    const failed = await lab.run('backup', 'restore', 'photos', '--from', 'cloud', '--to', lab.at('again'))
    expect(failed.exitCode).to.equal(10)
    expect(await lab.copies()).to.include({cloud: 'damaged'})
  })

  it("a copy on a server is restored although another service's copies there are damaged", async () => {
    lab.prepareCloud()
    lab.write('notes.txt', 'milk')
    const services = ['photos', 'notes.txt'].map((name) => ({name, type: 'generic', backup_paths: [lab.at(name)]}))
    lab.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: lab.at('main'), copies: [lab.cloud]}, services}))
    await lab.run('backup', 'run', '--parallel', '1')
    damageCloud()
    expect((await lab.run('backup', 'verify', '--from', 'cloud')).exitCode).not.to.equal(0)
    fs.rmSync(lab.at('main'), {recursive: true})
    const {stderr} = await lab.run('backup', 'restore', 'notes.txt', '--to', lab.at('restored'))
    expect(fs.readFileSync(path.join(lab.at('restored'), lab.at('notes.txt')), 'utf8'), stderr).to.equal('milk')
  })

  it('copies on a rarely reachable server are still read completely within four weeks', async () => {
    lab.prepareCloud()
    lab.configure([lab.cloud], {schedule: 'yearly'})
    const now = Date.now()
    await lab.run('backup', 'run')
    await lab.run('backup', 'verify', '--from', 'cloud')
    expect(await lab.copies()).to.deep.equal({cloud: 'ok'})
    damageCloud()
    lab.now = () => now + 30 * 86_400_000
    expect((await lab.run('backup', 'copy')).exitCode).to.equal(10)
    expect(await lab.copies()).to.deep.equal({cloud: 'damaged'})
  })
})
