import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {configWarnings, loadAutopilot} from '../../../../src/autopilot/config/load.js'
import {autopilotJsonSchema} from '../../../../src/autopilot/config/schema.js'
import {EVENT_GROUPS, EVENTS} from '../../../../src/autopilot/core/settings/notification.js'
import {pluginsOf} from '../../../../src/autopilot/core/settings/settings.js'
import type {CommandCheck} from '../../../../src/autopilot/monitoring/checks/command.js'
import type {AppEnvironment} from '../../../../src/config/locations.js'
import type {ConfigProblem} from '../../../../src/config/problem.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const SAMPLES = path.resolve('test/fixtures/autopilot')

describe('the autopilot config file', () => {
  let folder: string
  beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-config-'))))
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  function load(text: string, services: Readonly<Record<string, string>> = {}) {
    const file = path.join(folder, 'homelab-autopilot.yaml')
    fs.writeFileSync(file, text, {mode: 0o644})
    fs.mkdirSync(path.join(folder, 'services.d'), {recursive: true})
    for (const [name, content] of Object.entries(services)) {
      fs.writeFileSync(path.join(folder, 'services.d', name), content)
    }

    return loadAutopilot(environment(), {file, ...OPTIONS})
  }

  const OPTIONS = {timeZone: 'UTC', signal: new AbortController().signal, onUnapproved: () => {}}
  const environment = (cwd = folder): AppEnvironment => ({
    env: {PASSWORD: 'from env'},
    cwd,
    home: folder,
    configDir: folder,
    dataDir: folder,
    uid: process.getuid?.(),
    version: '1',
    unique: () => 'x',
  })

  for (const [text, meant] of Object.entries({
    'backup: {copies: [{name: a, root: /a, bandwidth: 5MiB}]}': 'rate',
    'backup: {copies: [{name: a, root: /a, bwlimit: 5MiB}]}': 'rate',
    'global: {backup: {keep: 5}}': 'retention',
    'backup: {cron: daily}': 'schedule',
    'backup: {paused: true}': 'enabled',
    'services: [{name: a, type: generic, backup_paths: [/a], include: [/b]}]': 'backup_paths',
    'retention: 5': 'backup.retention',
    'bandwidth: 5MiB': 'backup.copies[].rate',
  })) {
    it(`suggests ${meant} for the unknown key in "${text}"`, async () => {
      expect(String(expectErr(await load(text)).hint)).to.include(`did you mean ${meant}?`)
    })
  }

  it('searches the keys of a service for an unknown key in services.d', async () => {
    const failed = expectErr(await load('', {'a.yaml': '{name: a, type: generic, backup_paths: [/a], skip: [b]}'}))
    expect(String(failed.hint)).to.include('did you mean exclude?')
  })

  it('keeps the meaning of 6M and 20Mb, and warns with the file and line', async () => {
    const text = 'backup:\n  root: /a\n  max_age: 6M\n  copies: [{name: 6M, root: /b, rate: 20Mb, max_age: 6mo}]\n'
    const service = '- {name: a, type: generic, backup: false,\n  health_checks: [{type: push, interval: 5M}]}\n'
    const settings = expectOk(await load(text, {'a.yaml': service}))
    const {backup, copies} = settings
    const warnings = configWarnings(settings)
    expect([backup.maxAgeMs, copies[0]?.bytesPerSecond]).to.deep.equal([360_000, 20 * 1024 ** 2])
    expect(warnings.map((warning) => String(warning).replace(`${folder}${path.sep}`, ''))).to.deep.equal([
      'homelab-autopilot.yaml:3:3: backup.max_age: "6M" is read as minutes (use 6min for minutes, or 6mo for months)',
      'homelab-autopilot.yaml:4:33: backup.copies[0].rate: "20Mb" is read as bytes, not bits (use 20MiB for bytes, or 2.5MiB for about 20 Mbit/s)',
      `${path.join('services.d', 'a.yaml')}:2:32: [0].health_checks[0].interval: "5M" is read as minutes (use 5min for minutes, or 5mo for months)`,
    ])
  })

  const problems = async (text: string, services?: Readonly<Record<string, string>>): Promise<string[]> => {
    const failed = expectErr(await load(text, services))
    return (failed.details!['problems'] as ConfigProblem[]).map(
      (problem) => `${problem.line}:${problem.column} ${problem.path}: ${problem.message} (${problem.remedy})`,
    )
  }

  for (const name of fs.readdirSync(SAMPLES).filter((entry) => entry.endsWith('.yaml'))) {
    it(`the real-world config file ${name} loads unchanged`, async () => {
      expect((await load(fs.readFileSync(path.join(SAMPLES, name), 'utf8'))).isOk()).to.equal(true)
    })
  }

  it('a key without effect causes one warning', async () => {
    const {warnings} = expectOk(await load(fs.readFileSync(path.join(SAMPLES, 'restore-testing.yaml'), 'utf8')))
    expect(warnings.flatMap((warning) => /^(\S+) has no effect/.exec(warning)?.[1] ?? [])).to.deep.equal([
      'backup.restore_testing.test_environment',
    ])
  })

  it('include_rto_metrics can be turned off', async () => {
    const loaded = await load('backup: {restore_testing: {notifications: {include_rto_metrics: false}}}')
    expect(expectOk(loaded).restoreTests.includesDuration).to.equal(false)
  })

  it('a cluster switch causes a warning only for a value that the autopilot does not follow', async () => {
    const sample = fs.readFileSync(path.join(SAMPLES, 'cluster-node-paths.yaml'), 'utf8')
    expect(expectOk(await load(sample.replace('updates: 1', 'updates: 2'))).warnings).to.deep.equal([
      'hypervisor.cluster.max_parallel_updates has no effect: nodes are always upgraded one at a time',
    ])
  })

  it('reads an abbreviation as the time zone that it stands for', async () => {
    expect(expectOk(await load('timezone: JST')).timeZone).to.equal('Asia/Tokyo')
  })

  it('the same keys work under global', async () => {
    const settings = expectOk(await load('global: {backup: {retention_days: 30}, timezone: Europe/Berlin}'))
    expect(settings.timeZone).to.equal('Europe/Berlin')
    expect(settings.backup.retention).to.deep.equal({last: 3, daily: 30})
    expect(await problems('global: {backup: {storage: a}}\nbackup: {storage: b}')).to.deep.equal([
      '1:10 global.backup: this setting also appears at the top level of the config file (remove one of the two settings)',
    ])
  })

  it('a repository setting selects restic, and keys without effect cause a warning', async () => {
    const backupOf = async (keys: string) => expectOk(await load(`backup: {${keys}}`))
    expect((await backupOf('root: /a, repository: /b')).backup.backend).to.equal('restic')
    const keys = 'root: /a, backend: files, repository: /b, repository_password_env: X, retention_days: 3'
    expect((await backupOf(`${keys}, retention: {keep_last: 1}`)).warnings).to.deep.equal([
      'backup.repository has no effect: this setting applies only to the restic backend',
      'backup.repository_password_env has no effect: this setting applies only to the restic backend',
      'backup.retention_days has no effect: backup.retention overrides it',
    ])
  })

  it('checks that a restore test cannot run cause a warning, and excluded folders may end with a slash', async () => {
    const test = (type: string) => `restore_testing: {health_checks: [{type: ${type}, name: a.lan}]}`
    const services = [
      `{name: a, type: generic, backup_paths: [/a], exclude: [cache/, /a/b//], ${test('dns')}}`,
      `{name: b, type: vm, ${test('dns')}}`,
      `{name: c, type: vm, restore_testing: {health_checks: [{type: tcp, host: c, port: 1}]}}`,
    ]
    const settings = expectOk(await load(`backup: {root: /b}\nservices: [${services.join(', ')}]`))
    expect(settings.services[0]?.exclude).to.deep.equal(['cache', '/a/b'])
    expect(settings.warnings).to.deep.equal([
      'the dns check in restore_testing of a has no effect: restore tests of file backups compare file contents and run no health checks',
      'the dns check in restore_testing of b has no effect: this check needs a network, but the temporary guests of restore tests have none',
    ])
  })

  it('guests and folders can list the components that are not backed up on purpose', async () => {
    const {services} = expectOk(
      await load(`services:
  - {name: a, type: generic, backup_paths: [/a], not_backed_up: [/a/media/]}
  - {name: b, type: vm, not_backed_up: [scsi1]}`),
    )
    expect(services.map(({notBackedUp}) => notBackedUp)).to.deep.equal([['/a/media'], ['scsi1']])
  })

  it('a project config file that links to an endless device is ignored', async () => {
    const cwd = path.join(folder, 'project')
    fs.mkdirSync(cwd)
    fs.symlinkSync('/dev/zero', path.join(cwd, 'homelab-autopilot.yaml'))
    const failed = expectErr(await loadAutopilot(environment(cwd), {file: undefined, ...OPTIONS}))
    expect(failed.message).to.equal('no autopilot config file found')
  })

  it('loads more services from services.d', async () => {
    const more = {
      'a.yaml': 'name: one\ntype: vm',
      'b.yml': '- {name: two, type: lxc}\n- {name: three, type: lxc}',
      'c.txt': '!',
    }
    const {services} = expectOk(await load('services: [{name: zero, type: vm}]', more))
    expect(services.map(({name}) => name)).to.deep.equal(['zero', 'one', 'two', 'three'])
    expect(expectErr(await load('services: [{name: one, type: vm}]', more)).message).to.contain(
      'two services named one',
    )
    expect(await problems('', {'a.yaml': 'name: one\ntype: vmm'})).to.deep.equal([
      '2:1 type: is not valid (use vm, lxc, host, unraid, docker, libvirt, esxi, systemd, generic, plugin, plugin-guest, caddy or nginx-proxy-manager)',
    ])
  })

  it('reports copies that would never run, and destinations with the same name', async () => {
    const copies = [
      ...['{name: usb, root: /a}', '{name: usb, root: /b}', '{name: backup, root: /c, services: [photo]}'],
      ...['{name: nas, storage: nas, services: [docs, db]}', '{name: friend, schedule: daily}'],
    ]
    const services = '[{name: db, type: vm}, {name: docs, type: generic, backup_paths: [/srv]}]'
    const text = `backup: {copies: [${copies.join(', ')}]}\nservices: ${services}`
    const failed = expectErr(await load(text))
    expect((failed.details!['problems'] as ConfigProblem[]).map(({message}) => message)).to.deep.equal([
      'there are two destinations named usb',
      'there are two destinations named backup',
      'the destination backup lists photo, which is not a service in the config file',
      'the destination nas lists the service docs, but a Proxmox storage can only hold backups of Proxmox guests',
      'the destination friend has no root, repository or storage',
    ])
    // A guest may have been deleted since.
    await load('guests: all\nbackup: {copies: [{name: usb, root: /a, services: [db]}]}')
    const file = path.join(folder, 'homelab-autopilot.yaml')
    const {warnings} = expectOk(await loadAutopilot(environment(), {file, ...OPTIONS, guests: []}))
    expect(warnings).to.include('the destination usb lists db, which is not a service in the config file')
  })

  it('monitors the cluster if one of its guests is a service', async () => {
    const watches = async (text: string) => expectOk(await load(text)).monitoring.cluster
    expect(await watches('services: [{name: db, type: vm}]')).to.equal(true)
    expect(await watches('hypervisor: {host: pve1.lan}')).to.equal(true)
    expect(await watches('services: [{name: nas, type: host}]')).to.equal(false)
  })

  it('reads hypervisor: proxmox with hypervisor_host like hypervisor.host', async () => {
    const settings = expectOk(await load('global: {hypervisor: proxmox, hypervisor_host: pve1.lan}'))
    expect(settings.login).to.deep.equal({endpoints: ['pve1.lan']})
    expect(settings.monitoring.cluster).to.equal(true)
    expect(settings.warnings).to.deep.equal([])
  })

  it('names the wrong key in both forms of hypervisor', async () => {
    expect(await problems('hypervisor: {context: lab}\nhypervisor_host: pve1')).to.deep.equal([
      '2:1 hypervisor_host: this setting cannot be combined with hypervisor.context (remove one of the two settings)',
    ])
    expect(await problems('hypervisor: {host: [a], hots: b}')).to.deep.equal([
      '1:14 hypervisor.host: is not a string (write a string)',
      '1:25 hypervisor.hots: is not a known key (did you mean host?)',
    ])
    expect((await problems('hypervisor: esxi'))[0]).to.contain('other hypervisors under "services"')
    for (const text of ['hypervisor: {type: esxi}', 'global: {hypervisor: {type: esxi}}']) {
      expect((await problems(text))[0]).to.contain('use "proxmox"; add an ESXi host under "esxi_hosts"')
    }
  })

  it('reports all config errors at once, each with its position and fix', async () => {
    const text = `backup: {root: relative, schedule: "25:00", retention: {keep_dayly: 3}}
notifications:
  - {type: ntfy, ur: b}
  - {type: email, smtp_host: a, from: b, to: c, smtp_password_env: X, smtp_password_file: y}
services:
  - {name: a, type: vm, backup_paths: [/etc]}
  - {name: b, type: generic}`
    expect(await problems(text)).to.deep.equal([
      '1:10 backup.root: is not valid (use an absolute path, e.g. /mnt/backups, or the key "repository" for a restic URL)',
      '1:26 backup.schedule: is not valid (use e.g. "03:30", "sun 03:30", "daily", or a cron line)',
      '1:57 backup.retention.keep_dayly: is not a known key (did you mean keep_daily?)',
      '3:5 notifications[0].url: is missing (add url, or url_command)',
      '3:18 notifications[0].ur: is not a known key (did you mean url?)',
      '4:71 notifications[1].smtp_password_file: the secret smtp_password is set in more than one way (keep only one of the settings that provide this secret)',
      '6:25 services[0].backup_paths: this setting does not apply to vm services (to back up files, add a second service of type generic)',
      '7:5 services[1].backup_paths: is missing (list the folders to back up)',
    ])
  })

  it('each type of health check needs only its own settings', async () => {
    const checks = [
      {type: 'http', url: 'https://cloud.lan'},
      {type: 'tcp', host: 'cloud.lan', port: 22},
      {type: 'dns', name: 'cloud.lan', server: '192.0.2.1'},
      {type: 'ping', host: 'cloud.lan'},
      {type: 'command', command: 'true'},
      {type: 'database', script: 'true'},
      {type: 'systemd', unit: 'postgresql'},
      {type: 'docker', container: 'web'},
    ]
    const loaded = await load(JSON.stringify({services: [{name: 'a', type: 'vm', health_checks: checks}]}))
    expectOk(loaded)
  })

  it('reports mistakes in health checks and dependencies', async () => {
    const text = `monitoring: {uplink: [example.org], maintenance: [{schedule: daily, duration: long}]}
services:
  - {name: a, type: vm, health_checks: [{type: htp}, {type: http, url: cloud.lan}, {type: database}]}
  - {name: b, type: vm, health_checks: [{type: command, command: a, script: b}]}`
    expect(await problems(text)).to.deep.equal([
      '1:23 monitoring.uplink[0]: is not valid (use e.g. 1.1.1.1:443)',
      '1:69 monitoring.maintenance[0].duration: is not valid (use a duration, e.g. 2h)',
      '3:42 services[0].health_checks[0].type: is not valid (use http, tcp, dns, ping, push, command, systemd, docker, unraid or plugin)',
      '3:67 services[0].health_checks[1].url: is not valid (use e.g. https://cloud.lan)',
      '3:84 services[0].health_checks[2].command: is missing (add a command that exits with 0 when the service is healthy)',
      '4:69 services[1].health_checks[0].script: this setting cannot be combined with "command" (keep either "command" or "script")',
    ])
    const services = 'services: [{name: a, type: vm, depends_on: b}, {name: b, type: vm, depends_on: [a, c]}]'
    const {details} = expectErr(await load(services))
    expect((details!['problems'] as ConfigProblem[]).map(({message}) => message)).to.deep.equal([
      ...['a depends on itself', 'b depends on c, which is not a service in the config file', 'b depends on itself'],
    ])
  })

  it('reports errors in drills with their positions, also for services from other files', async () => {
    const drills = `drills:
  - name: fire
    steps: [Call Ann, {restore: one}]
  - name: fire
    steps:
      - restore: all
      - restore: [one, two, none]`
    const services = {'one.yaml': 'name: one\ntype: vm', 'two.yaml': 'name: two\ntype: vm\nbackup: false'}
    const found = [
      '4:5 drills[1].name: another recovery drill has this name (give each recovery drill a unique name)',
      ...['two', 'none'].map(
        (name) =>
          `7:9 drills[1].steps[1]: ${name} is not a service with backups enabled (correct the service name, or enable backups for the service)`,
      ),
    ]
    expect(await problems(drills, services)).to.deep.equal(found)
    expect(await problems(`global:\n${drills.replaceAll(/^/gm, ' ')}`, services)).to.have.length(3)
  })

  it('each destination has its own read_back, which needs a unit', async () => {
    const text = 'backup: {root: /a, read_back: 25%, copies: [{name: b, root: /b, read_back: 0}, {name: c, root: /c}]}'
    const {backup, copies} = expectOk(await load(text))
    const settings = [backup, ...copies.map((copy) => copy.backup)].map(({readBack}) => readBack)
    expect(settings).to.deep.equal([{share: 0.25}, {share: 0}, undefined])
    for (const value of ['25', 'often']) {
      expect((await problems(`backup: {read_back: ${value}}`)).join()).to.match(/backup\.read_back: .*25% or 50GB/)
    }
  })

  it('lets only one service update a guest', async () => {
    const update = 'update: {strategy: apt}'
    const text = `services:
  - {name: a, type: vm, vmid: 200, ${update}}
  - {name: b, type: vm, vmid: 200}
  - {name: c, type: vm, vmid: 200, ${update}}`
    expect(await problems(text)).to.deep.equal([
      '4:36 services[2].update: the service a already updates VMID 200 (remove "update" from one of the two services)',
    ])
  })

  it('finds the files of a Compose project itself', async () => {
    const text = `services:
  - {name: a, type: docker, backup_paths: [/srv/a]}
  - {name: b, type: vm, compose: /srv/b, pre: 'true', update: {strategy: compose}}`
    expect(await problems(text)).to.deep.equal([
      '2:5 services[0].compose: is missing (add the folder of the Compose project, e.g. /srv/paperless, or container: NAME)',
      '2:29 services[0].backup_paths: this setting does not apply to docker services (to back up other files, add a second service of type generic; bind mounts and volumes are backed up automatically)',
      '3:25 services[1].compose: this setting does not apply to vm services (remove the setting, or use type: docker)',
      '3:42 services[1].pre: this setting does not apply to vm services (to back up files, add a second service of type generic)',
      '3:64 services[1].update.strategy: the compose strategy needs a Compose project (use "type: docker" for the service, and specify the folder of the Compose project)',
    ])
    const {monitoring, services} = expectOk(
      await load('services: [{name: a, type: docker, compose: /srv/a/, host: "ssh://root@docker1:23"}]'),
    )
    const host = {destination: 'root@docker1', port: 23}
    expect(services[0]).to.include({compose: '/srv/a'}).and.to.deep.include({host})
    expect(monitoring.services[0]?.checks).to.deep.equal([{type: 'compose', path: '/srv/a', host, timeoutMs: 10_000}])
  })

  it('rejects the settings of Compose projects for a container from docker run', async () => {
    const text = 'services: [{name: a, type: docker, container: a, project: a, update: {strategy: compose}}]'
    expect(await problems(text)).to.deep.equal([
      '1:50 services[0].project: this setting cannot be combined with the container setting (remove one of the two settings)',
      '1:71 services[0].update.strategy: the compose strategy cannot update a container that was started with docker run (move the container to a Compose project, or use strategy: unraid or script)',
    ])
  })

  it('presets supply the paths of common programs, unless the config file sets them', async () => {
    const text = `services:
  - {name: a, type: caddy}
  - {name: b, type: nginx-proxy-manager, host: root@npm}
  - {name: c, type: nginx-proxy-manager, compose: /srv/npm}
  - {name: d, type: caddy, backup_paths: [/srv/caddy], unit: web}`
    const {monitoring, services} = expectOk(await load(text))
    expect(services.map(({compose, paths, sqlite, type}) => [type, compose ?? paths, sqlite])).to.deep.equal([
      ['systemd', ['/etc/caddy', '/var/lib/caddy'], undefined],
      ['generic', ['/data', '/etc/letsencrypt'], 'database.sqlite'],
      ['docker', '/srv/npm', 'database.sqlite'],
      ['systemd', ['/srv/caddy'], undefined],
    ])
    const checked = monitoring.services.map(({checks}) =>
      checks.map((check) => ('command' in check ? (check as CommandCheck).command.at(-1) : check.type)),
    )
    expect(checked).to.deep.equal([['caddy'], [], ['compose'], ['web']])
    expect(await problems('services: [{name: a, type: caddy, vmid: 100}]')).to.deep.equal([
      '1:35 services[0].vmid: this setting does not apply to caddy services (remove the setting, or use type: vm or type: lxc)',
    ])
  })

  it('accepts plugins for services, checks, updates and channels', async () => {
    const text = `notifications: [{type: plugin, plugin: matrix, options: {url: a, url_file: b}}]
services:
  - name: a
    type: plugin
    plugin: app
    options: {folder: /srv/a}
    timeout: 5m
    update: {strategy: plugin, timeout: 2h}
    health_checks: [{type: plugin}, {type: plugin, plugin: zfs, timeout: 3s}]`
    const settings = expectOk(await load(text))
    const options = {folder: '/srv/a'}
    expect(pluginsOf(settings).map(({find: _, ...plugin}) => plugin)).to.deep.equal([
      {name: 'matrix', options: {url: 'a', url_file: 'b'}, timeoutMs: 60_000},
      {name: 'app', options, timeoutMs: 300_000},
      {name: 'app', options, timeoutMs: 7_200_000},
      {name: 'app', options, timeoutMs: 10_000},
      {name: 'zfs', options: {}, timeoutMs: 3000},
    ])
    const wrong = `services:
  - {name: a, type: plugin, backup_paths: [/srv]}
  - {name: b, type: vm, options: {}, update: {strategy: plugin}, health_checks: [{type: plugin}]}
  - {name: c, type: plugin, plugin: ../c}`
    expect(await problems(wrong)).to.deep.equal([
      '2:5 services[0].plugin: is missing (add the name of a program in plugins.d)',
      '2:29 services[0].backup_paths: this setting does not apply to plugin services (pass the setting to the plugin under "options")',
      '3:25 services[1].options: this setting does not apply to vm services (remove the setting, or use type: plugin or type: plugin-guest)',
      '3:38 services[1].update.plugin: is missing (add the name of a program in plugins.d)',
      '3:82 services[1].health_checks[0].plugin: is missing (add the name of a program in plugins.d)',
      '4:29 services[2].plugin: is not valid (use the name of a program in plugins.d, without its folder)',
    ])
    if (process.getuid) {
      const secret = 'services: [{name: a, type: plugin, plugin: b, options: {api: {token: x}}}]'
      expect(expectErr(await load(secret)).message).to.contain('readable by other users')
    }
  })

  it('an update runs on the host of its service', async () => {
    const settings = await load(`services:
  - {name: node, type: host, host: root@pve1, update: {strategy: apt}}
  - {name: wiki, type: generic, backup: false, host: root@web, update: {strategy: apt, host: root@db}}
  - {name: db, type: vm, update: {strategy: apt}}`)
    const hosts = expectOk(settings).services.map(({update}) => update?.host?.destination)
    expect(hosts).to.deep.equal(['root@pve1', 'root@db', undefined])
  })

  it('manages virtual machines of libvirt, and updates them over SSH', async () => {
    const {monitoring, services} = expectOk(
      await load(`services:
  - {name: nas, type: libvirt, host: root@kvm1, update: {strategy: apt, host: root@nas}}`),
    )
    expect(services[0]).to.deep.include({domain: 'nas', host: {destination: 'root@kvm1'}})
    const [check] = monitoring.services[0]!.checks
    expect(check).to.deep.include({type: 'command', outputs: ['running'], host: {destination: 'root@kvm1'}})
    expect(
      await problems(`services:
  - {name: nas, type: libvirt, exclude: [a], update: {strategy: apt}}
  - {name: wiki, type: generic, backup: false, domain: nas}`),
    ).to.deep.equal([
      '2:32 services[0].exclude: this setting does not apply to libvirt services (to back up files, add a second service of type generic)',
      '2:46 services[0].update.host: is missing (add the SSH address of the VM, e.g. root@nas)',
      '3:48 services[1].domain: this setting does not apply to generic services (remove the setting, or use type: libvirt)',
    ])
  })

  it('does not count the backup_paths of a libvirt VM as backed up', async () => {
    const {services} = expectOk(await load('services: [{name: nas, type: libvirt, backup_paths: [/tank/vms/]}]'))
    expect(services[0]).to.deep.include({paths: [], restorePaths: ['/tank/vms']})
  })

  it('paths are resolved, so that tar restores them to the right location', async () => {
    const {services} = expectOk(
      await load('services: [{name: a, type: generic, backup_paths: [/srv/a/../b/, //srv//c, /]}]'),
    )
    expect(services[0]?.paths).to.deep.equal(['/srv/b', '/srv/c', '/'])
  })

  it('guests and units are checked by default, unless monitoring is off', async () => {
    const {monitoring} = expectOk(
      await load(`monitoring: {uplink: ['[2606:4700::1111]:443'], timeout: 5s}
services:
  - {name: db, type: vm, vmid: 100, depends_on: [off, quiet, nginx]}
  - {name: quiet, type: lxc, health_checks: []}
  - {name: nginx, type: systemd, backup_paths: [/etc/nginx]}
  - {name: off, type: vm, enabled: false}`),
    )
    expect(monitoring.uplink).to.deep.equal([{type: 'tcp', host: '2606:4700::1111', port: 443, timeoutMs: 5000}])
    const command = ['systemctl', 'is-active', '--', 'nginx']
    expect(monitoring.services).to.deep.equal([
      {
        name: 'db',
        guest: {type: 'vm', vmid: 100},
        checks: [],
        dependsOn: ['nginx'],
        uncheckedDependencies: ['off', 'quiet'],
      },
      {name: 'quiet', checks: [], dependsOn: []},
      {
        name: 'nginx',
        dependsOn: [],
        checks: [{type: 'command', command, outputs: ['active'], timeoutMs: 5000}],
      },
    ])
  })

  it('a relative ca_file starts at the config file', async () => {
    const check = "{type: http, url: 'https://wiki.lan', ca_file: ca.pem}"
    const settings = expectOk(
      await load(`services: [{name: wiki, type: generic, backup: false, health_checks: [${check}]}]`),
    )
    expect(settings.monitoring.services[0]?.checks[0]?.['ca_file']).to.equal(settings.file.replace(/[^/]+$/, 'ca.pem'))
  })

  it('secrets are read lazily, and a config file that contains one must be private', async () => {
    const channel = (key: string) => `notifications: [{type: apprise, ${key}}]`
    const settings = expectOk(await load(channel('urls_env: PASSWORD')))
    expect(JSON.stringify(settings)).not.to.contain('from env')
    const [own] = settings.channels
    expect((await own!.check()).isOk()).to.equal(true)
    const [other] = expectOk(await load(channel('urls_env: OTHER'))).channels
    expect(expectErr(await other!.check()).message).to.contain('OTHER')
    if (process.getuid) {
      const open = expectErr(await load(channel('urls: plain')))
      expect(open.message).to.contain('readable by other users').and.not.to.contain('plain')
    }
  })

  it('sends a channel one group of events, or a list of events', async () => {
    const channel = (on: string) => `{type: command, command: a, on: ${on}}`
    const loaded = await load(`{notifications: [${channel('success')}, ${channel('[success]')}], services: []}`)
    const [single, list] = expectOk(loaded).channels
    expect(single!.on).to.deep.equal(list!.on).and.to.include('backup_success')
  })

  it('existing event names stay valid', () => {
    const problems = EVENT_GROUPS['failure'] ?? []
    expect(problems.join(' ')).to.equal(
      'backup_failed backup_stale backup_notice copies_kept update_failed reboot_required image_mismatch rollback_executed service_down check_failed service_recovered external_access_failed certificate_expiring disk_space_warning quorum_lost node_down file_not_used cluster_problem channel_failed restore_test_failed restore_test_overdue',
    )
    const others = ['backup_success', 'update_available', 'update_success', 'restore_test_success', 'summary']
    expect(Object.keys(EVENTS)).to.have.members([...problems, ...others])
  })

  it('the config file has a JSON Schema', () => {
    const schema = autopilotJsonSchema() as {properties: Record<string, unknown>}
    expect(Object.keys(schema.properties)).to.include.members(['global', 'backup', 'notifications', 'services'])
    expect(JSON.stringify(schema)).to.contain('Proxmox storage for backups of VMs and containers.')
  })
})
