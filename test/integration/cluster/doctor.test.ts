import {spawnSync} from 'node:child_process'
import {expect} from 'chai'
import type {CheckedDiagnosis} from '../../../src/domain/doctor/finding.js'
import {shellLine, shellWord} from '../../../src/domain/text/shell-words.js'
import {useHomelab, type CommandOptions, type Fixture} from '../../helpers/fixture.js'
import {selfSigned} from '../../helpers/network/certificate.js'

const DAYS = 40
/** Time of day in seconds. */
const NOON = 43_200
const ROOT = {HOMELAB_TOKEN_ID: '', HOMELAB_USER: 'root@pam', HOMELAB_PASSWORD: 'demo-root-password'}

interface Report {
  readonly findings: CheckedDiagnosis[]
  readonly summary: Record<string, unknown>
}

/** Returns the homelab invocations in a shell line. */
function commandsOf(line: string): string[] {
  const {stdout} = spawnSync('sh', ['-c', `homelab() { printf '%s\\n' "$@" ''; }; ${line}`], {encoding: 'utf8'})
  return stdout
    .split('\n\n')
    .slice(0, -1)
    .map((words) => shellLine(words.split('\n')))
}

describe('doctor', () => {
  const homelab: Fixture = useHomelab({
    shared: true,
    defaults: () => ({
      env: {HOMELAB_YES: '1'},
      runtime: {
        now: () => homelab.cluster.simulator.world.clock.nowMs(),
        sleep: (milliseconds) => homelab.cluster.simulator.advance(milliseconds / 1000),
      },
    }),
  })

  afterEach(() => homelab.cluster.simulator.reset())

  const examine = (flags: string, options?: CommandOptions): Promise<Report> => homelab.json(`doctor ${flags}`, options)
  const seen = (findings: readonly CheckedDiagnosis[]) =>
    findings.map(({check, severity, subject}) => `${severity} ${check}: ${subject}`)

  it('doctor reports a full ZFS pool and its storages once', async () => {
    await homelab.run('storage add zfspool vms --pool rpool')
    await homelab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'vms', node: 'pve1', freeBytes: 2 ** 30})
    await homelab.cluster.simulator.advance(60)
    const usedFraction = await homelab.run("api get /nodes/pve1/storage/vms/status --jq '.used / .total'")
    expect(usedFraction.json()).to.be.below(0.01)
    const {findings} = await examine('--check storages,pools', {exitCode: 10})
    expect(seen(findings)).to.deep.equal(['problem pools: pool rpool on pve1'])
    expect(findings[0]?.evidence).to.equal('at most 1 GiB free for local, vms')
    expect(seen((await examine('--check storages', {exitCode: 10})).findings)).to.deep.equal([
      'problem storages: pool rpool on pve1',
    ])
  })

  it('doctor and vm start report a VM that a disk error froze, until it is resumed', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(100, {run: {...guests.get(100)!.run!, paused: 'io-error'}})
    await homelab.cluster.simulator.advance(60)
    const {findings} = await examine('--check storages', {exitCode: 10})
    expect(seen(findings)).to.deep.equal(['problem storages: db'])
    expect((await homelab.run('vm start db', {exitCode: 6})).stderr)
      .to.contain('frozen')
      .and.contain('vm resume db')

    await homelab.run(commandsOf(String(findings[0]!.fix))[0]!)
    await homelab.cluster.simulator.advance(60)
    expect((await examine('--check storages')).findings).to.deep.equal([])
  })

  it("doctor does not count the reserved blocks of a container's ext4 as free", async () => {
    await homelab.cluster.simulator.faults.add({kind: 'guest-disk-full', vmid: 200})
    await homelab.cluster.simulator.advance(60)
    const [full] = (await examine('--check filesystems')).findings
    expect(full?.evidence).to.match(/^0 B of .* ext4 reserves$/)
    expect(full?.fix).to.contain('lxc disk resize dns rootfs')
  })

  it('doctor suggests trimming a full thin pool, and names its VM disks without discard', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const disks = {
      scsi0: 'local-lvm:vm-100-disk-0,discard=on',
      scsi1: 'local-lvm:vm-100-disk-1,discard=ignore',
      scsi2: 'local-lvm:vm-100-disk-2',
      scsi3: 'nas:100/vm-100-disk-0.qcow2',
      efidisk0: 'local-lvm:vm-100-disk-3',
    }
    guests.update(100, {config: {...guests.get(100)!.config, ...disks}})
    await homelab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'local-lvm', node: 'pve1'})
    await homelab.cluster.simulator.advance(60)

    const [full] = (await examine('--check storages', {exitCode: 10})).findings
    expect(full?.evidence).to.contain('without discard: scsi1 of db, scsi2 of db.')
    expect(full?.evidence).to.contain('pct fstrim 200').and.contain('vm agent fstrim db')
  })

  describe('disks in use', () => {
    const volume = 'local-lvm:vm-9999-disk-0'
    const guests = () => homelab.cluster.simulator.world.store.of('guests')
    const configure = (values: Record<string, string>) =>
      guests().update(200, {config: {...guests().get(200)!.config, ...values}})
    const snapshot = (id: string) =>
      guests().update(200, {snapshots: {old: {config: {mp5: `${id},mp=/data`}, snaptime: 1}}})
    const codes = async (exitCode = 0) => (await examine('--check disks', {exitCode})).findings.map(({code}) => code)
    const CASES: Record<string, [arrange: () => unknown, codes: string[]]> = {
      'a container mounts it': [() => configure({mp5: `${volume},mp=/data`}), []],
      'a container mounts its path': [() => configure({mp5: '/dev/pve/vm-9999-disk-0,mp=/data'}), []],
      'it is an unused disk': [() => configure({unused0: volume}), ['disk-unused']],
      'a snapshot names it': [() => snapshot(volume), []],
      'snapshots cannot be read': [
        () =>
          homelab.cluster.simulator.faults.add({
            kind: 'fail',
            path: '/nodes/pve2/qemu/101/snapshot',
            status: 403,
            times: 'always',
          }),
        ['not-checked'],
      ],
      'a guest is hidden from the login': [
        () => homelab.run('api put /access/acl -d path=/vms/200 -d users=automation@pve -d roles=NoAccess'),
        ['not-checked'],
      ],
      'a node is offline': [
        () => homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'}),
        ['not-checked', 'not-checked'],
      ],
    }
    for (const [title, [arrange, expected]] of Object.entries(CASES)) {
      it(`doctor does not call a disk orphaned if ${title}`, async () => {
        const data = '-d vmid=9999 -d filename=vm-9999-disk-0 -d size=1G'
        await homelab.run(`api post /nodes/pve1/storage/local-lvm/content ${data}`)
        expect(await codes()).to.deep.equal(['disk-orphaned'])
        await arrange()
        expect(await codes(expected.includes('not-checked') ? 10 : 0)).to.deep.equal(expected)
      })
    }

    for (const [topic, source, slot] of [
      ['vm', '--empty', 'scsi1'],
      ['lxc', 'debian-12', 'mp0'],
    ] as const) {
      it(`the advice of doctor attaches an orphaned or unused disk (${topic})`, async () => {
        const follow = (line: string) => homelab.run(commandsOf(line)[0]!)
        const data = '-d vmid=9999 -d filename=vm-9999-disk-0 -d size=1G'
        await follow(`homelab proxmox api post /nodes/pve1/storage/local-lvm/content ${data}`)
        const [orphaned] = (await examine('--check disks')).findings
        await follow(String(orphaned!.fix))
        await follow(`homelab proxmox ${topic} create found ${source} --vmid 9999 --node pve1 --storage local-lvm`)
        await follow(new RegExp(`homelab proxmox ${topic} [^.]+`).exec(String(orphaned!.evidence))![0])
        expect(guests().get(9999)!.config[slot]).to.contain(volume)

        await follow(`homelab proxmox ${topic} disk detach found ${slot}`)
        await homelab.cluster.simulator.advance(60)
        const [unused] = (await examine('--check disks')).findings
        await follow(String(unused!.fix))
        expect(guests().get(9999)!.config[slot]).to.contain(volume)
      })
    }

    it("doctor reports a disk with a guest's VMID until a snapshot of any guest names it", async () => {
      const data = '-d vmid=101 -d filename=vm-101-disk-7.raw -d size=1G'
      await homelab.run(`api post /nodes/pve1/storage/nas/content ${data}`)
      const {findings} = await examine('--check disks')
      expect(findings).to.have.length(1)
      expect(findings[0]).to.include({
        code: 'disk-unreferenced',
        severity: 'notice',
        subject: 'nas:101/vm-101-disk-7.raw',
      })
      expect(findings[0]).not.to.have.property('fix')
      snapshot('nas:101/vm-101-disk-7.raw')
      expect(await codes()).to.deep.equal([])
    })

    it('saved RAM is no reason to read the guests of an offline node', async () => {
      await homelab.run('snapshot create git with-ram --ram')
      await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'})
      const {findings} = await examine('--check disks', {exitCode: 10})
      expect(findings.map(({message}) => message)).to.deep.equal(['not checked on pve3'])
    })

    it("a disk in another guest's snapshot is neither reported nor deleted", async () => {
      await homelab.run('vm disk detach scratch scsi0')
      snapshot('nas:103/vm-103-disk-0.qcow2')
      expect(await codes()).to.deep.equal([])
      const {stderr} = await homelab.run('vm delete scratch', {exitCode: 8})
      expect(stderr).to.contain('snapshot "old" of')
    })
  })

  it('doctor prints commands that fix its findings', async () => {
    const {simulator} = homelab.cluster
    await homelab.run('snapshot create git before-upgrade')
    // Otherwise the backup job that it creates would begin in between: at 02:00.
    const untilNoon = NOON - ((simulator.world.clock.nowMs() / 1000) % 86_400)
    await simulator.advance(DAYS * 86_400 + untilNoon)
    const {cert, key} = await selfSigned('pve2')
    const seeds = [
      '/nodes/pve1/storage/nas/content -d filename=vm-999-disk-0.qcow2 -d vmid=999 -d size=4G -d format=qcow2',
      `/nodes/pve2/certificates/custom -d certificates=${shellWord(cert)} -d key=${shellWord(key)}`,
      '/nodes/pve3/services/pvescheduler/stop',
    ]
    for (const seed of seeds) await homelab.run(`api post ${seed} --wait`)

    await homelab.run('vm disk detach scratch scsi0')
    await homelab.run('storage set nas --nodes pve1,pve2,pve3')
    await homelab.run('user set root@pam --email admin@homelab.test', {env: ROOT})
    await simulator.faults.add({kind: 'lock', vmid: 101})

    const {findings, summary} = await examine('', {env: ROOT, exitCode: 10})
    expect(seen(findings)).to.deep.equal([
      'problem locks: git',
      'problem backups: db, git, ci, scratch, dns, proxy, playground',
      'problem services: pve3',
      'problem certificates: pve2',
      'warning updates: pve1, pve2, pve3',
      'notice filesystems: filesystems',
      'notice disks: nas:999/vm-999-disk-0.qcow2',
      'notice disks: scratch',
      'notice snapshots: git',
    ])
    expect(summary).to.deep.include({problems: 4, warnings: 1, notices: 4})

    for (const line of findings.flatMap(({fix = ''}) => commandsOf(String(fix)))) {
      await homelab.run(line, {env: ROOT})
    }

    await homelab.run('backup run --all --storage nas')
    const after = await examine('', {env: ROOT})
    // Two guests have their disks on the only NAS, which no command can fix. Only its owner can judge the orphan.
    expect(after.findings.map(({code}) => code)).to.deep.equal(['same-storage', 'disk-orphaned'])
  })
  it('checks the other nodes while one does not answer', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'daemon-down', node: 'pve2'})
    await homelab.cluster.simulator.faults.add({kind: 'lock', vmid: 100})
    const {findings} = await examine('--skip backups,clocks,updates', {exitCode: 10})
    expect(seen(findings)).to.deep.equal([
      'problem connection: pve2',
      'problem locks: db',
      'notice filesystems: filesystems',
    ])
    expect(findings[1]?.fix).to.equal("ssh -t root@127.0.0.1 'qm unlock 100'")
  })

  it('doctor reports the checks that it may not run, and their privileges', async () => {
    const separated = {
      HOMELAB_TOKEN_ID: 'automation@pve!separated',
      HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000003',
    }
    const checks = '--check permissions,quorum,clocks,backups'
    const {findings} = await examine(checks, {env: separated, exitCode: 10})
    expect(seen(findings)).to.deep.equal([
      'problem permissions: automation@pve!separated',
      'warning quorum: quorum',
      'warning backups: backups',
      'warning clocks: clocks',
    ])
    const [, roles = '', users = '', tokens = ''] = /--roles (\S+) --users (\S+) --tokens ([^\s']+)/.exec(
      String(findings[0]?.fix),
    )!
    const granted = `-d roles=${roles} -d users=${users} -d tokens=${tokens} -d path=/`
    await homelab.run(`api put /access/acl ${granted}`, {env: ROOT})
    expect(seen((await examine(`${checks} --skip backups`, {env: separated})).findings)).to.deep.equal([])
  })

  for (const [check, request] of [
    ['snapshots', '/qemu/100/snapshot'],
    ['smart', '/disks/smart'],
    ['jobs', '/nodes/pve2/tasks'],
  ] as const) {
    it(`exits with 10 if the check ${check} cannot read ${request}`, async () => {
      await homelab.run('job create git --schedule 02:00 --storage nas')
      const answer = {status: 500, reason: 'broken', contentType: '', body: ''}
      homelab.cluster.intercept = ({path}) => (path.includes(request) ? {answer} : undefined)
      const {findings, summary} = await examine(`--check ${check}`, {exitCode: 10})
      homelab.cluster.intercept = undefined
      expect(findings[0]).to.include({check, unchecked: true})
      expect(summary).to.include({problems: 0, unchecked: findings.length})
    })
  }

  it('reports the nodes that a single check has skipped', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'daemon-down', node: 'pve2'})
    const {findings} = await examine('--check snapshots', {exitCode: 10})
    expect(findings.map(({message}) => message)).to.deep.equal(['not checked on pve2'])
  })

  it('doctor does not report ok for guests that the login cannot see', async () => {
    const {findings} = await examine('--check snapshots', {
      env: {
        HOMELAB_TOKEN_ID: 'automation@pve!separated',
        HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000003',
      },
      exitCode: 10,
    })
    expect(findings.at(-1)?.message).to.equal('not checked: missing permission')
  })

  it('doctor has one finding without a connection', async () => {
    const {findings} = await examine('', {env: {HOMELAB_ENDPOINTS: 'https://127.0.0.1:1'}, exitCode: 10})
    expect(seen(findings)).to.deep.equal(['problem connection: server'])
  })
})

describe('doctor and HA fencing', () => {
  // At instant speed, the HA manager runs on a real timer, which `advance` does not move.
  const homelab = useHomelab({cluster: {pveVersion: '9.3', speed: 'stepped'}, shared: true})

  async function codesAfter(request: string): Promise<string[]> {
    await homelab.run(`api post /cluster/ha/${request}`, {env: {HOMELAB_YES: '1'}})
    await homelab.cluster.simulator.advance(30)
    const {findings}: Report = await homelab.json('doctor --check ha')
    return findings.map(({code}) => code)
  }

  it('doctor warns while fencing is disarmed and HA has resources', async () => {
    expect(await codesAfter('status/disarm-ha -d resource-mode=freeze')).to.deep.equal([])
    expect(await codesAfter('resources -d sid=vm:101')).to.deep.equal(['ha-disarmed'])
    expect(await codesAfter('status/arm-ha')).to.deep.equal([])
  })
})
