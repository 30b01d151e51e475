import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {parse} from 'yaml'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunOptions} from '../../helpers/cli/run-command.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'

const FILE = 'homelab-autopilot.yaml'

describe('autopilot add and autopilot edit', () => {
  let folder: ConfigFolder
  let original: string
  let server: http.Server
  let url: string
  let onRequest: (body: string) => void
  const at = (name: string): string => path.join(folder.path, name)
  const config = () => parse(folder.read(FILE))
  const autopilot = (line: string, options: RunOptions = {}) =>
    runCommand(['autopilot', ...line.split(' ')], {configDir: folder.path, ...options})

  async function succeeds(line: string, options?: RunOptions) {
    const outcome = await autopilot(line, options)
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(0)
    return outcome
  }

  async function isRefused(line: string, exitCode: number, message: string, options?: RunOptions) {
    const before = folder.read(FILE)
    const outcome = await autopilot(line, options)
    expect(outcome.stderr).to.contain(message)
    expect(outcome.exitCode, outcome.stderr).to.equal(exitCode)
    expect(folder.read(FILE)).to.equal(before)
    return outcome
  }

  before(async () => {
    server = http.createServer(async (request, response) => {
      onRequest(await text(request))
      response.writeHead(request.url?.includes('broken') ? 403 : 200).end('{}')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  })
  after(() => void server.close().closeAllConnections())
  beforeEach(() => {
    folder = new ConfigFolder()
    onRequest = () => {}
    original = `# my lab\nbackup:\n  root: ${at('backups')}   # second disk\n`
    folder.write(FILE, original)
    folder.write('photos/cat.txt', 'a cat')
    fs.mkdirSync(at('usb'))
  })
  afterEach(() => folder.remove())

  it('add folder names the snapshot folders that are not excluded, and excludes none without a terminal', async () => {
    folder.write('photos/.snapshots/1/snapshot/cat.txt', 'a cat')
    folder.write('photos/raw/.zfs/snapshot/daily/cat.txt', 'a cat')
    const {stderr} = await succeeds('add folder photos --exclude .zfs')
    expect(stderr).to.contain(`snapshots in ${at('photos/.snapshots')}. To leave them out`)
    expect(config().services[0].exclude).to.deep.equal(['.zfs'])
  })

  it('adds a folder and a USB disk, after which the suggested command backs up and copies', async () => {
    await succeeds('add folder photos')
    expect(folder.read(FILE)).to.contain(original)
    const added = await succeeds('add copy ./usb --removable --json')
    expect(added.stderr).to.contain(`the same disk as the backups in ${at('backups')}`)
    expect(config().backup.copies).to.deep.equal([{name: 'usb', root: at('usb'), max_age: '10d'}])
    await succeeds(added.json().next.replace('homelab autopilot ', ''))
    await succeeds('backup verify --from usb')
  })

  it('mentions the recovery kit after the first folder and after a copy, but not after further folders', async () => {
    const kit = 'homelab autopilot recovery-kit'
    expect((await succeeds('add folder photos --skip-test')).stdout).not.to.contain(kit)
    expect((await succeeds('add copy ./usb --skip-test')).stdout).to.contain(kit)
    fs.rmSync(at(FILE))
    expect((await succeeds('add folder photos --root backups --skip-test')).stdout).to.contain(kit)
  })

  it('remembers the disk of a new copy destination, so that an empty mount point gets no copies', async () => {
    await succeeds('add folder photos')
    await succeeds('add copy ./usb')
    fs.renameSync(at('usb'), at('unplugged'))
    fs.mkdirSync(at('usb'))
    await autopilot('backup run')
    expect(fs.readdirSync(at('usb'))).to.deep.equal([])
  })

  it('refuses missing and duplicate folders and destinations, and leaves the config file unchanged', async () => {
    await succeeds('add folder photos')
    await isRefused('add folder', 2, 'PATH')
    await isRefused('add folder missing', 5, 'does not exist')
    await isRefused('add folder photos --name other', 6, 'already belongs to the service photos')
    await isRefused('add folder usb --name photos', 6, '--name')
    await isRefused('add copy ./missing', 5, 'does not exist')
    await isRefused('add copy ./backups', 6, 'holds the primary backups')
    await isRefused('add copy ./photos/cat.txt', 8, 'cat.txt')
    await isRefused('add copy ./usb --max-age soon', 2, '--max-age')
    const {stderr} = await isRefused('add copy rest:https://me:hunter22@nas/', 2, '--environment-file')
    expect(stderr).not.to.contain('hunter22')
  })

  it('refuses to put unencrypted copies into a restic repository', async () => {
    await succeeds('add folder photos')
    fs.mkdirSync(at('usb/keys'))
    fs.writeFileSync(at('usb/config'), '')
    await isRefused('add copy ./usb', 6, '--password-file FILE')
  })

  it('refuses a destination inside the files to back up or around them, also through a link', async () => {
    fs.mkdirSync(at('photos/2025'))
    fs.symlinkSync(at('photos/2025'), at('link'))
    folder.write('usb/music/song.txt', 'a song')
    await succeeds('add folder photos')
    await isRefused('add copy ./', 2, `it contains ${at('photos')}`)
    await isRefused('add copy ./photos/2025', 2, `it is inside ${at('photos')}`)
    await isRefused('add copy ./link', 2, `it is inside ${at('photos')}`)
    expect(fs.readdirSync(at('photos/2025'))).to.deep.equal([])
    await succeeds('add copy ./usb')
    await isRefused('add folder usb/music', 2, `it contains ${at('usb/music')}`)
    folder.write(FILE, 'backup: {schedule: daily}\nservices: []\n')
    await isRefused('add folder photos --root link', 2, `--exclude ${at('link')}`)
    await succeeds(`add folder photos --root photos/2025 --exclude ${at('photos/2025')}`)
  })

  it('refuses a relative exclude pattern, and shows its absolute path', async () => {
    await isRefused('add folder photos --exclude ./cache', 2, `"${at('photos/cache')}"`)
    await isRefused('add folder photos --exclude ./photos/cache --skip-test', 2, `"${at('photos/cache')}"`)
  })

  it('refuses a folder whose first backup does not fit', async () => {
    const {bavail, bsize} = fs.statfsSync(folder.path)
    fs.truncateSync(at('photos/cat.txt'), 2 * bavail * bsize)
    await isRefused('add folder photos', EXIT_CODES['no-capacity'], 'the first backup needs about')
    await succeeds('add folder photos --skip-test')
    await isRefused('add copy ./usb', EXIT_CODES['no-capacity'], `will not fit in ${at('usb')}`)
    expect(fs.readdirSync(at('usb'))).to.deep.equal([])
  })

  it('creates the config file if add folder is the first command, but only once the folder is accepted', async () => {
    fs.rmSync(at(FILE))
    // Without restic, which the PATH of this machine may have.
    folder.write('bin/.keep', '')
    for (const name of fs.readdirSync('/usr/bin').filter((program) => program !== 'restic')) {
      fs.symlinkSync(`/usr/bin/${name}`, at(`bin/${name}`))
    }

    const options = {env: {PATH: at('bin')}}
    const {exitCode, stderr} = await autopilot('add folder photos --name pics', options)
    expect(stderr).to.contain('homelab autopilot add folder photos --name pics --root ~/backups')
    expect(exitCode).to.equal(2)
    expect((await autopilot('add folder photos --root photos/backups', options)).exitCode).to.equal(2)
    await succeeds('add folder photos --root backups --dry-run', options)
    expect(fs.existsSync(at(FILE))).to.equal(false)

    const added = await succeeds('add folder photos --root backups --json', options)
    expect(added.stderr).to.contain(`is on the same disk as ${at('photos')}`)
    expect(config().backup).to.include({root: at('backups'), backend: 'files'})
    await succeeds(added.json().next.replace('homelab autopilot ', ''), options)
  })

  it('validate --online fails for a destination folder that cannot be written', async () => {
    // A file, because root could write to a read-only folder.
    folder.write(FILE, `backup: {root: ${at('photos/cat.txt')}}\n`)
    const {exitCode, stdout} = await autopilot('validate --online')
    expect(stdout).to.contain(`cannot write to ${at('photos/cat.txt')}`)
    expect(exitCode).to.equal(10)
  })

  it('validate --online fails for a backup folder that cannot be created, but not for an unplugged copy', async () => {
    const [root, usb] = [at('photos/cat.txt/backups'), at('photos/cat.txt/usb')]
    folder.write(FILE, `backup: {root: ${root}, copies: [{name: usb, root: ${usb}, max_age: 10d}]}\n`)
    const {exitCode, stdout} = await autopilot('validate --online')
    expect(stdout).to.contain(`cannot write to ${root}`).and.contain('Mount its disk')
    expect(stdout).not.to.contain(`cannot write to ${usb}`)
    expect(exitCode).to.equal(10)
  })

  it('validate asks to confirm the location of a server, but not of a disk in this machine', async () => {
    const attic = `{name: attic, repository: 'sftp:nas.lan:/copies', repository_password_env: ATTIC}`
    folder.write(FILE, `backup: {root: ${at('backups')}, copies: [{name: usb, root: ${at('usb')}}, ${attic}]}\n`)
    const {stderr} = await succeeds('validate')
    expect(stderr).to.contain('attic would be lost with')
    expect(stderr).not.to.contain('usb would be lost with')
  })

  it('add folder says that the backups will leave out the saved logins', async () => {
    folder.write('photos/config/secrets/home', 'token')
    const options = {configDir: at('photos/config'), cwd: folder.path}
    const line = 'add folder photos --root backups --dry-run'
    expect((await succeeds(line, options)).stderr).to.contain('leave out homelab')
    const excluded = await succeeds(`${line} --exclude ${at('photos/config')}`, options)
    expect(excluded.stderr).not.to.contain('leave out homelab')
  })

  it('refuses a folder that no schedule would back up', async () => {
    folder.write(FILE, `${original}  enabled: false\n`)
    await isRefused('add folder photos', 6, 'backup.enabled')
  })

  it('reuses the generated password of a repository that a failed attempt may have created', async () => {
    const restic = `[ "$1" = version ] && exit\necho "$RESTIC_PASSWORD" >> ${at('passwords')}; exit 1`
    folder.write('bin/restic', `#!/bin/sh\n${restic}\n`, 0o755)
    await autopilot('add copy ./usb --encrypt', {env: {PATH: `${at('bin')}:${process.env['PATH']}`}})
    await succeeds('add copy ./usb --encrypt --skip-test')
    const file = config().backup.copies[0].repository_password_file
    expect(fs.readFileSync(file, 'utf8')).to.equal(folder.read('passwords'))
    expect(fs.readdirSync(at('secrets'))).to.deep.equal([path.basename(file)])
  })

  it('keeps the permissions of the config file, unless it gets a secret', async () => {
    const mode = (): number => fs.statSync(at(FILE)).mode & 0o777
    fs.chmodSync(at(FILE), 0o644)
    await succeeds('add folder photos')
    await succeeds('edit', editor('echo "timezone: UTC" >> "$1"'))
    expect(mode()).to.equal(0o644)
    await succeeds('edit', editor(`echo "notifications: [{type: ntfy, url: '${url}/topic'}]" >> "$1"`))
    expect(mode()).to.equal(0o600)
  })

  it('needs --root for the first folder of a config file without a backup folder', async () => {
    folder.write(FILE, 'backup: {schedule: daily}\n')
    await isRefused('add folder photos', 2, '--root')
    await succeeds('add folder photos --root backups')
    expect(config().backup).to.deep.equal({schedule: 'daily', root: at('backups')})
  })

  it('writes and sends nothing with --dry-run', async () => {
    onRequest = () => expect.fail('a dry run has sent an alert')
    for (const words of ['folder photos', 'copy ./usb', `alert ntfy --server ${url}`]) {
      expect((await succeeds(`add ${words} --dry-run --json`)).json()).to.include({dryRun: true, changed: false})
    }

    expect(folder.read(FILE)).to.equal(original)
    expect(fs.readdirSync(at('usb'))).to.deep.equal([])
    expect(fs.existsSync(at('secrets'))).to.equal(false)
  })

  it('sends a test alert to a new topic on an own ntfy server, and keeps the topic secret', async () => {
    let topic = ''
    onRequest = (body) => void ({topic} = JSON.parse(body))
    const {stderr, stdout} = await succeeds(`add alert ntfy --server ${url}`)
    const [{url_file: file}] = config().notifications
    expect(fs.readFileSync(file, 'utf8')).to.equal(`${url}/${topic}\n`)
    expect(stdout + stderr + folder.read(FILE)).not.to.contain(topic)
    await succeeds('notify ntfy')
    await isRefused(`add alert ntfy --server ${url}`, 6, 'already exists')
  })

  it('add alert refuses the URL of a topic as the ntfy server', async () => {
    await isRefused(`add alert ntfy --server ${url}/my-lab`, 2, 'without a login or topic')
  })

  it('saves neither the channel nor its secret if the test alert fails', async () => {
    const {exitCode, stderr} = await autopilot('add alert slack --url-file -', {stdin: `${url}/broken-secret`})
    expect(exitCode).not.to.equal(0)
    expect(stderr).to.contain('403').and.not.to.contain('broken-secret')
    expect(folder.read(FILE)).to.equal(original)
    expect(fs.existsSync(at('secrets'))).to.equal(false)
  })

  it('saves every line of a list of Apprise URLs', async () => {
    const stdin = 'json://127.0.0.1/phone\njson://127.0.0.1/mail\n'
    expect((await autopilot('add alert apprise --urls-file - --skip-test', {stdin})).exitCode).to.equal(0)
    expect(fs.readFileSync(config().notifications[0].urls_file, 'utf8')).to.equal(stdin)
  })

  it('names the flag that a channel type or check type lacks or does not have', async () => {
    await isRefused('add alert slack', 2, '--url-file')
    await isRefused('add alert slack --url https://example.org/hook', 2, '--url-file')
    await isRefused('add alert email --to me@example.org', 2, '--smtp-host')
    await isRefused('add alert slack --chat-id 1', 2, '--chat-id cannot be used')
    await isRefused('add check web command --new', 2, '--command')
    await isRefused('add check web tcp --new --host web --port high', 2, '--port: invalid value "high"')
  })

  it('adds a passing check to the file in services.d that has the service, but only once', async () => {
    const service = folder.write('services.d/web.yaml', 'name: web # mine\ntype: generic\nbackup: false\n')
    await isRefused(`add check web http --url ${url}/broken`, 10, '403')
    await isRefused(`add check wep http --url ${url}`, 5, 'web')
    await succeeds(`add check web http --url ${url} --expected-status 200,204`)
    expect(parse(fs.readFileSync(service, 'utf8')).health_checks).to.deep.equal([
      {type: 'http', url, expected_status: [200, 204]},
    ])
    await isRefused(`add check web http --url ${url} --expected-status 200,204`, 6, 'already has')
  })

  it('creates the entry of a guest that only guests: all covers when it gets a check', async () => {
    const cluster = await startCluster()
    try {
      folder.write(FILE, 'guests: all\n')
      await succeeds(`add check db http --url ${url}`, {env: cluster.env})
      expect(config().services).to.deep.equal([
        {name: 'db', type: 'vm', vmid: 100, health_checks: [{type: 'http', url}]},
      ])
      await isRefused('add folder photos --name dns --root backups', 6, 'already exists', {env: cluster.env})
    } finally {
      await cluster.stop()
    }
  })

  it('refuses a folder for copies of guests without SSH to the nodes, and accepts it for file backups only', async () => {
    const cluster = await startCluster()
    try {
      folder.write(FILE, `${original}  storage: nas\nguests: all\n`)
      folder.write('bin/ssh', '#!/bin/sh\necho "Permission denied (publickey)." >&2\nexit 255\n')
      fs.chmodSync(at('bin/ssh'), 0o755)
      const options = {env: {...cluster.env, HOMELAB_SIMULATOR_SSH: '1', PATH: `${at('bin')}:${process.env['PATH']}`}}
      await succeeds('add folder photos', options)
      await isRefused('add copy ./usb', 8, 'the simulator cannot transfer backups', {env: cluster.env})
      const {exitCode, stderr} = await autopilot('add copy ./usb', options)
      expect(exitCode).not.to.equal(0)
      expect(stderr).to.match(/cannot copy the backups of VMs and containers to \S+usb: .*Permission denied/)
      expect(stderr).to.contain('ssh-copy-id')
      expect(stderr).to.contain(`add copy ${at('usb')} --service photos`)
      expect([config().backup.copies, fs.readdirSync(at('usb'))]).to.deep.equal([undefined, []])
      await isRefused('add copy ./usb --service fotos', 5, '"fotos" not found', options)
      await succeeds('add copy ./usb --service photos', options)
      await succeeds('backup run photos', options)
      await succeeds('backup copy --to usb', options)
    } finally {
      await cluster.stop()
    }
  })

  it('sets and changes the backup time with autopilot schedule, and keeps comments', async () => {
    expect((await succeeds('schedule --json')).json()).to.include({schedule: '03:30', changed: false})
    await succeeds('schedule 02:00')
    await succeeds('schedule 04:15')
    expect(folder.read(FILE)).to.equal(`${original}  schedule: "04:15"\n`)
    await isRefused('schedule soon', 2, 'invalid schedule "soon"')
    folder.write(FILE, `${original}  schedule: &night '03:00'\nupdates: {schedule: *night}\n`)
    await isRefused('schedule 02:00', 8, 'homelab autopilot edit')
  })

  it('keeps a change that was made to the config file while the new entry was tested', async () => {
    onRequest = () => fs.appendFileSync(at(FILE), 'timezone: UTC\n')
    await succeeds(`add check web http --new --url ${url}`)
    expect(config()).to.have.keys('backup', 'timezone', 'services')
  })

  it('edits the local config file of a deployed autopilot, and suggests deploying it', async () => {
    folder.write('state/deployed/autopilots.json', JSON.stringify([{file: at(FILE), name: 'pilot', digest: ''}]))
    await isRefused('add folder photos', 8, '--host')
    expect((await succeeds(`add alert ntfy --server ${url} --json`)).json().next).to.equal('homelab autopilot deploy')
  })

  it('keeps a linked config file linked, and an approved one approved', async () => {
    const target = folder.write('dotfiles/lab.yaml', original)
    fs.mkdirSync(at('project'))
    fs.symlinkSync(target, at(`project/${FILE}`))
    const cwd = at('project')
    await runCommand(['config', 'trust', FILE, '--yes'], {configDir: folder.path, cwd})
    await succeeds('add folder ../photos', {cwd})
    expect(folder.read('dotfiles/lab.yaml')).to.contain('photos')
    expect((await succeeds('validate', {cwd})).stdout).to.contain('1 service')
  })

  const editor = (script: string): RunOptions => ({
    env: {VISUAL: folder.write('editor', `#!/bin/sh\n${script}\n`, 0o755), TMPDIR: folder.path},
  })
  const keptText = (stderr: string): string => fs.readFileSync(/Your text is in (\S+)/.exec(stderr)![1]!, 'utf8')

  it('repairs an invalid config file with autopilot edit', async () => {
    folder.write(FILE, 'timezone: Mars\n')
    await succeeds('edit', editor('echo "timezone: UTC" > "$1"'))
    expect(folder.read(FILE)).to.equal('timezone: UTC\n')
  })

  for (const [line, says] of [
    ['  max_age: 6M', '6mo'],
    ['  copies: [{name: usb, root: /mnt/usb, rate: 20Mb}]', '2.5MiB'],
    ['services: [{name: a, type: generic, backup_paths: [/a], exclude: [./cache]}]', '/a/cache'],
  ] as const) {
    it(`refuses "${line.trim()}" in edit, validate and add, while status only warns`, async () => {
      await isRefused('edit', 78, says, editor(`echo "${line}" >> "$1"`))
      folder.write(FILE, `${original}${line}\n`)
      await isRefused('validate', 78, says)
      await isRefused(`add folder ${at('photos')}`, 2, says)
      const {exitCode, stderr} = await autopilot('status')
      expect(stderr).to.contain(says)
      expect(exitCode).to.be.oneOf([0, EXIT_CODES['check-failed']])
    })
  }

  it('asks before an edit expires backups, and not before a harmless one', async () => {
    await succeeds(`add folder ${at('photos')}`)
    for (let run = 0; run < 3; run++) await succeeds('backup run photos')

    const keep = (count: number) =>
      editor(`sed -i '/retention/d; s/^backup:/&\\n  retention: {keep_last: ${count}}/' "$1"`)
    await succeeds('edit', keep(3))
    const {stderr} = await isRefused('edit', 2, 'deletes 2 backups of photos', keep(1))
    expect(keptText(stderr)).to.contain('keep_last: 1')
    await succeeds('edit --yes', keep(1))
    expect(config().backup.retention).to.deep.equal({keep_last: 1})
  })

  it('keeps an invalid edit out of the config file, and says where the text is', async () => {
    const {stderr} = await isRefused('edit', 78, 'timezone', editor('echo "timezone: Mars" >> "$1"'))
    expect(keptText(stderr)).to.equal(`${original}timezone: Mars\n`)
  })

  it('keeps the text that was saved before the editor failed', async () => {
    const {stderr} = await isRefused('edit', 8, 'exited with code 1', editor('echo "# mine" >> "$1"; exit 1'))
    expect(keptText(stderr)).to.equal(`${original}# mine\n`)
  })

  it('does not overwrite a change that was made while the editor was open', async () => {
    const {exitCode, stderr} = await autopilot('edit', editor(`echo "# mine" >> "$1"; echo "# theirs" >> ${at(FILE)}`))
    expect(exitCode).to.equal(6)
    expect(folder.read(FILE)).to.equal(`${original}# theirs\n`)
    expect(keptText(stderr)).to.equal(`${original}# mine\n`)
  })
})
