import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {Database} from '../../../src/autopilot/core/state/database.js'
import {manifestText} from '../../../src/autopilot/destinations/archive/manifest.js'
import {SigningKey} from '../../../src/autopilot/destinations/signing.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {useHomelab} from '../../helpers/fixture.js'
import {expectOk} from '../../helpers/result.js'

describe('autopilot', () => {
  const homelab = useHomelab({defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '5ms'}})})
  let home: string
  beforeEach(() => {
    home = homelab.folder.path
  })

  const file = (): string => path.join(home, 'homelab-autopilot.yaml')

  it('compresses archives with gzip on a machine without zstd, unless zstd is configured', async () => {
    const bin = path.join(home, 'bin')
    fs.mkdirSync(bin)
    const programs = 'sh tar gzip find stat cat readlink sort awk sed tr xargs head timeout'
    execFileSync('sh', ['-c', `for name in ${programs}; do ln -s "$(command -v $name)" "$0"; done`, bin])
    const root = path.join(home, 'backups')
    const backUp = async (backup: object, exitCode = 0) => {
      const services = [{name: 'hosts', type: 'generic', backup_paths: ['/etc/hosts']}]
      fs.writeFileSync(file(), JSON.stringify({backup, services}))
      return homelab.run('autopilot backup run --json', {env: {PATH: bin}, exitCode})
    }

    await backUp({root})
    expect(fs.readdirSync(path.join(root, 'hosts')).join()).to.contain('.tar.gz')
    await homelab.json(`autopilot backup restore hosts --to ${path.join(home, 'restored')}`)
    expect((await backUp({root, compression_algorithm: 'zstd'}, 8)).stdout).to.contain('program zstd not found')
  })

  it('a config file in the current folder is used only after it was approved', async () => {
    const here = path.join(home, 'project')
    fs.mkdirSync(here)
    // As a file from Windows.
    const text = (words: string) => Buffer.from(words, 'utf16le')
    fs.writeFileSync(path.join(here, 'homelab-autopilot.yaml'), text('\uFEFFservices: []'))
    const ignored = await homelab.json('autopilot validate', {cwd: here, exitCode: 5})
    expect(ignored.error.hint).to.equal(`To use it: homelab config trust ${here}/homelab-autopilot.yaml`)
    const approved = await homelab.run('config trust homelab-autopilot.yaml --yes --json', {cwd: here})
    expect(approved.stderr).to.equal('services: []\n')
    await homelab.json('autopilot validate', {cwd: here})
    fs.mkdirSync(path.join(here, 'plugins.d'))
    fs.writeFileSync(path.join(here, 'plugins.d/check'), '#!/bin/sh')
    await homelab.json('autopilot validate', {cwd: here, exitCode: 5})
    const again = await homelab.run('config trust homelab-autopilot.yaml --yes --json', {cwd: here})
    expect(again.stderr).to.equal('services: []\n# plugins.d/check\n')
    await homelab.json('autopilot validate', {cwd: here})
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
      await homelab.json('autopilot validate', {cwd: here, exitCode: 5})
      await homelab.json('config trust homelab-autopilot.yaml --yes', {cwd: here})
      await homelab.json('autopilot validate', {cwd: here})
    }

    fs.appendFileSync(path.join(here, 'homelab-autopilot.yaml'), text('\n'))
    await homelab.json('autopilot validate', {cwd: here, exitCode: 5})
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

    edit('approved')
    await homelab.run(`config trust ${project} --yes`, {cwd: here})
    edit('changed')
    for (const flags of ['', `--file ${project}`]) {
      const {stderr, stdout} = await homelab.run(`autopilot backup run ${flags}`, {cwd: here})
      expect(stdout.split(':')[0]).to.equal('approved')
      expect(stderr).to.contain('keeps running the approved version')
    }

    await homelab.run('autopilot status', {cwd: here, exitCode: 10})
    await homelab.run(`autopilot validate --file ${project}`, {cwd: here, exitCode: 5})
    await homelab.run(`config trust ${project} --revoke`, {cwd: here})
    await homelab.run(`autopilot validate --file ${project}`, {cwd: here})
  })

  it('init keeps the approval of a project that it changes', async () => {
    const project = path.join(home, 'grown/homelab-autopilot.yaml')
    fs.mkdirSync(path.dirname(project))
    fs.writeFileSync(project, 'backup: {storage: nas}\nservices:\n  - {name: db, type: vm}\n')
    await homelab.run(`config trust ${project} --yes`)
    await homelab.run(`autopilot init --file ${project} --yes`)
    expect(fs.readFileSync(project, 'utf8')).to.contain('dns')
    await homelab.run(`autopilot validate --file ${project}`)
  })

  it('connects to the host in the config file with the certificate that a login has pinned', async () => {
    const host = homelab.cluster.simulator.url.replace('https://', '')
    const services = [{name: 'db', type: 'vm'}]
    fs.writeFileSync(file(), JSON.stringify({hypervisor: {host}, backup: {storage: 'nas'}, services}))
    const env = {HOMELAB_ENDPOINTS: ''}
    const unknown = await homelab.json('autopilot validate --online', {env, exitCode: 10})
    expect(unknown.results[0].error.hint).to.contain('homelab auth login')
    const {fingerprint, tokenId, tokenSecret, url} = homelab.cluster.simulator
    const withSecret = {...env, SECRET: tokenSecret}
    const login = `auth login ${url} --fingerprint ${fingerprint} --token-id ${tokenId} --secret-env SECRET`
    await homelab.json(login, {env: withSecret})
    const closed = await homelab.json('autopilot backup run', {env, exitCode: 78})
    expect(closed.results[0].error.message).to.contain('SECRET is not set')
    await homelab.json('autopilot backup run', {env: withSecret})
  })

  it('backup list shows the recorded backups while the cluster is unreachable', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services: [{name: 'db', type: 'vm'}]}))
    await homelab.json('autopilot backup run')
    homelab.cluster.intercept = () => ({drop: 'before'})
    const {json, stderr} = await homelab.run('autopilot backup list --json')
    expect(json().length).to.equal(1)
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
    const {backup: old} = (await homelab.json('autopilot backup run')).results[0]
    // Not even root can write there.
    write({state_dir: '/sys/homelab'})
    const {json, stderr} = await homelab.run('autopilot backup run --json')
    expect(json().results?.[0].deleted).to.deep.equal([])
    for (const text of [stderr, fs.readFileSync(`${home}/messages`, 'utf8')]) {
      expect(text).to.contain('cannot open /sys/homelab')
    }

    expect((await homelab.json('autopilot backup verify', {exitCode: 1})).error.message).to.contain('cannot open')
    expect((await homelab.json('autopilot backup list')).map(({id}: {id: string}) => id)).to.include(old)
    await homelab.json(`autopilot backup restore photos --to ${home}/copy`)
    write({})
    const listed = await homelab.json('autopilot backup list')
    expect([listed.length, listed[0].from]).to.deep.equal([2, undefined])
    expect((await homelab.json('autopilot backup run')).results[0].deleted).to.include(old)
  })

  it('a backup is not reported as missing while its node is offline', async () => {
    const services = [{name: 'scratch', type: 'vm', storage: 'local'}]
    fs.writeFileSync(file(), JSON.stringify({services}))
    await homelab.json('autopilot backup run')
    await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    const {error} = (await homelab.json('autopilot backup verify', {exitCode: 3})).results[0]
    expect([error.code, error.message.includes('pve2: the node is offline')]).to.deep.equal(['unreachable', true])
  })

  it('a locked service names the run that holds it, and resume repeats no step', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services: [{name: 'db', type: 'vm'}]}))
    await homelab.cluster.simulator.faults.add({kind: 'task-hang', type: 'vzdump'})
    const running = homelab.start('autopilot backup run --json')
    while (!homelab.cluster.requests.some(({path: target}) => target.endsWith('/vzdump'))) {
      await new Promise(setImmediate)
    }

    const second = await homelab.json('autopilot backup run', {exitCode: 6})
    expect(second.results[0].error.code).to.equal('locked')
    const [status] = await homelab.json('autopilot status', {exitCode: 10})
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
    await homelab.json('autopilot backup run')
    write(waits)
    const running = homelab.start('autopilot backup run two --json')
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    const result = await homelab.json('autopilot drill fire', {exitCode: 9})
    fs.writeFileSync(`${home}/go`, '')
    await running
    expect(result.steps?.map(({outcome}: {outcome: string}) => outcome)).to.deep.equal(['ok', 'failed'])
  })

  it('warns of a backup with a date in the future, and prefers others', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const ahead = {now: () => Date.now() + 86_400_000}
    await homelab.json('autopilot backup run', {runtime: ahead})
    const {stderr} = await homelab.run(`autopilot backup restore photos --to ${home}/copy --json`)
    expect(stderr).to.contain('has a date in the future')
    await homelab.json('autopilot backup run')
    const right = await homelab.run(`autopilot backup restore photos --to ${home}/right --json`)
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
      const {stdout} = await homelab.run('autopilot backup run --json', {runtime: later})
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
      const own = (await homelab.json('autopilot backup run')).results[0].backup
      const other = await backUpElsewhere()
      expect(
        (await homelab.json('autopilot backup list')).map((backup: {id: string; from?: string}) => [
          backup.id,
          backup.from,
        ]),
      ).to.deep.equal([
        [other, 'another computer (attic)'],
        [own, undefined],
      ])
      const usual = await homelab.run(`autopilot backup restore etc --to ${at('copy')} --json`)
      expect([usual.stderr, restored('copy')]).to.deep.equal(['', 'own'])
      const named = await homelab.run(`autopilot backup restore etc --backup ${other} --in-place --yes --json`)
      expect(fs.readFileSync(at('etc/name'), 'utf8')).to.equal('attic')
      expect(named.stderr).to.contain('another computer (attic)')
      expect((await homelab.json('autopilot status etc')).backupTime).to.equal(
        (await homelab.json('autopilot backup list'))[1].createdAt,
      )
    })

    it('a backup does not write to the mount point of an unmounted disk', async () => {
      etc('backups', 'own')
      await homelab.json('autopilot backup run')
      fs.rmSync(at('etc/name'))
      const table = `/dev/sdb1 ${at('etc')} ext4 defaults 0 2`
      const cat = `#!/bin/sh\nif [ "$1" = /etc/fstab ]; then echo '${table}'; else exec /bin/cat "$@"; fi\n`
      fs.mkdirSync(at('bin'))
      fs.writeFileSync(at('bin/cat'), cat, {mode: 0o755})
      const env = {PATH: `${at('bin')}:${process.env['PATH']}`}
      const restore = 'autopilot backup restore etc --in-place --yes'
      const refused = await homelab.run(restore, {env, exitCode: 8})
      expect(fs.existsSync(at('etc/name'))).to.equal(false)
      expect(refused.stderr).to.contain(`mount ${at('etc')}`)
      await homelab.run(restore)
      expect(fs.readFileSync(at('etc/name'), 'utf8')).to.equal('own')
    })

    it('a restore names the owner of foreign backups, and never overwrites files with them automatically', async () => {
      const other = await backUpElsewhere()
      const copy = await homelab.run(`autopilot backup restore etc --to ${at('copy')} --json`)
      expect(restored('copy')).to.equal('attic')
      expect(copy.stderr).to.contain('another computer (attic)')
      const result = await homelab.json('autopilot backup restore etc --in-place --yes', {exitCode: 8})
      expect(fs.readFileSync(at('etc/name'), 'utf8')).to.equal('now')
      expect(result.error.hint).to.contain(`--backup ${other}`)
    })

    it('finds the backups of a VM that was created again, and never overwrites another one with them', async () => {
      const write = (storage: string) =>
        fs.writeFileSync(file(), JSON.stringify({backup: {storage}, services: [{name: 'scratch', type: 'vm'}]}))
      write('nas')
      const {backup: old} = (await homelab.json('autopilot backup run')).results[0]
      // Backups of the same second have no order.
      await homelab.cluster.simulator.advance(2)
      await homelab.run('vm delete scratch --yes')
      await homelab.run('vm create scratch --empty --vmid 950 --disk nas:1GiB')
      await homelab.run('vm create other --empty --vmid 103 --disk nas:1GiB')
      await homelab.json('autopilot backup verify')
      const {backup: own} = (await homelab.json('autopilot backup run')).results[0]
      const found = async () =>
        (await homelab.json('autopilot backup list')).map((backup: {id: string; from?: string}) => [
          backup.id,
          backup.from,
        ])
      expect(await found()).to.deep.equal([
        [own, undefined],
        [old, 'former VM 103'],
      ])
      expect((await homelab.json('autopilot backup restore scratch --dry-run')).source.volume).to.equal(own)
      const refused = await homelab.run(`autopilot backup restore scratch --backup ${old} --in-place --yes --json`, {
        exitCode: 8,
      })
      expect(refused.json().error.message).to.equal('cannot overwrite scratch (VM 950) with a backup of VMID 103')
      const copy = await homelab.run(`autopilot backup restore scratch --backup ${old} --yes --json`)
      expect([copy.json().name, copy.json().source.volume]).to.deep.equal(['scratch-restored', old])
      expect(copy.stderr).to.contain('former VM 103')
      write('local')
      await homelab.json('autopilot backup verify')
      expect(await found()).to.deep.equal([
        [own, undefined],
        [old, 'former VM 103'],
      ])
    })

    it('after a change of the backup folder, earlier backups are located and not reported as missing', async () => {
      const place = `backups of etc are in ${at('backups/etc')}.`
      etc('backups', 'old')
      await homelab.json('autopilot backup run')
      etc('new', 'new')
      const {error} = (await homelab.json('autopilot backup verify', {exitCode: 10})).results[0]
      expect(error.message).to.equal('no backup found')
      expect(error.hint).to.contain(place)
      expect(await homelab.json('autopilot notify')).to.deep.equal([])
      const listed = await homelab.run('autopilot backup list --json')
      expect([listed.json(), listed.stderr.includes(place)]).to.deep.equal([[], true])
      const result = await homelab.json(`autopilot backup restore etc --to ${at('copy')}`, {exitCode: 5})
      expect(result.error.hint.includes(place)).to.equal(true)
      await homelab.json('autopilot backup run')
      await homelab.json('autopilot backup verify --all')
      expect((await homelab.run('autopilot backup list --json')).stderr).to.contain(place)
      etc('backups', 'old')
      await homelab.json('autopilot backup verify --all')
      await homelab.json(`autopilot backup restore etc --to ${at('copy')}`)
    })
  })

  it('dry runs of restore and backup test print their plans, and change nothing', async () => {
    const [source, backup, copy] = ['source', 'backup', 'copy'].map((name) => path.join(home, name)) as [
      string,
      string,
      string,
    ]
    fs.mkdirSync(source)
    fs.writeFileSync(path.join(source, 'a'), 'old')
    const services = [{name: 'photos', type: 'generic', backup_paths: [source]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: backup}, services}))
    const {backup: id} = (await homelab.json('autopilot backup run')).results[0]
    fs.writeFileSync(path.join(source, 'a'), 'new')
    expect(await homelab.json('autopilot backup restore photos --in-place --dry-run')).to.include({
      dryRun: true,
      backup: id,
      target: '/',
    })
    expect(await homelab.json(`autopilot backup restore photos --to ${copy} --dry-run`)).to.include({
      dryRun: true,
      backup: id,
      target: copy,
    })
    expect((await homelab.json('autopilot backup test --dry-run')).results).to.deep.equal([
      {target: 'photos', ok: true, dryRun: true, service: 'photos', backup: id},
    ])
    expect(fs.readFileSync(path.join(source, 'a'), 'utf8')).to.equal('new')
    expect(fs.existsSync(copy)).to.equal(false)
    expect(await homelab.json('autopilot runs')).to.have.length(1)
  })

  it('a restore reports partly restored files after Ctrl-C', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    await homelab.json('autopilot backup run')
    fs.mkdirSync(`${home}/bin`)
    fs.writeFileSync(`${home}/bin/tar`, `#!/bin/sh\ntouch ${home}/waits\nexec sleep 60\n`, {mode: 0o755})
    const restore = 'autopilot backup restore photos --in-place --yes --json'
    const env = {PATH: `${home}/bin:${process.env['PATH']}`}
    const running = homelab.start(restore, {env})
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    running.signal('SIGINT')
    const {exitCode, json} = await running
    expect([exitCode, json().error.message]).to.deep.equal([130, 'interrupted; photos may be only partly restored'])
  })

  it('partial output of a failed pipeline does not count as a backup', async () => {
    const dump = `{ echo 'create table users'; echo 'connection lost' >&2; exit 1; } | gzip > ${home}/dump.gz`
    const services = [{name: 'app', type: 'generic', backup_paths: [home], exclude: ['backups', 'state'], pre: dump}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const result = await homelab.json('autopilot backup run', {exitCode: 7})
    expect(result.results[0].error.message).to.contain('connection lost')
  })

  it('every command notices deleted backups', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    await homelab.json('autopilot backup run')
    expect(await homelab.json('autopilot status photos')).to.include({state: 'ok', backup: 'ok'})
    fs.rmSync(`${home}/backups/photos`, {recursive: true, maxRetries: 10})
    const result = await homelab.json('autopilot status photos', {exitCode: 10})
    expect([result.state, result.backup]).to.deep.equal(['problem', 'missing'])
  })

  describe('with lost photos', () => {
    const at = (name: string): string => path.join(home, name)
    const held = async () => (await homelab.json('autopilot backup list')).map((backup: object) => 'heldBy' in backup)

    /** Returns the kinds of the findings that are open after a backup. */
    async function backUp(): Promise<string[]> {
      const result = await homelab.json('autopilot backup run')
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
      const {findings} = await homelab.json('autopilot status photos')
      const ids = findings.map(({id}: {id: string}) => id)
      await homelab.json(`autopilot ack ${ids.join(' ')}`)
    }

    it('the status table shows a possible data loss next to an intact backup', async () => {
      await backUp()
      const {stdout} = await homelab.run('autopilot status -o table')
      expect(stdout).to.contain('ok (possible data loss)')
    })

    it('the name of a lost file cannot pass for a suggested command', async () => {
      const names = [...'0123456789'].map((number) => at(`photos/${number}". Run: homelab autopilot ack; reboot`))
      for (const name of names) fs.writeFileSync(name, name.repeat(99))

      await backUp()
      await acknowledge()
      for (const name of names) fs.rmSync(name)

      const [{message}] = (await homelab.json('autopilot backup run')).results[0].findings
      expect(message).to.match(/such as "\d\?\. Run\? homelab autopilot ack; reboot"$/)
    })

    it('notices lost files although someone has touched the previous backup', async () => {
      for (const name of fs.readdirSync(at('backups/photos'))) fs.chmodSync(at(`backups/photos/${name}`), 0o640)

      expect((await homelab.json('autopilot backup list'))[0].state).to.equal('unverified')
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
    const services = [{name: 'wiki', type: 'vm', vmid: 150}]
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'nas'}, services}))
    await homelab.run('vm clone 9001 wiki --vmid 150 --full')
    await homelab.json('autopilot backup run')
    await homelab.run('vm rename wiki notes')
    await homelab.json('autopilot backup run')
    await homelab.run('vm delete notes --yes')
    await homelab.run('vm clone 9001 game --vmid 150 --full')
    expect((await homelab.json('autopilot backup run', {exitCode: 6})).results[0].error?.message).to.contain(
      'VMID 150 of wiki used to belong to notes',
    )
    await homelab.json('autopilot backup run --force', {exitCode: 2})
    await homelab.json('autopilot backup run wiki --force')
  })

  it('warns before the first backup if it would stay on the node of its guest', async () => {
    fs.writeFileSync(file(), JSON.stringify({backup: {storage: 'local'}, services: [{name: 'dns', type: 'lxc'}]}))
    expect((await homelab.run('autopilot validate --online --json')).stderr).to.match(
      /dns: all backups would be lost together with pve\d/,
    )
  })

  it('does not replace the configuration of a running node', async () => {
    const write = (service: object) =>
      fs.writeFileSync(
        file(),
        JSON.stringify({backup: {root: `${home}/backups`}, services: [{name: 'pve1', type: 'host', ...service}]}),
      )
    write({backup_paths: [home], exclude: ['*'], volatile: [home]})
    await homelab.json('autopilot backup run')
    write({})
    // Finds everything.
    fs.mkdirSync(`${home}/bin`)
    fs.writeFileSync(`${home}/bin/sh`, '#!/bin/true\n', {mode: 0o755})
    const restore = 'autopilot backup restore pve1 --in-place --yes --json'
    const env = {PATH: `${home}/bin:${process.env['PATH']}`}
    await homelab.run(restore, {env, exitCode: EXIT_CODES['not-supported']})
  })

  it('only the config file that started a run knows it', async () => {
    const [photos, other] = [path.join(home, 'photos.yaml'), path.join(home, 'other.yaml')]
    const waits = `until test -e ${home}/go; do touch ${home}/waits; sleep 0.05; done`
    const services = [{name: 'photos', type: 'generic', backup_paths: [photos], pre: waits}]
    fs.writeFileSync(photos, JSON.stringify({backup: {root: `${home}/backups`}, services}))
    for (const configFile of [file(), other]) {
      fs.writeFileSync(configFile, JSON.stringify({services: [{name: 'photos', type: 'vm'}]}))
    }

    const running = homelab.start(`autopilot backup run --file ${photos} --json`)
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    running.signal('SIGINT')
    const {run: id} = (await running).json()
    fs.writeFileSync(`${home}/go`, '')
    for (const flags of ['', `--file ${other}`]) {
      await homelab.json(`autopilot resume ${id} ${flags}`, {exitCode: EXIT_CODES['not-found']})
    }

    const result = await homelab.json(`autopilot resume --file ${photos}`)
    expect([result.run, result.summary]).to.deep.equal([id, {ok: 1, failed: 0}])
  })

  it('resume copies all backups of the run, also those from before the interruption', async () => {
    const waits = `until test -e ${home}/go; do touch ${home}/waits; sleep 0.05; done`
    const service = {type: 'generic', backup_paths: [file()]}
    const services = [
      {name: 'early', ...service},
      {name: 'late', ...service, pre: waits},
    ]
    const backup = {root: `${home}/backups`, copies: [{name: 'usb', root: `${home}/usb`}]}
    fs.writeFileSync(file(), JSON.stringify({backup, services}))
    const running = homelab.start('autopilot backup run --parallel 1 --json')
    while (!fs.existsSync(`${home}/waits`)) await new Promise(setImmediate)
    running.signal('SIGINT')
    const {run} = (await running).json()
    fs.writeFileSync(`${home}/go`, '')

    expect((await homelab.json(`autopilot resume ${run}`)).results[0]).to.deep.include({copies: ['usb']})
    const listed: {place?: string; service: string}[] = await homelab.json('autopilot backup list')
    expect(listed.filter(({place}) => place === 'usb').map(({service}) => service)).to.have.members(['early', 'late'])
  })

  it('resume finishes an interrupted restore before newer runs of the same service', async () => {
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup: {root: `${home}/backups`}, services}))
    const made = await homelab.json('autopilot backup run')
    const from = {
      id: made.results[0].backup,
      service: 'photos',
      run: made.run,
      time: 0,
      sizeBytes: 1,
      state: 'ok',
    }
    const database = expectOk(Database.open(path.join(home, 'state/autopilot/autopilot.db')))
    for (const [id, kind] of [
      ['20990101-000000-aaaa', 'restore'],
      ['20990102-000000-bbbb', 'backup'],
    ] as const) {
      const order = kind === 'restore' ? JSON.stringify({from, inPlace: false, target: `${home}/restored`}) : null
      database.run('insert into runs (id, kind, started_at) values (?, ?, ?)', id, kind, Date.now())
      database.run("insert into steps (run, service, state, result) values (?, 'photos', 'planned', ?)", id, order)
    }

    database.close()
    const result = await homelab.json('autopilot resume')
    expect(result.run).to.equal('20990101-000000-aaaa')
    expect(fs.existsSync(`${home}/restored${file()}`)).to.equal(true)
  })

  it('streams a backup that fits on no disk to test it', async () => {
    const backup = {root: `${home}/backups`, compression: false}
    const services = [{name: 'photos', type: 'generic', backup_paths: [file()]}]
    fs.writeFileSync(file(), JSON.stringify({backup, services}))
    await homelab.json('autopilot backup run')
    const folder = `${home}/backups/photos`
    const manifest = path.join(
      folder,
      fs.readdirSync(folder).find((name) => name.endsWith('.json'))!,
    )
    const {signature: _, ...written} = JSON.parse(fs.readFileSync(manifest, 'utf8'))
    const key = SigningKey.read(`${home}/secrets/backup-key`, false)
    fs.writeFileSync(manifest, manifestText({...written, sizeBytes: 9e15}, key))
    fs.rmSync(`${home}/state`, {recursive: true, maxRetries: 10})
    const result = await homelab.json('autopilot backup test photos')
    expect(result.results[0], JSON.stringify(result)).to.include({ok: true}).and.to.have.property('writtenBytes')
  })

  it('update does not suggest the rule that the config file already has', async () => {
    fs.writeFileSync(
      file(),
      JSON.stringify({updates: {services: 'all', except: ['db']}, services: [{name: 'db', type: 'vm'}]}),
    )
    const {stderr} = await homelab.run('autopilot update')
    expect(stderr).to.contain('covers none').and.not.contain('add updates --all')
  })

  it('update distinguishes services without update settings from services that are up to date', async () => {
    fs.writeFileSync(file(), JSON.stringify({services: [{name: 'db', type: 'vm'}]}))
    for (const command of ['update', 'update --check']) {
      const {stderr} = await homelab.run(`autopilot ${command} --json`)
      expect(stderr.includes('no service is set up for updates')).to.equal(true)
    }

    expect(await homelab.json('autopilot runs')).to.deep.equal([])
    const result = await homelab.json('autopilot status db', {exitCode: 10})
    expect(result.state).to.equal('problem')
    expect(result.problem).to.contain('not in any')
  })

  it('init writes a config file that marks backups stored on the node of their guest', async () => {
    const {stderr} = await homelab.run('autopilot init --json')
    expect(fs.readFileSync(file(), 'utf8').match(/name: (\w+).*# backups stay on the same node/g)?.length).to.equal(2)
    expect(stderr).to.contain('backups of ci, playground are stored on the same node')
  })

  it('init names the new config file in the command that it suggests', async () => {
    const flags = '--file "my lab.yaml" --root backups --backend restic'
    const {stdout} = await homelab.run(`autopilot init ${flags}`)
    expect(stdout).to.contain("homelab autopilot recovery-kit --html --to kit.html --file 'my lab.yaml'")
    expect(stdout).to.contain("homelab autopilot backup run --file 'my lab.yaml'\n")
  })

  it('install writes a user unit that uses the same config and state paths', async () => {
    fs.writeFileSync(file(), 'services: []')
    // Root would install it for all.
    const uid = process.getuid!() || 1000
    fs.chownSync(file(), uid, -1)
    const install = async (flags = '') => {
      const env = {XDG_CONFIG_HOME: home, XDG_DATA_HOME: ''}
      return homelab.run(`autopilot install ${flags}`, {env, runtime: {uid}})
    }

    const unit = path.join(home, 'systemd/user/homelab-autopilot.service')
    const {unit: planned, text} = (await install('--dry-run --json')).json()
    expect([planned, fs.existsSync(unit)]).to.deep.equal([unit, false])
    expect(text.match(/^(Environment=\w+|User)/gm)).to.deep.equal([
      ...['Environment=HOMELAB_CONFIG_DIR', 'Environment=XDG_CONFIG_HOME', 'Environment=PATH'],
    ])
    const {stdout} = await install()
    expect(fs.readFileSync(unit, 'utf8')).to.equal(text)
    expect(stdout).to.match(/systemctl --user daemon-reload\n.*enable --now homelab-autopilot\n.*enable-linger/)
  })
})
