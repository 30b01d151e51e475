import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {parse} from 'yaml'
import {EXIT_CODES} from '../../src/domain/failure.js'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {HOMELAB} from '../helpers/cli/program.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {PtySession} from '../helpers/terminal/pty.js'

const CONFIG = 'settings/homelab-autopilot.yaml'
const PASSWORD = 'the password of the owner'

describe('moving in with a repository that plain restic has filled', () => {
  let folder: ConfigFolder
  const at = (name: string): string => path.join(folder.path, name)
  const backupSettings = () => parse(folder.read(CONFIG)).backup

  async function autopilot(line: string, exitCode = 0) {
    const outcome = await runCommand(['autopilot', ...line.split(' ')], {configDir: at('settings'), cwd: folder.path})
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
    return outcome
  }

  const rows = async (line: string, exitCode = 0): Promise<Record<string, unknown>[]> =>
    JSON.parse((await autopilot(`${line} --json`, exitCode)).stdout)

  function restic(...args: string[]): string {
    const login = ['--repo', at('old'), '--password-file', at('password'), '--no-cache']
    return execFileSync('restic', [...login, ...args], {cwd: folder.path, encoding: 'utf8'})
  }

  const snapshotIds = (): string[] => JSON.parse(restic('snapshots', '--json')).map(({id}: {id: string}) => id)

  beforeEach(() => {
    folder = new ConfigFolder()
    folder.write('home/photos/cat.txt', 'a cat')
    folder.write('password', PASSWORD, 0o600)
    restic('init')
  })
  afterEach(() => folder.remove())

  it("finds and restores an old file, and keeps all of the owner's snapshots through pruning and removal", async () => {
    folder.write('home/photos/dog.txt', 'a dog')
    folder.write('home/mail/dog.eml', 'a letter')
    const tags = ['--tag', 'homelab,format=tar,sha256=0']
    restic('backup', '--time', '2020-01-01 03:00:00', '--host', 'attic', ...tags, at('home'))
    restic('backup', '--time', '2020-01-02 03:00:00', at('home/mail'))
    fs.rmSync(at('home/photos/dog.txt'))
    restic('backup', '--time', '2020-01-03 03:00:00', '--host', 'a\u001B[2Jb', 'home/photos')
    const owned = snapshotIds()
    const [oldest, , relative] = owned as [string, string, string]

    await autopilot('init --yes --folder home/photos --root old --password-file password')
    fs.mkdirSync(at('usb'))
    await autopilot('add copy ./usb --no-encrypt')
    expect((await rows('backup list')).map(({from, id, isExternal}) => [id, from, isExternal])).to.deep.equal([
      [relative, 'restic (not ours)', true],
      [oldest, 'restic on attic (not ours)', true],
    ])
    await autopilot('restore photos --to default', EXIT_CODES['not-found'])

    folder.write(CONFIG, folder.read(CONFIG).replace(/retention: \{.*\}/, 'retention: {keep_last: 1}'), 0o600)
    await autopilot('backup run')
    await autopilot('backup run')
    expect(snapshotIds()).to.include.members(owned)
    const ours = (await rows('backup list')).filter(({isExternal}) => isExternal === undefined)
    expect(ours.map(({place = 'primary', state}) => `${place} ${state}`)).to.deep.equal([
      'primary ok',
      'usb ok',
      'usb ok',
    ])

    const found = await rows('backup find dog')
    expect(found).to.have.length(1)
    expect(found[0]).to.include({backup: oldest, isDeleted: true, isExternal: true, path: at('home/photos/dog.txt')})

    const id = oldest.slice(0, 8)
    await autopilot(`restore photos --backup ${id} --in-place --yes`, EXIT_CODES.usage)
    await autopilot(`backup delete photos --backup ${id} --yes`, EXIT_CODES['not-found'])
    await autopilot(`restore photos --backup ${id} --path dog.txt --to one`)
    expect(folder.read('one/dog.txt')).to.equal('a dog')
    await autopilot(`restore photos --backup ${id} --to all`)
    expect(folder.read(path.join('all', at('home/photos/dog.txt')))).to.equal('a dog')

    await autopilot('remove photos --delete-backups --yes')
    expect(snapshotIds()).to.include.members(owned)
    restic('check', '--read-data')
  })

  it('names the snapshots of other paths, and searches and restores them by their ID', async () => {
    folder.write('userdata/photos/wedding.txt', 'a wedding')
    restic('backup', at('userdata/photos'))
    const id = snapshotIds()[0]!.slice(0, 8)
    const init = await autopilot('init --yes --folder home/photos --root old --password-file password')
    await autopilot('backup run')
    for (const {stderr} of [init, await autopilot('backup list'), await autopilot('backup find wedding')]) {
      expect(stderr)
        .to.contain(`${at('userdata/photos')} in 1 restic snapshot`)
        .and.to.contain(`--backup ${id}`)
    }

    const file = at('userdata/photos/wedding.txt')
    expect(await rows(`backup find wedding --backup ${id}`)).to.have.nested.property('[0].path', file)
    await autopilot('backup find wedding --backup 00000000', EXIT_CODES['not-found'])
    await autopilot(`restore photos --backup ${id} --yes`, EXIT_CODES.usage)
    await autopilot(`restore photos --backup ${id} --path ${file} --to one`)
    await autopilot(`restore photos --backup ${id} --to all`)
    expect([folder.read('one/wedding.txt'), folder.read(`all${file}`)]).to.deep.equal(['a wedding', 'a wedding'])
  })

  it('says where it has copied the password, and names that file when the password has changed', async () => {
    const {stderr} = await autopilot('init --yes --folder home/photos --root old --password-file password')
    const copy = backupSettings().repository_password_file
    expect(stderr).to.contain(`copied the repository password to ${copy}`)

    folder.write('new', 'a new password', 0o600)
    restic('key', 'passwd', '--new-password-file', at('new'))
    const failed = await runCommand(['autopilot', 'backup', 'run', 'photos'], {configDir: at('settings')})
    expect(failed.stdout + failed.stderr).to.contain(`read from ${copy}`)
  })

  describe('whose data nobody has read', () => {
    const status = async (exitCode = 0) => (await rows('status', exitCode))[0]!
    const states = async () => (await rows('backup list')).filter((row) => !row['isExternal']).map(({state}) => state)

    /** Saves a photo with plain restic. The address `local:` makes the repository count as remote. */
    function inherit(backup: object): void {
      fs.writeFileSync(at('home/photos/large.jpg'), randomBytes(500_000))
      restic('backup', at('home/photos'))
      const services = [{name: 'photos', type: 'generic', backup_paths: [at('home/photos')]}]
      folder.write(CONFIG, JSON.stringify({backup, services}), 0o600)
    }

    const login = (prefix: string) => ({repository: prefix + at('old'), repository_password_file: at('password')})

    function damagePhoto(): void {
      const files = fs.globSync(at('old/data/*/*'))
      const pack = files.find((file) => fs.statSync(file).size > 100_000)!
      fs.chmodSync(pack, 0o600)
      fs.writeFileSync(pack, fs.readFileSync(pack).fill(0, 50_000, 54_096))
    }

    it('finds old damage in a local repository with the first backup, whatever the budget', async () => {
      inherit({...login(''), read_back: 0})
      damagePhoto()
      await autopilot('backup run photos', EXIT_CODES['check-failed'])
      expect(await states()).to.deep.equal(['damaged'])
    })

    it('leaves backups in a remote repository unverified until it is read, and prunes them meanwhile', async () => {
      inherit({...login('local:'), read_back: 0, retention: {keep_last: 1}})
      const {stdout} = await autopilot('backup run')
      expect(stdout).to.match(
        /unverified: .* 0% has been read.*\(\d+(\.\d+)? KiB\):\s+homelab autopilot backup verify photos/,
      )
      await autopilot('backup run')
      expect(await states()).to.deep.equal(['unverified'])
      const unread = await status(EXIT_CODES['check-failed'])
      expect(unread).to.include({backup: 'unverified', state: 'unknown'})
      expect(unread['findings']).to.have.length(1).and.to.have.nested.property('[0].kind', 'slow-read-back')

      await autopilot('backup verify photos')
      expect(await status())
        .to.include({backup: 'ok', state: 'ok'})
        .and.not.to.have.property('findings')
    })

    it('counts an unverified copy as made, and finds its damage when it is read', async () => {
      inherit({root: at('backups'), backend: 'restic', copies: [{name: 'far', ...login('local:'), read_back: 0}]})
      damagePhoto()
      await autopilot('backup run')
      expect((await autopilot('backup copy photos')).stdout).to.contain('is already in far')
      expect(await status(EXIT_CODES['check-failed'])).to.have.nested.property('copies[0].state', 'unverified')

      await autopilot('backup verify photos --from far', EXIT_CODES['check-failed'])
      expect(await states()).to.deep.equal(['ok', 'damaged'])
    })
  })

  it('refuses an existing repository without its password, and names the flag', async () => {
    folder.write('wrong', 'another password', 0o600)
    const init = 'init --yes --folder home/photos'
    for (const [line, text] of [
      [`${init} --root old`, '--password-file FILE'],
      [`${init} --root local:${at('old')}`, '--password-file FILE'],
      [`${init} --root new --copy-to ./old`, '--copy-password-file FILE'],
      ['add folder home/photos --root old --skip-test', '--password-file FILE'],
      ['add folder home/photos --root old --password-file wrong', 'does not open'],
    ] as const) {
      expect((await autopilot(line, EXIT_CODES.conflict)).stderr).to.contain(text)
    }

    expect(fs.existsSync(at(CONFIG))).to.equal(false)
  })

  it('saves a URL as the repository, and refuses an SSH address without sftp:', async () => {
    const {stderr} = await autopilot('add folder home/photos --root me@nas:/restic', EXIT_CODES.usage)
    expect(stderr).to.contain('sftp:me@nas:/restic')

    await autopilot(`add folder home/photos --root local:${at('new')}`)
    expect(backupSettings())
      .to.include({repository: `local:${at('new')}`})
      .and.not.to.have.property('root')
    await autopilot('backup run')
    expect(fs.existsSync(at('new/keys'))).to.equal(true)
  })

  it('creates no repository inside one that the config file names as its root', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('home/photos')]}]
    folder.write(CONFIG, JSON.stringify({backup: {root: at('old'), backend: 'restic'}, services}), 0o600)
    const {stderr, stdout} = await runCommand(['autopilot', 'backup', 'run'], {configDir: at('settings')})
    expect(stdout + stderr).to.contain('is a restic repository itself')
    expect(fs.existsSync(at('old/restic/config'))).to.equal(false)
  })

  it('asks for the password in a terminal until it opens the repository', async () => {
    const env = {HOME: folder.path, HOMELAB_CONFIG_DIR: at('settings'), PATH: process.env['PATH'] ?? '', TERM: 'xterm'}
    const line = `${HOMELAB} autopilot add folder ${at('home/photos')} --root ${at('old')}`
    const session = new PtySession(line, env, {cols: 200, rows: 40})
    await session.sees(/Password of the existing repository[^]*?\u001B\[\d+G/)
    session.type('wrong\r')
    await session.sees(/does not open[^]*Password of the existing repository[^]*?\u001B\[\d+G/)
    session.type(`${PASSWORD}\r`)
    expect(await session.exited, session.output).to.equal(0)
    expect(backupSettings().repository).to.equal(at('old'))
    expect(fs.readFileSync(backupSettings().repository_password_file, 'utf8').trim()).to.equal(PASSWORD)
  })
})
