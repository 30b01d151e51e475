import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {Database} from '../../../src/autopilot/core/state/database.js'
import {loadSqlite} from '../../../src/autopilot/core/state/sqlite.js'
import {manifestText} from '../../../src/autopilot/destinations/archive/manifest.js'
import {SigningKey} from '../../../src/autopilot/destinations/signing.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

describe('autopilot', () => {
  let cluster: TestCluster
  let home: string
  beforeEach(async () => {
    cluster = await startCluster()
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-autopilot-'))
  })
  afterEach(async () => {
    await cluster.stop()
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  })

  const file = (): string => path.join(home, 'homelab-autopilot.yaml')
  async function run(...argv: string[]) {
    const {exitCode, stderr, stdout} = await cluster.run(['autopilot', ...argv, '--json'], {
      configDir: home,
      env: {HOMELAB_POLL_INTERVAL: '5ms'},
    })
    return {exitCode, stderr, result: JSON.parse(stdout)}
  }

  it('compresses archives with gzip on a machine without zstd, unless zstd is configured', async () => {
    const bin = path.join(home, 'bin')
    fs.mkdirSync(bin)
    const programs = 'sh tar gzip find stat cat readlink sort awk sed tr xargs head'
    execFileSync('sh', ['-c', `for name in ${programs}; do ln -s "$(command -v $name)" "$0"; done`, bin])
    const root = path.join(home, 'backups')
    const backUp = async (backup: object) => {
      const services = [{name: 'hosts', type: 'generic', backup_paths: ['/etc/hosts']}]
      fs.writeFileSync(file(), JSON.stringify({backup, services}))
      return cluster.run(['autopilot', 'backup', 'run', '--json'], {configDir: home, env: {PATH: bin}})
    }

    const {exitCode, stdout} = await backUp({root})
    expect(exitCode, stdout).to.equal(0)
    expect(fs.readdirSync(path.join(root, 'hosts')).join()).to.contain('.tar.gz')
    expect((await run('backup', 'restore', 'hosts', '--to', path.join(home, 'restored'))).exitCode).to.equal(0)
    expect((await backUp({root, compression_algorithm: 'zstd'})).stdout).to.contain('program zstd not found')
  })

  it('a config file in the current folder is used only after it was approved', async () => {
    const here = path.join(home, 'project')
    fs.mkdirSync(here)
    // As a file from Windows.
    const text = (words: string) => Buffer.from(words, 'utf16le')
    fs.writeFileSync(path.join(here, 'homelab-autopilot.yaml'), text('\uFEFFservices: []'))
    const inFolder = (...argv: string[]) => cluster.run([...argv, '--json'], {configDir: home, cwd: here})
    const ignored = await inFolder('autopilot', 'validate')
    expect(ignored.exitCode).to.equal(5)
    expect(ignored.json().error.hint).to.equal(`To use it: homelab config trust ${here}/homelab-autopilot.yaml`)
    const approved = await inFolder('config', 'trust', 'homelab-autopilot.yaml', '--yes')
    expect([approved.exitCode, approved.stderr]).to.deep.equal([0, 'services: []\n'])
    expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(0)
    fs.mkdirSync(path.join(here, 'plugins.d'))
    fs.writeFileSync(path.join(here, 'plugins.d/check'), '#!/bin/sh')
    expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(5)
    const again = await inFolder('config', 'trust', 'homelab-autopilot.yaml', '--yes')
    expect([again.exitCode, again.stderr]).to.deep.equal([0, 'services: []\n# plugins.d/check\n'])
    expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(0)
    // What a plugin loads is covered, too: beside it, in folders, and beside its target if it is a link.
    fs.mkdirSync(path.join(here, 'tools/lib'), {recursive: true})
    fs.writeFileSync(path.join(here, 'tools/zfs'), '#!/bin/sh')
    for (const change of [
      () => fs.symlinkSync('../tools/zfs', path.join(here, 'plugins.d/zfs')),
      () => fs.writeFileSync(path.join(here, 'tools/lib/pool.sh'), ''),
      () => fs.cpSync(path.join(here, 'tools/lib'), path.join(here, 'plugins.d/lib'), {recursive: true}),
      () => fs.appendFileSync(path.join(here, 'plugins.d/lib/pool.sh'), 'id'),
    ]) {
      change()
      expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(5)
      expect((await inFolder('config', 'trust', 'homelab-autopilot.yaml', '--yes')).exitCode).to.equal(0)
      expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(0)
    }

    fs.appendFileSync(path.join(here, 'homelab-autopilot.yaml'), text('\n'))
    expect((await inFolder('autopilot', 'validate')).exitCode).to.equal(5)
  })

  it('cron jobs keep running the approved version of a changed project, until the approval is revoked', async () => {
    const here = path.join(home, 'edited')
    fs.mkdirSync(path.join(here, 'data'), {recursive: true})
    fs.writeFileSync(path.join(here, 'data/note'), 'text')
    const project = path.join(here, 'homelab-autopilot.yaml')
    const edit = (name: string): void => {
      const services = [{name, type: 'generic', backup_paths: [path.join(here, 'data')]}]
      fs.writeFileSync(project, JSON.stringify({backup: {root: path.join(here, 'backups')}, services}))
    }

    const inFolder = (...argv: string[]) => cluster.run(argv, {configDir: home, cwd: here})
    edit('approved')
    await inFolder('config', 'trust', project, '--yes')
    edit('changed')
    for (const flags of [[], ['--file', project]]) {
      const {exitCode, stderr, stdout} = await inFolder('autopilot', 'backup', 'run', ...flags)
      expect([exitCode, stdout.split(':')[0]]).to.deep.equal([0, 'approved'])
      expect(stderr).to.contain('keeps running the approved version')
    }

    expect((await inFolder('autopilot', 'status')).exitCode).to.equal(10)
    expect((await inFolder('autopilot', 'validate', '--file', project)).exitCode).to.equal(5)
    await inFolder('config', 'trust', project, '--revoke')
    expect((await inFolder('autopilot', 'validate', '--file', project)).exitCode).to.equal(0)
  })

  it('init keeps the approval of a project that it changes', async () => {
    const project = path.join(home, 'grown/homelab-autopilot.yaml')
    fs.mkdirSync(path.dirname(project))
    fs.writeFileSync(project, 'backup: {storage: nas}\nservices:\n  - {name: db, type: vm}\n')
    const run = (...argv: string[]) => cluster.run(argv, {configDir: home})
    await run('config', 'trust', project, '--yes')
    expect((await run('autopilot', 'init', '--file', project, '--yes')).exitCode).to.equal(0)
    expect(fs.readFileSync(project, 'utf8')).to.contain('dns')
    expect((await run('autopilot', 'validate', '--file', project)).exitCode).to.equal(0)
  })

  it('connects to the host in the config file with the certificate that a login has pinned', async () => {
    const host = cluster.simulator.url.replace('https://', '')
    const services = [{name: 'db', type: 'vm'}]
    fs.writeFileSync(file(), JSON.stringify({hypervisor: {host}, backup: {storage: 'nas'}, services}))
    let secret = {}
    const own = (argv: readonly string[]) =>
      cluster.run([...argv, '--json'], {configDir: home, env: {HOMELAB_ENDPOINTS: '', ...secret}})
    const unknown = (await own(['autopilot', 'validate', '--online'])).json()
    expect(unknown.results[0].error.hint).to.contain('homelab auth login')
    const {fingerprint, tokenId, tokenSecret, url} = cluster.simulator
    const login = ['auth', 'login', url, '--fingerprint', fingerprint, '--token-id', tokenId, '--secret-env', 'SECRET']
    const done = await cluster.run([...login, '--json'], {
      configDir: home,
      env: {HOMELAB_ENDPOINTS: '', SECRET: tokenSecret},
    })
    expect(done.exitCode, done.stdout).to.equal(0)
    const closed = (await own(['autopilot', 'backup', 'run'])).json()
    expect(closed.results[0].error.message).to.contain('SECRET is not set')
    secret = {SECRET: cluster.simulator.tokenSecret}
    const made = await own(['autopilot', 'backup', 'run'])
    expect(made.exitCode, made.stdout).to.equal(0)
  })

  it('backup list shows the recorded backups while the cluster is unreachable', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services: [{name: 'db', type: 'vm'}]}))
    await run('backup', 'run')
    cluster.intercept = () => ({drop: 'before'})
    const {exitCode, result, stderr} = await run('backup', 'list')
    expect([exitCode, result.length]).to.deep.equal([0, 1])
    expect(stderr).to.contain('warning: db: ')
  })

  it('a backup runs without a usable state database, keeps old backups, and reports the problem', async () => {
    const write = (more: object) => {
      const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
      const backup = {root: `${home}/backups`, retention: {keep_last: 1}}
      const notifications = [{type: 'command', command: ['sh', '-c', `cat >> ${home}/messages`]}]
      fs.writeFileSync(file(), JSON.stringify({backup, services, notifications, ...more}))
    }

    write({})
    const {backup: old} = (await run('backup', 'run')).result.results[0]
    // Not even root can write there.
    write({state_dir: '/sys/homelab'})
    const {exitCode, result, stderr} = await run('backup', 'run')
    expect([exitCode, result.results?.[0].deleted]).to.deep.equal([0, []])
    for (const text of [stderr, fs.readFileSync(`${home}/messages`, 'utf8')]) {
      expect(text).to.contain('cannot open /sys/homelab')
    }

    expect((await run('backup', 'verify')).result.error.message).to.contain('cannot open')
    expect((await run('backup', 'list')).result.map(({id}: {id: string}) => id)).to.include(old)
    expect((await run('backup', 'restore', 'photos', '--to', `${home}/copy`)).exitCode).to.equal(0)
    write({})
    const listed = (await run('backup', 'list')).result
    expect([listed.length, listed[0].from]).to.deep.equal([2, undefined])
    expect((await run('backup', 'run')).result.results[0].deleted).to.include(old)
  })

  it('a backup is not reported as missing while its node is offline', async () => {
    const services = [{name: 'scratch', type: 'vm', storage: 'local'}]
    fs.writeFileSync(file(), JSON.stringify({services}))
    expect((await run('backup', 'run')).exitCode).to.equal(0)
    await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    const {error} = (await run('backup', 'verify')).result.results[0]
    expect([error.code, error.message.includes('pve2: the node is offline')]).to.deep.equal(['unreachable', true])
  })

  it('a locked service names the run that holds it, and resume repeats no step', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services: [{name: 'db', type: 'vm'}]}))
    await cluster.simulator.faults.add({kind: 'task-hang', type: 'vzdump'})
    const running = cluster.run(['autopilot', 'backup', 'run', '--json'], {configDir: home})
    while (!cluster.requests.some(({path: target}) => target.endsWith('/vzdump'))) await new Promise(setImmediate)
    const second = await run('backup', 'run')
    expect([second.exitCode, second.result.results[0].error.code]).to.deep.equal([6, 'locked'])
    const [status] = (await run('status')).result
    expect([status.backup, status.problem]).to.deep.equal(['missing', undefined])
    running.signal('SIGINT')
    expect((await running).exitCode).to.equal(130)
  })

  it('reports a drill although another run holds one of its services', async () => {
    const waits = `until test -e ${home}/go; do touch ${home}/waits; sleep 0.05; done`
    fs.mkdirSync(`${home}/drilled`)
    fs.writeFileSync(`${home}/drilled/letter.txt`, 'an empty backup would fail its test')
    const services = ['one', 'two'].map((name) => ({name, type: 'generic', backup_paths: [`${home}/drilled`]}))
    const drills = [{name: 'fire', steps: [{restore: 'all'}]}]
    const write = (pre: string) =>
      fs.writeFileSync(
        file(),
        JSON.stringify({
          backup: {root: `${home}/backups`},
          services: services.map((service) => ({...service, pre})),
          drills,
        }),
      )
    write('true')
    await run('backup', 'run')
    write(waits)
    const running = cluster.run(['autopilot', 'backup', 'run', 'two', '--json'], {configDir: home})
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    const {result} = await run('drill', 'fire')
    fs.writeFileSync(`${home}/go`, '')
    await running
    expect(result.steps?.map(({outcome}: {outcome: string}) => outcome)).to.deep.equal(['ok', 'failed'])
  })

  it('warns of a backup with a date in the future, and prefers others', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const ahead = {now: () => Date.now() + 86_400_000}
    await cluster.run(['autopilot', 'backup', 'run', '--json'], {configDir: home, runtime: ahead})
    const {exitCode, stderr} = await run('backup', 'restore', 'photos', '--to', `${home}/copy`)
    expect(exitCode, stderr).to.equal(0)
    expect(stderr).to.contain('has a date in the future')
    await run('backup', 'run')
    const right = await run('backup', 'restore', 'photos', '--to', `${home}/right`)
    expect(right.exitCode).to.equal(0)
    expect(right.stderr).to.match(/^warning: skipped the newer backup .*its date is in the future.*\n$/)
  })

  describe('with backups from another machine or service', () => {
    const at = (name: string): string => path.join(home, name)
    const etc = (root: string, text: string) => {
      fs.mkdirSync(at('etc'), {recursive: true})
      fs.writeFileSync(at('etc/name'), text)
      const services = [{name: 'etc', type: 'generic', backup_paths: [at('etc')]}]
      fs.writeFileSync(file(), JSON.stringify({backup: {root: at(root)}, services}))
    }

    const restored = (folder: string): string => fs.readFileSync(path.join(at(folder), at('etc/name')), 'utf8')

    /** A backup of the computer `attic` in the same folder, newer than all others. */
    async function backUpElsewhere(): Promise<string> {
      const mine = ['state', 'secrets/backup-key'].map(at)
      for (const ownPath of mine) if (fs.existsSync(ownPath)) fs.renameSync(ownPath, `${ownPath}.own`)

      etc('backups', 'attic')
      const later = {now: () => Date.now() + 60_000}
      const {stdout} = await cluster.run(['autopilot', 'backup', 'run', '--json'], {configDir: home, runtime: later})
      const id = JSON.parse(stdout).results[0].backup as string
      const manifest = at(`backups/etc/${id}.json`)
      fs.writeFileSync(manifest, JSON.stringify({...JSON.parse(fs.readFileSync(manifest, 'utf8')), computer: 'attic'}))
      for (const ownPath of mine) {
        fs.rmSync(ownPath, {recursive: true, maxRetries: 10})
        if (fs.existsSync(`${ownPath}.own`)) fs.renameSync(`${ownPath}.own`, ownPath)
      }

      etc('backups', 'now')
      return id
    }

    it("restores this machine's backups by default, and another machine's only on request", async () => {
      etc('backups', 'own')
      const own = (await run('backup', 'run')).result.results[0].backup
      const other = await backUpElsewhere()
      expect(
        (await run('backup', 'list')).result.map((backup: {id: string; from?: string}) => [backup.id, backup.from]),
      ).to.deep.equal([
        [other, 'another computer (attic)'],
        [own, undefined],
      ])
      const usual = await run('backup', 'restore', 'etc', '--to', at('copy'))
      expect([usual.exitCode, usual.stderr, restored('copy')]).to.deep.equal([0, '', 'own'])
      const named = await run('backup', 'restore', 'etc', '--backup', other, '--in-place', '--yes')
      expect([named.exitCode, fs.readFileSync(at('etc/name'), 'utf8')]).to.deep.equal([0, 'attic'])
      expect(named.stderr).to.contain('another computer (attic)')
      expect((await run('status', 'etc')).result.backupTime).to.equal((await run('backup', 'list')).result[1].createdAt)
    })

    it('a backup does not write to the mount point of an unmounted disk', async () => {
      etc('backups', 'own')
      expect((await run('backup', 'run')).exitCode).to.equal(0)
      fs.rmSync(at('etc/name'))
      const table = `/dev/sdb1 ${at('etc')} ext4 defaults 0 2`
      const cat = `#!/bin/sh\nif [ "$1" = /etc/fstab ]; then echo '${table}'; else exec /bin/cat "$@"; fi\n`
      fs.mkdirSync(at('bin'))
      fs.writeFileSync(at('bin/cat'), cat, {mode: 0o755})
      const env = {PATH: `${at('bin')}:${process.env['PATH']}`}
      const restore = ['autopilot', 'backup', 'restore', 'etc', '--in-place', '--yes']
      const refused = await cluster.run(restore, {configDir: home, env})
      expect([refused.exitCode, fs.existsSync(at('etc/name'))]).to.deep.equal([8, false])
      expect(refused.stderr).to.contain(`mount ${at('etc')}`)
      expect((await cluster.run(restore, {configDir: home})).exitCode).to.equal(0)
      expect(fs.readFileSync(at('etc/name'), 'utf8')).to.equal('own')
    })

    it('a restore names the owner of foreign backups, and never overwrites files with them automatically', async () => {
      const other = await backUpElsewhere()
      const copy = await run('backup', 'restore', 'etc', '--to', at('copy'))
      expect([copy.exitCode, restored('copy')]).to.deep.equal([0, 'attic'])
      expect(copy.stderr).to.contain('another computer (attic)')
      const {exitCode, result} = await run('backup', 'restore', 'etc', '--in-place', '--yes')
      expect([exitCode, fs.readFileSync(at('etc/name'), 'utf8')]).to.deep.equal([8, 'now'])
      expect(result.error.hint).to.contain(`--backup ${other}`)
    })

    it('finds the backups of a VM that was created again, and never overwrites another one with them', async () => {
      const write = (storage: string) =>
        fs.writeFileSync(file(), JSON.stringify({backup: {storage}, services: [{name: 'scratch', type: 'vm'}]}))
      const proxmox = async (...argv: string[]) =>
        expect((await cluster.run(['proxmox', 'vm', ...argv], {configDir: home})).exitCode).to.equal(0)
      write('nas')
      const {backup: old} = (await run('backup', 'run')).result.results[0]
      await proxmox('delete', 'scratch', '--yes')
      await proxmox('create', 'scratch', '--empty', '--vmid', '950', '--disk', 'nas:1GiB')
      await proxmox('create', 'other', '--empty', '--vmid', '103', '--disk', 'nas:1GiB')
      expect((await run('backup', 'verify')).exitCode).to.equal(0)
      const {backup: own} = (await run('backup', 'run')).result.results[0]
      const found = async () =>
        (await run('backup', 'list')).result.map((backup: {id: string; from?: string}) => [backup.id, backup.from])
      expect(await found()).to.deep.equal([
        [own, undefined],
        [old, 'former VM 103'],
      ])
      expect((await run('backup', 'restore', 'scratch', '--dry-run')).result.source.volume).to.equal(own)
      const refused = await run('backup', 'restore', 'scratch', '--backup', old, '--in-place', '--yes')
      expect([refused.exitCode, refused.result.error.message]).to.deep.equal([
        ...[8, 'cannot overwrite scratch (VM 950) with a backup of VMID 103'],
      ])
      const copy = await run('backup', 'restore', 'scratch', '--backup', old, '--yes')
      expect([copy.exitCode, copy.result.name, copy.result.source.volume]).to.deep.equal([0, 'scratch-restored', old])
      expect(copy.stderr).to.contain('former VM 103')
      write('local')
      expect((await run('backup', 'verify')).exitCode).to.equal(0)
      expect(await found()).to.deep.equal([
        [own, undefined],
        [old, 'former VM 103'],
      ])
    })

    it('after a change of the backup folder, earlier backups are located and not reported as missing', async () => {
      const place = `backups of etc are in ${at('backups/etc')}.`
      etc('backups', 'old')
      await run('backup', 'run')
      etc('new', 'new')
      const {error} = (await run('backup', 'verify')).result.results[0]
      expect(error.message).to.equal('no backup found')
      expect(error.hint).to.contain(place)
      expect((await run('notify')).result).to.deep.equal([])
      const listed = await run('backup', 'list')
      expect([listed.result, listed.stderr.includes(place)]).to.deep.equal([[], true])
      const {exitCode, result} = await run('backup', 'restore', 'etc', '--to', at('copy'))
      expect([exitCode, result.error.hint.includes(place)]).to.deep.equal([5, true])
      await run('backup', 'run')
      expect((await run('backup', 'verify', '--all')).exitCode).to.equal(0)
      expect((await run('backup', 'list')).stderr).to.contain(place)
      etc('backups', 'old')
      expect((await run('backup', 'verify', '--all')).exitCode).to.equal(0)
      expect((await run('backup', 'restore', 'etc', '--to', at('copy'))).exitCode).to.equal(0)
    })
  })

  it('dry runs of restore and restore-test print their plans, and change nothing', async () => {
    const [source, backup, copy] = ['source', 'backup', 'copy'].map((name) => path.join(home, name)) as [
      string,
      string,
      string,
    ]
    fs.mkdirSync(source)
    fs.writeFileSync(path.join(source, 'a'), 'old')
    const services = [{name: 'photos', type: 'generic', backup_paths: [source]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: backup}, services}))
    const {backup: id} = (await run('backup', 'run')).result.results[0]
    fs.writeFileSync(path.join(source, 'a'), 'new')
    const preview = async (...argv: string[]) => (await run(...argv, '--dry-run')).result
    expect(await preview('backup', 'restore', 'photos', '--in-place')).to.include({
      dryRun: true,
      backup: id,
      target: '/',
    })
    expect(await preview('backup', 'restore', 'photos', '--to', copy)).to.include({
      dryRun: true,
      backup: id,
      target: copy,
    })
    expect((await preview('restore-test')).results).to.deep.equal([
      {target: 'photos', ok: true, dryRun: true, service: 'photos', backup: id},
    ])
    expect(fs.readFileSync(path.join(source, 'a'), 'utf8')).to.equal('new')
    expect(fs.existsSync(copy)).to.equal(false)
    expect((await run('runs')).result).to.have.length(1)
  })

  it('a restore reports partly restored files after Ctrl-C', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    await run('backup', 'run')
    fs.mkdirSync(`${home}/bin`)
    fs.writeFileSync(`${home}/bin/tar`, `#!/bin/sh\ntouch ${home}/waits\nexec sleep 60\n`, {mode: 0o755})
    const restore = ['autopilot', 'backup', 'restore', 'photos', '--in-place', '--yes', '--json']
    const env = {PATH: `${home}/bin:${process.env['PATH']}`}
    const running = cluster.run(restore, {configDir: home, env})
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    running.signal('SIGINT')
    const {exitCode, json} = await running
    expect([exitCode, json().error.message]).to.deep.equal([130, 'interrupted; photos may be only partly restored'])
  })

  it('partial output of a failed pipeline does not count as a backup', async () => {
    const dump = `{ echo 'create table users'; echo 'connection lost' >&2; exit 1; } | gzip > ${home}/dump.gz`
    const services = [{name: 'app', type: 'generic', backup_paths: [home], exclude: ['backups', 'state'], pre: dump}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const {exitCode, result} = await run('backup', 'run')
    expect(exitCode).to.equal(7)
    expect(result.results[0].error.message).to.contain('connection lost')
  })

  it('every command notices deleted backups', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    await run('backup', 'run')
    expect((await run('status', 'photos')).result).to.include({state: 'ok', backup: 'ok'})
    fs.rmSync(`${home}/backups/photos`, {recursive: true, maxRetries: 10})
    const {exitCode, result} = await run('status', 'photos')
    expect([exitCode, result.state, result.backup]).to.deep.equal([10, 'problem', 'missing'])
  })

  describe('with lost photos', () => {
    const at = (name: string): string => path.join(home, name)
    const held = async () => (await run('backup', 'list')).result.map((backup: object) => 'heldBy' in backup)

    /** Returns the kinds of the findings that are open after a backup. */
    async function backUp(...flags: string[]): Promise<string[]> {
      const {exitCode, result} = await run('backup', 'run', ...flags)
      expect(exitCode).to.equal(0)
      return (result.results[0].findings ?? []).map(({kind}: {kind: string}) => kind)
    }

    beforeEach(async () => {
      fs.mkdirSync(at('photos'))
      for (const name of 'abcdef') fs.writeFileSync(at(`photos/${name}.jpg`), name.repeat(999))

      const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos'), file()]}]
      fs.writeFileSync(file(), JSON.stringify({backup: {root: at('backups')}, services}))
      expect(await backUp()).to.deep.equal([])
      for (const name of 'abcde') fs.rmSync(at(`photos/${name}.jpg`))
    })

    async function acknowledge(): Promise<void> {
      const {findings} = (await run('status', 'photos')).result
      expect((await run('ack', ...findings.map(({id}: {id: string}) => id))).exitCode).to.equal(0)
    }

    it('the status table shows a possible data loss next to an intact backup', async () => {
      await backUp()
      const {exitCode, stdout} = await cluster.run(['autopilot', 'status', '-o', 'table'], {configDir: home})
      expect(stdout).to.contain('ok (possible data loss)')
      expect(exitCode).to.equal(0)
    })

    it('the name of a lost file cannot pass for a suggested command', async () => {
      const names = [...'0123456789'].map((number) => at(`photos/${number}". Run: homelab autopilot ack; reboot`))
      for (const name of names) fs.writeFileSync(name, name.repeat(99))

      await backUp()
      await acknowledge()
      for (const name of names) fs.rmSync(name)

      const [{message}] = (await run('backup', 'run')).result.results[0].findings
      expect(message).to.match(/such as "\d\?\. Run\? homelab autopilot ack; reboot"$/)
    })

    it('notices lost files although someone has touched the previous backup', async () => {
      for (const name of fs.readdirSync(at('backups/photos'))) fs.chmodSync(at(`backups/photos/${name}`), 0o640)

      expect((await run('backup', 'list')).result[0].state).to.equal('unverified')
      expect(await backUp()).to.deep.equal(['files-lost'])
    })

    it('remembers a hold, and its release, after the state database was lost', async () => {
      expect([await backUp(), await backUp()]).to.deep.equal([['files-lost'], ['files-lost']])
      fs.rmSync(at('state'), {recursive: true})
      expect(await held()).to.deep.equal([false, false, true])
      expect(await backUp()).to.deep.equal(['files-lost'])
      await acknowledge()
      expect(await backUp()).to.deep.equal([])
      fs.rmSync(at('state'), {recursive: true})
      expect(await held()).not.to.include(true)
    })
  })

  it('distinguishes a renamed guest from a clone that has reused its VMID', async () => {
    const proxmox = async (...argv: string[]) => expect((await cluster.run(['proxmox', ...argv])).exitCode).to.equal(0)
    const services = [{name: 'wiki', type: 'vm', vmid: 150}]
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services}))
    await proxmox('vm', 'clone', '9001', 'wiki', '--vmid', '150', '--full')
    expect((await run('backup', 'run')).exitCode).to.equal(0)
    await proxmox('vm', 'rename', 'wiki', 'notes')
    expect((await run('backup', 'run')).exitCode).to.equal(0)
    await proxmox('vm', 'delete', 'notes', '--yes')
    await proxmox('vm', 'clone', '9001', 'game', '--vmid', '150', '--full')
    expect((await run('backup', 'run')).result.results[0].error?.message).to.contain(
      'VMID 150 of wiki used to belong to notes',
    )
    expect((await run('backup', 'run', '--force')).exitCode).to.equal(2)
    expect((await run('backup', 'run', 'wiki', '--force')).exitCode).to.equal(0)
  })

  it('warns before the first backup if it would stay on the node of its guest', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'local'}, services: [{name: 'dns', type: 'lxc'}]}))
    expect((await run('validate', '--online')).stderr).to.match(/dns: all backups would be lost together with pve\d/)
  })

  it('does not replace the configuration of a running node', async () => {
    const write = (service: object) =>
      fs.writeFileSync(
        file(),
        JSON.stringify({backup: {root: `${home}/backups`}, services: [{name: 'pve1', type: 'host', ...service}]}),
      )
    write({backup_paths: [home], exclude: ['*'], volatile: [home]})
    await run('backup', 'run')
    write({})
    // Finds everything.
    fs.mkdirSync(`${home}/bin`)
    fs.writeFileSync(`${home}/bin/sh`, '#!/bin/true\n', {mode: 0o755})
    const restore = ['autopilot', 'backup', 'restore', 'pve1', '--in-place', '--yes', '--json']
    const env = {PATH: `${home}/bin:${process.env['PATH']}`}
    const {exitCode, stdout} = await cluster.run(restore, {configDir: home, env})
    expect(exitCode, stdout).to.equal(EXIT_CODES['not-supported'])
  })

  it('only the config file that started a run knows it', async () => {
    const [photos, other] = [path.join(home, 'photos.yaml'), path.join(home, 'other.yaml')]
    const waits = `until test -e ${home}/go; do touch ${home}/waits; sleep 0.05; done`
    const services = [{name: 'photos', type: 'generic', backup_paths: [photos], pre: waits}]
    fs.writeFileSync(photos, JSON.stringify({backup: {root: `${home}/backups`}, services}))
    for (const configFile of [file(), other]) {
      fs.writeFileSync(configFile, JSON.stringify({services: [{name: 'photos', type: 'vm'}]}))
    }

    const running = cluster.run(['autopilot', 'backup', 'run', '--file', photos, '--json'], {configDir: home})
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    running.signal('SIGINT')
    const {run: id} = (await running).json()
    fs.writeFileSync(`${home}/go`, '')
    for (const flags of [[], ['--file', other]]) {
      expect((await run('resume', id, ...flags)).exitCode).to.equal(EXIT_CODES['not-found'])
    }

    const {exitCode, result} = await run('resume', '--file', photos)
    expect([exitCode, result.run, result.summary]).to.deep.equal([0, id, {ok: 1, failed: 0}])
  })

  it('resume finishes an interrupted restore before newer runs of the same service', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const {result: made} = await run('backup', 'run')
    const from = {
      id: made.results[0].backup,
      service: 'photos',
      run: made.run,
      time: 0,
      sizeBytes: 1,
      state: 'ok',
    }
    const database = expectOk(Database.open(path.join(home, 'state/autopilot/autopilot.db'), await loadSqlite()))
    for (const [id, kind] of [
      ['20990101-000000-aaaa', 'restore'],
      ['20990102-000000-bbbb', 'backup'],
    ] as const) {
      const order = kind === 'restore' ? JSON.stringify({from, inPlace: false, target: `${home}/restored`}) : null
      database.run('insert into runs (id, kind, started_at) values (?, ?, ?)', id, kind, Date.now())
      database.run("insert into steps (run, service, state, result) values (?, 'photos', 'planned', ?)", id, order)
    }

    database.close()
    const {exitCode, result} = await run('resume')
    expect([exitCode, result.run]).to.deep.equal([0, '20990101-000000-aaaa'])
    expect(fs.existsSync(`${home}/restored${file()}`)).to.equal(true)
  })

  it('streams a backup that fits on no disk to test it', async () => {
    const backup = {root: `${home}/backups`, compression: false}
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup, services}))
    await run('backup', 'run')
    const folder = `${home}/backups/photos`
    const manifest = path.join(
      folder,
      fs.readdirSync(folder).find((name) => name.endsWith('.json'))!,
    )
    const {signature: _, ...written} = JSON.parse(fs.readFileSync(manifest, 'utf8'))
    const key = SigningKey.read(`${home}/secrets/backup-key`, false)
    fs.writeFileSync(manifest, manifestText({...written, sizeBytes: 9e15}, key))
    fs.rmSync(`${home}/state`, {recursive: true, maxRetries: 10})
    const {result} = await run('restore-test', 'photos')
    expect(result.results[0], JSON.stringify(result)).to.include({ok: true}).and.to.have.property('writtenBytes')
  })

  it('update distinguishes services without update settings from services that are up to date', async () => {
    fs.writeFileSync(file(), JSON.stringify({services: [{name: 'db', type: 'vm'}]}))
    for (const argv of [['update'], ['update', '--check']]) {
      const {exitCode, stderr} = await run(...argv)
      expect([exitCode, stderr.includes('no service is set up for updates')]).to.deep.equal([0, true])
    }

    expect((await run('runs')).result).to.deep.equal([])
    const {exitCode, result} = await run('status', 'db')
    expect([exitCode, result.state]).to.deep.equal([10, 'problem'])
    expect(result.problem).to.contain('not in any')
  })

  it('init writes a config file that marks backups stored on the node of their guest', async () => {
    const {exitCode, stderr} = await run('init')
    expect([
      exitCode,
      fs.readFileSync(file(), 'utf8').match(/name: (\w+).*# backups stay on the same node/g)?.length,
    ]).to.deep.equal([0, 2])
    expect(stderr).to.contain('backups of ci, playground are stored on the same node')
  })

  it('init names the new config file in the command that it suggests', async () => {
    const flags = ['--file', 'my lab.yaml', '--root', 'backups', '--backend', 'restic']
    const {stdout} = await cluster.run(['autopilot', 'init', ...flags], {configDir: home})
    expect(stdout).to.contain("homelab autopilot recovery-kit --html --file 'my lab.yaml' > kit.html")
    expect(stdout).to.contain("homelab autopilot backup run --file 'my lab.yaml'\n")
  })

  it('install writes a user unit that uses the same config and state paths', async () => {
    fs.writeFileSync(file(), 'services: []')
    // Root would install it for all.
    const uid = process.getuid!() || 1000
    fs.chownSync(file(), uid, -1)
    const install = async (...argv: string[]) => {
      const env = {XDG_CONFIG_HOME: home, XDG_DATA_HOME: ''}
      return cluster.run(['autopilot', 'install', ...argv], {configDir: home, env, runtime: {uid}})
    }

    const unit = path.join(home, 'systemd/user/homelab-autopilot.service')
    const {unit: planned, text} = (await install('--dry-run', '--json')).json()
    expect([planned, fs.existsSync(unit)]).to.deep.equal([unit, false])
    expect(text.match(/^(Environment=\w+|User)/gm)).to.deep.equal([
      ...['Environment=HOMELAB_CONFIG_DIR', 'Environment=XDG_CONFIG_HOME', 'Environment=PATH'],
    ])
    const {exitCode, stdout} = await install()
    expect([exitCode, fs.readFileSync(unit, 'utf8')]).to.deep.equal([0, text])
    expect(stdout).to.match(/systemctl --user daemon-reload\n.*enable --now homelab-autopilot\n.*enable-linger/)
  })
})
