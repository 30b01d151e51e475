import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {parse} from 'yaml'
import {Database} from '../../../src/autopilot/core/state/database.js'
import {loadSqlite} from '../../../src/autopilot/core/state/sqlite.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunOptions} from '../../helpers/cli/run-command.js'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

const FILE = 'homelab-autopilot.yaml'

describe('autopilot remove, rename and uninstall', () => {
  let folder: ConfigFolder
  let original: string
  const at = (name: string): string => path.join(folder.path, name)
  const archives = (name: string): string[] => fs.readdirSync(at(name)).filter((file) => file.includes('.tar'))

  async function run(line: string, exitCode = 0, options: RunOptions = {}) {
    const outcome = await runCommand(['autopilot', ...line.split(' ')], {configDir: folder.path, ...options})
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  async function backups(name = ''): Promise<{service: string; place?: string; state: string; heldBy?: string[]}[]> {
    return (await run(`backup list ${name} --json`.replace('  ', ' '))).json()
  }

  /** Backs up the folder `photos`, with a copy in `usb`. */
  async function backUp(): Promise<void> {
    await run(`add folder ${at('photos')}`)
    await run(`add copy ${at('usb')} --name usb --removable`)
    await run('backup run photos')
  }

  /** Backs up `photos` again after it has lost most of its files, and returns the ID of the notice. */
  async function loseFiles(): Promise<string> {
    fs.rmSync(at('photos/trip'), {recursive: true})
    await run('backup run photos')
    return (await backups('photos')).flatMap(({heldBy = []}) => heldBy).find((id) => /^[\da-f]{6}$/.test(id))!
  }

  /** Returns the service of each open or unsent alert about `photos`. */
  async function pendingAlerts(): Promise<string[]> {
    const database = expectOk(Database.open(at('state/autopilot.db'), await loadSqlite()))
    const {messages} = new AutopilotState(database, Date.now, process.pid)
    const names = [...messages.open('backup').map(({name}) => name), ...messages.waiting(0).map(({service}) => service)]
    database.close()
    return names.filter((name) => name.startsWith('photos'))
  }

  beforeEach(() => {
    folder = new ConfigFolder()
    original = `# my lab\nstate_dir: ${at('state')}\nbackup:\n  root: ${at('backups')} # second disk\n  retention: {keep_last: 1}\n`
    folder.write(FILE, original)
    folder.write('photos/cat.txt', 'a cat')
    for (let index = 0; index < 20; index++) folder.write(`photos/trip/${index}.jpg`, `picture ${index}`)

    fs.mkdirSync(at('usb'))
  })
  afterEach(() => folder.remove())

  it('remove takes away what add has created, and keeps the password of the copies', async () => {
    folder.write('hook', 'http://127.0.0.1:9/hook')
    folder.write('password', 'correct horse')
    await run(`add folder ${at('photos')}`)
    await run(`add copy ${at('usb')} --name usb --password-file ${at('password')} --skip-test`)
    await run(`add alert webhook --url-file ${at('hook')} --skip-test`)
    await run('add check router tcp --host 127.0.0.1 --port 1 --new --skip-test')
    await run('add check router tcp --host 127.0.0.1 --port 2 --skip-test')
    const complete = folder.read(FILE)
    await run('remove photos', EXIT_CODES.usage)
    expect((await run('remove photos --dry-run --json')).json()).to.include({changed: false, dryRun: true})
    expect((await run('remove phtos --yes', 5)).stderr).to.contain('photos')
    expect((await run('remove check router tcp --yes', 6)).stderr).to.contain('2: tcp 127.0.0.1 2')
    expect(folder.read(FILE)).to.equal(complete)

    for (const entry of ['check router 2', 'check router', 'alert webhook', 'usb', `folder ${at('photos')}`]) {
      await run(`remove ${entry} --yes`)
    }

    expect(folder.read(FILE)).to.equal(original)
    expect(fs.readdirSync(at('secrets')).filter((name) => name.startsWith('autopilot-'))).to.deep.equal([
      'autopilot-usb-repository_password',
    ])
  })

  it('a service is no longer down after its last health check is removed', async () => {
    await run(`add folder ${at('photos')}`)
    await run('backup run photos')
    await run('add check photos tcp --host 127.0.0.1 --port 1 --skip-test')
    folder.write(FILE, `${folder.read(FILE)}monitoring: {failure_threshold: 1, uplink: []}\n`)
    await run('check photos', 10)
    await run('status', 10)
    await run('remove check photos --yes')
    await run('status')
  })

  it('remove saves a repository password that only the config file had', async () => {
    folder.write(FILE, `${original}  copies: [{name: nas, repository: ${at('nas')}, repository_password: hunter22}]\n`)
    const {stdout} = await run('remove copy nas --yes')
    expect(folder.read('secrets/autopilot-nas-repository_password')).to.equal('hunter22\n')
    expect(stdout).to.contain('--password-file').and.not.contain('hunter22')
  })

  it('remove deletes the file in services.d, and the references in the config file', async () => {
    folder.write(FILE, `${original}services: [{name: web, type: generic, backup: false, depends_on: db}]\n`)
    folder.write('services.d/db.yaml', 'name: db\ntype: generic\nbackup: false\n')
    await run('remove db --yes')
    expect(fs.readdirSync(at('services.d'))).to.deep.equal([])
    expect(parse(folder.read(FILE)).services).to.deep.equal([{name: 'web', type: 'generic', backup: false}])
  })

  it('a removed service sends no more alerts, and its backups can be listed and restored', async () => {
    await backUp()
    folder.write(FILE, `${folder.read(FILE)}notifications: [{type: command, command: 'false'}]\n`)
    await loseFiles()
    expect(await pendingAlerts()).to.deep.equal(['photos', 'photos'])
    await run('remove photos --yes')
    expect(await pendingAlerts()).to.deep.equal([])
    await run('status')
    expect((await backups()).map(({service}) => service)).to.deep.equal(Array.from({length: 4}, () => 'photos'))

    fs.rmSync(at('state'), {recursive: true})
    expect((await run('backup files photos')).stdout).to.contain('cat.txt')
    await run('restore photos --in-place --yes', EXIT_CODES.usage)
    const offers = await run(`restore photos --to ${at('out')}`, EXIT_CODES.usage)
    await run(/restore photos --backup .*/.exec(offers.stderr)![0])
    expect(fs.readdirSync(at('out'), {recursive: true}).join()).to.contain('cat.txt')
    expect(await pendingAlerts()).to.deep.equal([])
    await run('backup list phtos', 5)
  })

  it('restore without arguments names the removed services that have backups', async () => {
    await backUp()
    await run('remove photos --yes')
    expect((await run('restore', EXIT_CODES.usage)).stderr).to.contain('homelab autopilot restore photos --to DIR')
    await run('remove photos --delete-backups --yes')
    expect((await run('restore', EXIT_CODES.usage)).stderr).not.to.contain('photos')
  })

  it('the guided restore lists a removed service, and restores it into a new folder', async () => {
    await backUp()
    await run('remove photos --yes')
    const cluster = await startCluster()
    const outcome = await answer(cluster, ['autopilot', 'restore'], {configDir: folder.path}, ['', '', '', at('out')])
    await cluster.stop()
    expect(outcome.exitCode, outcome.stderr).to.equal(0)
    expect(outcome.stderr)
      .to.contain('photos  removed')
      .and.not.match(/exactly as it was|missing files/)
    expect(fs.readdirSync(at('out'), {recursive: true}).join()).to.contain('cat.txt')
  })

  it('the restore of a removed service names the folder that has the files', async () => {
    await backUp()
    await run('remove photos --yes')
    const {stdout} = await run(`restore photos --to ${at('out')}`)
    expect(fs.readdirSync(/ to (.+)/.exec(stdout)![1]!)).to.have.members(['cat.txt', 'trip'])
  })

  it('add continues the backups of a removed service only for the same folder', async () => {
    await backUp()
    const notice = await loseFiles()
    await run('remove photos --yes')
    folder.write('other/photos/dog.txt', 'a dog')
    await run(`add folder ${at('other/photos')}`, 6)
    await run(`add folder ${at('photos')}`)
    await run('backup run photos')
    expect((await backups('photos')).flatMap(({heldBy = []}) => heldBy)).to.contain(notice)
  })

  it('--delete-backups deletes only the backups of that service, and names an unplugged disk', async () => {
    await backUp()
    folder.write('docs/letter.txt', 'a letter')
    await run(`add folder ${at('docs')}`)
    await run('backup run docs')
    const other = folder.write('other.yaml', folder.read(FILE).replace(/ {2}copies:\n.*\n/, ''))
    await run(`backup run photos --file ${other}`)
    await run('remove photos --delete-backups', EXIT_CODES.usage)
    await run('remove photos --delete-backups --dry-run')
    expect(archives('backups/photos')).to.have.length(2)

    fs.renameSync(at('usb'), at('drawer'))
    const {stdout} = await run('remove photos --delete-backups --yes', EXIT_CODES.partial)
    expect(stdout).to.contain('deleted 1 backup in').and.contain('cannot delete the backups in usb')
    fs.renameSync(at('drawer'), at('usb'))
    await run('remove photos --delete-backups --yes')
    const left = ['backups/photos', 'usb/photos', 'backups/docs', 'usb/docs'].map((name) => archives(name).length)
    expect(left).to.deep.equal([1, 0, 1, 1])
  })

  it('rename keeps history, holds and retention, also on an unplugged disk and after a rebuild', async () => {
    await backUp()
    const notice = await loseFiles()
    const [{run: lastRun}] = (await run('runs --json')).json()
    fs.renameSync(at('usb'), at('drawer'))
    await run('rename photos pictures')
    fs.renameSync(at('drawer'), at('usb'))
    expect((await run(`runs ${lastRun}`)).stdout).to.contain('pictures')
    expect((await run('status --json', EXIT_CODES['check-failed'])).stdout).to.contain(notice)

    for (const isRebuilt of [false, true]) {
      if (isRebuilt) fs.rmSync(at('state'), {recursive: true})

      await run('backup run pictures')
      const listed = await backups()
      expect([...new Set(listed.map(({service}) => service))]).to.deep.equal(['pictures'])
      expect((await run('status --json', EXIT_CODES['check-failed'])).stdout).to.contain(notice)
      expect(
        listed.filter(({place}) => place === undefined),
        'the newest and the held backup',
      ).to.have.length(2)
      expect(listed.filter(({heldBy}) => heldBy?.includes(notice))).to.have.length(2)
    }

    await run(`restore photos --path cat.txt --to ${at('out')}`)
    folder.write('other/photos/dog.txt', 'a dog')
    expect((await run(`add folder ${at('other/photos')} --skip-test`, 2)).stderr).to.contain(
      'stored under the name photos',
    )
    await run('remove photos --delete-backups --yes', 5)
    expect((await run('remove pictures --yes')).stdout).to.contain('restore photos --to')
    expect(await backups('photos')).to.have.length(6)
    expect((await run('restore pictures', 5)).stderr).to.contain('Services: photos')
  })

  it('rename offers a list of services, and asks again after an invalid name', async () => {
    await run(`add folder ${at('photos')} --skip-test`)
    const cluster = await startCluster()
    const answers = ['', 'Family Photos', 'family']
    const outcome = await answer(cluster, ['autopilot', 'rename'], {configDir: folder.path}, answers)
    await cluster.stop()
    expect(outcome.stdout + outcome.stderr).to.contain('renamed photos to family')
  })

  it('rename refuses a guest, and a name that has backups', async () => {
    await backUp()
    await run('remove photos --yes')
    folder.write(
      FILE,
      `${folder.read(FILE)}services: [{name: web, type: lxc}, {name: nas, type: generic, backup: false}]\n`,
    )
    await run('rename web www', EXIT_CODES.refused)
    for (const taken of ['web', 'photos']) await run(`rename nas ${taken}`, 6)
  })

  it('uninstall stops and deletes the unit, even if the config file is invalid', async () => {
    folder.write(
      'bin/systemctl',
      `#!/bin/sh\necho "$@" >> ${at('called')}\ntest ! -e ${at('broken')} -o "$2" != disable\n`,
      0o755,
    )
    const env = {XDG_CONFIG_HOME: folder.path, PATH: `${at('bin')}:${process.env['PATH']}`}
    const options = {env, runtime: {uid: process.getuid!() || 1000}}
    await run('install', 0, options)
    await run('install --listen 127.0.0.1:9000', 0, options)
    expect((await run('uninstall --dry-run', 0, options)).stdout).to.contain(`backups: ${at('backups')}`)
    folder.write('broken', '')
    await run('uninstall --yes', 7, options)
    expect(fs.readdirSync(at('systemd/user'))).to.have.length(2)

    fs.rmSync(at('broken'))
    folder.write(FILE, 'services: 5')
    expect((await run('uninstall --yes', 0, options)).stdout).to.contain(at(FILE))
    expect(fs.readdirSync(at('systemd/user'))).to.deep.equal([])
    expect(folder.read('called')).to.contain('--user disable --now homelab-autopilot\n--user daemon-reload\n')
    expect((await run('uninstall --json', 0, options)).json()).to.include({changed: false})
  })
})
