import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {parse} from 'yaml'
import {variablesOf} from '../../../src/autopilot/core/config-context.js'
import {parseNodeFiles, withoutSecrets} from '../../../src/autopilot/restore/bundle/node-files.js'
import {kitYaml, readKit} from '../../../src/autopilot/restore/kit/file.js'
import {destinationConfig, installSsh, writeFiles} from '../../../src/autopilot/restore/recover/working-config.js'
import type {AppEnvironment} from '../../../src/config/locations.js'
import {PRINT_FILES} from '../../../src/domain/shell/node-commands.js'
import {BackupRepository} from '../../../src/repositories/storage/backups.js'
import {PROGRAM, RUNTIME} from '../../helpers/cli/program.js'
import {answer} from '../../helpers/cli/transcript.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {expectErr, expectOk} from '../../helpers/result.js'

describe('the recovery bundle and the kit', () => {
  const homelab: Fixture = useHomelab({defaults: () => ({...on('old'), cwd: homelab.folder.path})})
  const at = (name: string): string => path.join(homelab.folder.path, name)
  const on = (machine: string) => ({configDir: at(machine), env: {HOME: at(`${machine}/home`)}})
  beforeEach(() => {
    for (const name of ['old', 'new', 'photos']) fs.mkdirSync(at(name))

    fs.writeFileSync(at('photos/cat.jpg'), 'cat')
    configure()
  })

  function configure(backup: object = {}): void {
    const copies = [{name: 'usb', root: at('usb'), services: ['photos']}]
    const config = {
      backup: {root: at('main'), compression: false, copies, ...backup},
      notifications: [{type: 'slack', url: 'https://hooks.example.org/SECRET', on: 'restore_test_success'}],
      services: [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}],
    }
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), `# SECRET\n${JSON.stringify(config)}`, {mode: 0o600})
  }

  const archives = (root: string): string[] =>
    fs
      .readdirSync(at(`${root}/_cluster`))
      .filter((name) => name.endsWith('.tar'))
      .map((name) => at(`${root}/_cluster/${name}`))

  afterEach(() => sinon.restore())

  it('stores a bundle without secrets at plain destinations, and again only after a change', async () => {
    await homelab.run('autopilot backup run photos')
    await homelab.run('autopilot backup run')
    expect(archives('usb')).to.have.length(1)
    expect(fs.readFileSync(archives('usb')[0]!, 'utf8'))
      .to.contain('notifications.0.url')
      .and.not.contain('SECRET')
    configure({schedule: '04:00'})
    await homelab.run('autopilot backup run photos')
    expect([archives('main').length, archives('usb').length]).to.deep.equal([2, 2])
    expect((await homelab.run('autopilot status')).stderr).not.to.contain('recovery')

    fs.rmSync(at('usb/_cluster'), {recursive: true})
    const {stderr, stdout} = await homelab.run('autopilot status', {exitCode: 10})
    expect(stdout + stderr).to.contain('usb has no recovery bundle')
    await homelab.run('autopilot backup copy _cluster --to usb')
    expect((await homelab.run('autopilot status')).stderr).not.to.contain('recovery')
  })

  it('stores no notes of guests at plain destinations, and diff does not call them new', async () => {
    const lab = {configDir: homelab.folder.path}
    await homelab.run('vm set db --description SECRET', lab)
    await homelab.run('proxmox backup run db --storage nas', lab)
    const backup = {root: at('main'), storage: 'nas', compression: false}
    const services = [{name: 'db', type: 'vm'}]
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services}))
    await homelab.run('autopilot backup run', lab)
    expect(fs.readFileSync(archives('main').at(-1)!, 'utf8'))
      .to.contain('name: db')
      .and.not.contain('SECRET')
    expect((await homelab.run('autopilot diff --since 1s', lab)).stdout).not.to.contain('SECRET')
  })

  it("records the exclude-path of a node's vzdump.conf, so that a recovery reports it", async () => {
    sinon.stub(BackupRepository.prototype, 'defaults').returns(okAsync({excludePath: ['/var/lib/docker']}))
    const backup = {root: at('main'), storage: 'nas', compression: false}
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify({backup, services: [{name: 'dns', type: 'lxc'}]}))
    await homelab.run('autopilot backup run _cluster', {configDir: homelab.folder.path})
    expect(fs.readFileSync(archives('main').at(-1)!, 'utf8')).to.match(/"excludedPaths": \[\s*"\/var\/lib\/docker"/)
  })

  it('stores its bundle again, once, after a trial of the kit has stored a newer one', async () => {
    await homelab.run('autopilot backup run')
    await homelab.run('autopilot recovery-kit --yes --to kit.yaml')
    await homelab.run(`autopilot recover --kit kit.yaml --yes --map folder:${at('photos')}=${at('trial')}`, on('new'))
    await homelab.run('autopilot backup run', on('new'))
    await homelab.run('autopilot backup run')
    const stored = archives('main')
    await homelab.run('autopilot backup run')
    expect(archives('main')).to.deep.equal(stored)

    for (const name of ['old', 'new', 'photos', 'trial']) fs.rmSync(at(name), {recursive: true})

    await homelab.run('autopilot recover --kit kit.yaml --yes', on('replacement'))
    expect(fs.readFileSync(at('photos/cat.jpg'), 'utf8')).to.equal('cat')
  })

  it('every command that chooses a copy names the destination that it could not list', async () => {
    await homelab.run('autopilot backup run')
    fs.rmSync(at('photos'), {recursive: true})
    fs.renameSync(at('main'), at('unplugged'))
    for (const line of ['backup files photos', 'restore photos --to out', 'backup test photos']) {
      const {stderr, stdout} = await homelab.run(`autopilot ${line}`)
      expect(stdout + stderr, line).to.match(/a newer backup may exist: .*main/)
    }

    fs.writeFileSync(at('main'), 'not a folder')
    expect((await homelab.run('autopilot recover --from usb --dry-run')).stdout).to.match(
      /a newer backup may exist: .*main/,
    )
  })

  it('the kit names the share that holds the backups', async () => {
    await homelab.run('autopilot backup run')
    const read = sinon.stub(fs, 'readFileSync').callThrough()
    read.withArgs('/proc/self/mounts').returns(`nas.lan:/backups ${at('usb')} nfs4 rw 0 0`)
    try {
      const {stdout} = await homelab.run('autopilot recovery-kit --yes')
      expect(stdout).to.contain(`the share nas.lan:/backups (nfs4). Before a recovery, mount it at ${at('usb')}.`)
    } finally {
      read.restore()
    }
  })

  it('stores the first bundle before the first backup starts', async () => {
    const photos = {
      name: 'photos',
      type: 'generic',
      backup_paths: [at('photos')],
      pre: `ls ${at('main/_cluster')}/*.tar`,
    }
    const config = {backup: {root: at('main'), compression: false}, services: [photos]}
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify(config))
    await homelab.run('autopilot backup run')
    expect(archives('main')).to.have.length(1)
  })

  it('reminds of the kit only when a new one would differ', async () => {
    await homelab.run('autopilot recovery-kit --yes')
    await homelab.run('autopilot backup run')
    configure({schedule: '04:00'})
    expect((await homelab.run('autopilot status')).stderr).not.to.contain('recovery-kit')
    configure({copies: [{name: 'usb', root: at('other'), services: ['photos']}], root: at('moved')})
    await homelab.run('autopilot backup run')
    expect((await homelab.run('autopilot status')).stderr).to.contain('the printed recovery kit is outdated')
    await homelab.run('autopilot recovery-kit --yes')
    expect((await homelab.run('autopilot status')).stderr).not.to.contain('recovery-kit')
    await homelab.run('autopilot recovery-kit --yes --destination attic', {exitCode: 5})
  })

  it('recovers from the kit on an empty machine, and refuses a bundle that it cannot verify', async () => {
    await homelab.run('autopilot backup run')
    await homelab.run('autopilot recovery-kit --yes --destination usb --to kit.yaml')
    expect(fs.statSync(at('kit.yaml')).mode & 0o077).to.equal(0)
    const key = fs.readFileSync(at('old/secrets/backup-key'), 'utf8')
    for (const name of ['old', 'main', 'photos']) fs.rmSync(at(name), {recursive: true})

    fs.renameSync(at('usb'), at('mounted'))
    expect((await homelab.run('autopilot recover --kit kit.yaml --yes', {...on('new'), exitCode: 5})).stderr)
      .to.contain('no recovery bundle (config backup) found')
      .and.contain('Check the recovery kit')
    expect(
      (await homelab.run('autopilot recover --from mounted --yes', {...on('new'), exitCode: 8})).stderr,
    ).to.contain('cannot verify the signature')

    const typed = fs.readFileSync(at('kit.yaml'), 'utf8').replaceAll(at('usb'), at('mounted'))
    fs.writeFileSync(at('kit.yaml'), typed)
    await homelab.run('autopilot recover --kit kit.yaml --yes', on('new'))
    expect(fs.readFileSync(at('photos/cat.jpg'), 'utf8')).to.equal('cat')
    expect(fs.readFileSync(at('new/secrets/backup-key'), 'utf8')).to.equal(key)
    const installed = parse(fs.readFileSync(at('new/homelab-autopilot.yaml'), 'utf8'))
    expect(installed.backup.copies[0].root).to.equal(at('mounted'))
  })

  describe('if only a copy has survived', () => {
    beforeEach(async () => {
      await homelab.run('autopilot backup run')
      await homelab.run('autopilot recovery-kit --yes --destination usb --to kit.yaml')
      for (const name of ['old', 'main', 'photos']) fs.rmSync(at(name), {recursive: true})
    })

    async function expectBackupsIn(root: string): Promise<void> {
      await homelab.run('autopilot backup run', on('new'))
      await homelab.run('autopilot status', on('new'))
      expect(fs.readdirSync(at(root))).to.include('photos')
      expect(fs.existsSync(at('main'))).to.equal(false)
    }

    it('recover --map replaces the lost backup folder, but not with the folder of the copy', async () => {
      const recover = `autopilot recover --kit kit.yaml --yes --map folder:${at('main')}`
      expect((await homelab.run(`${recover}=usb`, {...on('new'), exitCode: 2})).stderr).to.contain(
        `it overlaps with ${at('usb')}`,
      )
      expect((await homelab.run(`${recover}=disk`, on('new'))).stdout).not.to.contain('Reconnect or replace')
      await expectBackupsIn('disk')
    })

    it('recover asks for a new backup folder until it is outside the recovered files', async () => {
      const answers = ['y', at('photos/backups'), at('disk'), 'y', 'n']
      const argv = ['autopilot', 'recover', '--kit', at('kit.yaml')]
      const {stderr, stdout} = await answer(homelab.cluster, argv, {configDir: at('new')}, answers)
      expect(stdout + stderr).to.contain('overlaps')
      await expectBackupsIn('disk')
    })
  })

  it("moves folders to the new user's home or a chosen path, and continues their history", function () {
    this.timeout(300_000)
    // The home folder is read once in each process.
    function as(user: 'new' | 'old', line: string, exitCode = 0): string {
      const env = {PATH: process.env['PATH'], HOME: at(user), HOMELAB_CONFIG_DIR: at(user)}
      const words = [PROGRAM, 'autopilot', ...line.split(' ')]
      const {status, stderr, stdout} = spawnSync(RUNTIME, words, {cwd: homelab.folder.path, env, encoding: 'utf8'})
      expect(status, `${line}\n${stdout}${stderr}`).to.equal(exitCode)
      return stdout + stderr
    }

    fs.mkdirSync(at('old/letters'))
    fs.writeFileSync(at('old/letters/tax'), 'tax')
    const services = [{name: 'files', type: 'generic', backup_paths: [at('old/letters'), at('photos')]}]
    const backup = {root: at('usb/backups'), backend: 'files', compression: false}
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify({backup, services}))
    as('old', 'backup run')
    as('old', 'recovery-kit --yes --to kit.yaml')
    fs.rmSync(at('old'), {recursive: true})
    fs.renameSync(at('usb'), at('mounted'))

    const recover = 'recover --kit kit.yaml --from mounted --yes'
    expect(as('new', `${recover} --dry-run`)).to.contain('Existing files that will be kept')
    expect(fs.existsSync(at('new/homelab-autopilot.yaml'))).to.equal(false)
    // A retry with another path must also update the installed config file.
    as('new', `${recover} --map folder:${at('photos')}=~/mistake`)
    for (const name of ['letters', 'mistake']) fs.rmSync(at(`new/${name}`), {recursive: true})

    const output = as('new', `${recover} --map folder:${at('photos')}=~/pictures`)
    expect(output)
      .to.contain(`to ${at('new/letters')}`)
      .and.contain(`to ${at('new/pictures')}`)
    expect(fs.readFileSync(at('new/letters/tax'), 'utf8')).to.equal('tax')
    expect(fs.existsSync(at('old'))).to.equal(false)

    fs.writeFileSync(at('new/pictures/cat.jpg'), 'edited')
    expect(as('new', 'backup restore files --in-place --dry-run')).to.contain(at('new/pictures/cat.jpg'))
    fs.rmSync(at('new/pictures/cat.jpg'))
    as('new', 'backup restore files --yes')
    expect(fs.readFileSync(at('new/pictures/cat.jpg'), 'utf8')).to.equal('cat')
    expect(as('new', 'backup run')).not.to.match(/removed|missing/)
    as('new', 'status')
    expect(JSON.parse(as('new', 'backup list files --json'))).to.have.length(2)
  })

  it('puts the config and the backup storages into the kit if no destination can hold a bundle', async () => {
    const config = {backup: {storage: 'nas'}, services: [{name: 'dns', type: 'lxc'}]}
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify(config))
    await homelab.run('autopilot recovery-kit --yes --to kit.yaml')
    const kit = expectOk(readKit(at('kit.yaml')))
    expect(kit.config).to.have.keys('homelab-autopilot.yaml')
    expect(kit).not.to.have.property('guests')
    expect(fs.readFileSync(at('kit.yaml'), 'utf8')).to.contain('ssh-copy-id root@ADDRESS')
    expect(kit.storages?.map(({storage}) => storage)).to.include('nas')
    expect((await homelab.run('autopilot drill recover', {exitCode: 5})).stderr).to.contain(
      'no destination holds a recovery bundle',
    )
  })

  it('prints no logins from the shell that the destination does not use', async () => {
    fs.writeFileSync(at('old/password'), 'horse', {mode: 0o600})
    configure({copies: [{name: 'cloud', repository: 'b2:bucket', repository_password_file: 'password'}]})
    const env = {AWS_SECRET_ACCESS_KEY: 'for work', B2_ACCOUNT_KEY: 'for backups'}
    const {stdout} = await homelab.run('autopilot recovery-kit --yes', {env})
    expect(stdout).to.contain('for backups').and.not.contain('for work')
  })

  it('prints only the rclone remotes that the destination uses, and says what a finder of the kit could do', async () => {
    const remotes = '[work]\ntype = drive\ntoken = for work\n[b2]\ntype = b2\nkey = for backups\n'
    fs.writeFileSync(at('rclone.conf'), `${remotes}[safe]\ntype = crypt\nremote = b2:lab\n`)
    fs.writeFileSync(at('old/password'), 'horse', {mode: 0o600})
    configure({copies: [{name: 'cloud', repository: 'rclone:safe:', repository_password_file: 'password'}]})
    const env = {
      RCLONE_CONFIG: at('rclone.conf'),
      AWS_SECRET_ACCESS_KEY: 'for work',
      RCLONE_CONFIG_WORK_TOKEN: 'for work',
    }
    const {stdout} = await homelab.run('autopilot recovery-kit --yes', {env})
    expect(stdout).to.contain('for backups').and.contain('remote = b2:lab').and.not.contain('for work')
    expect(stdout)
      .to.contain('can read all backups at cloud, and delete them')
      .and.contain('can get every secret that your config file refers to')
      .and.contain('can sign forged backups')
  })

  it('can remove the SSH settings of a mistyped kit, and keeps those of the user', () => {
    const ssh = {config: 'Host attic\n  port 2223\n', known_hosts: 'attic ssh-ed25519 TYPO\n', key: 'TYPO\n'}
    fs.mkdirSync(at('.ssh'))
    fs.writeFileSync(at('.ssh/config'), 'Host mine\n')
    const remove = expectOk(installSsh({destination: 'attic', ssh}, {home: homelab.folder.path} as AppEnvironment))
    expect(fs.readdirSync(at('.ssh'))).to.have.members(['attic.key', 'config', 'known_hosts'])
    expectOk(remove())
    expect(fs.readdirSync(at('.ssh'))).to.deep.equal(['config'])
    expect(fs.readFileSync(at('.ssh/config'), 'utf8')).to.equal('Host mine\n')
  })

  it('says how to pass the password of a local repository to --from', async () => {
    fs.mkdirSync(at('disk/keys'), {recursive: true})
    fs.writeFileSync(at('disk/config'), '')
    expect((await homelab.run('autopilot recover --from disk --yes', {...on('new'), exitCode: 78})).stderr).to.contain(
      'Set RESTIC_PASSWORD',
    )
  })

  it('reads back a login with any characters and files', () => {
    const variables = {RESTIC_REST_USERNAME: `o'hara`, RESTIC_REST_PASSWORD: 'a\'b"#$d\\n', AWS_PROFILE: '007'}
    const content = {
      repository: 'rest:https://attic/',
      password: `a'b"c: $e\${f} #ü`,
      variables,
      files: {RCLONE_CONFIG: '[drive]\n'},
    }
    fs.writeFileSync(at('kit.yaml'), kitYaml(content))
    const kit = expectOk(readKit(at('kit.yaml')))
    expect(kit).to.deep.equal(content)
    const {files, keys} = destinationConfig(kit)
    expectOk(writeFiles(homelab.folder.path, files, 'keep', {unique: () => 'x'} as AppEnvironment))
    const reading = {file: at('config.yaml'), home: homelab.folder.path, env: {}, timeZone: 'UTC'}
    const {RCLONE_CONFIG: file = '', ...read} = expectOk(variablesOf(keys['environment_file']!, reading)())
    expect([read, fs.readFileSync(file, 'utf8')]).to.deep.equal([variables, '[drive]\n'])
  })

  it('reads the system files that exist, and removes their secrets for a plain destination', () => {
    fs.writeFileSync(
      at('fstab'),
      '//nas/a /mnt cifs user=me,password=SECRET,ro\ndeb https://me:SECRET@example.org/ a\n',
    )
    const output = execFileSync('sh', ['-c', PRINT_FILES, 'sh', at('fstab'), at('missing'), at('photos'), at('new')])
    const files = withoutSecrets(parseNodeFiles('pve1', `${output.toString()}/etc/corosync/authkey AAAA\n/../x AAAA\n`))
    expect(files.map(({base64}) => atob(base64))).to.deep.equal([
      '//nas/a /mnt cifs user=me,password=REMOVED,ro\ndeb https://me:REMOVED@example.org/ a\n',
      'cat',
    ])
  })

  it('names the mistake in a retyped kit without quoting a secret', () => {
    for (const [text, problem] of [
      ['folder: /mnt\npasword: SECRET', 'unknown key pasword'],
      ['folder: /mnt\nsigning_key: SECRET', 'must have 43'],
      ['folder: /mnt\npassword: "SECRET', 'line 2'],
      ['password: SECRET', 'no "folder" or "repository" line'],
      ['config: {../.bashrc: SECRET}', 'invalid value'],
    ] as const) {
      fs.writeFileSync(at('kit.yaml'), text)
      expect(expectErr(readKit(at('kit.yaml'))).message)
        .to.contain(problem)
        .and.not.contain('SECRET')
    }
  })
})
