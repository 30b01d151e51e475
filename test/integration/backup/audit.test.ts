import {expect} from 'chai'
import type {AuditReport} from '../../../src/domain/audit/report.js'
import {OTHER_CONTAINER, OTHER_VM} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

for (const pveVersion of RELEASES) {
  describe(`backup audit, Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
    })

    afterEach(() => cluster.stop())

    const run = async (...argv: string[]) => {
      const {json, ...rest} = await cluster.run(['proxmox', ...argv, '--json'])
      return {...rest, result: json()}
    }

    const audit = async (...argv: string[]) => {
      const {exitCode, result} = await run('backup', 'audit', ...argv)
      return {exitCode, ...(result as AuditReport)}
    }

    const done = async (...argv: string[]) => {
      const outcome = await run(...argv)
      expect(outcome.exitCode, JSON.stringify(outcome.result)).to.equal(0)
    }

    const rowOf = async (...argv: string[]) => (await audit(...argv)).guests[0]!
    /** Makes every backup look as if it were so much older. */
    const age = (seconds: number, storage?: string) => {
      const volumes = cluster.simulator.world.store.of('volumes')
      for (const [key, volume] of [...volumes.entries()]) {
        if (volume.content === 'backup' && (storage === undefined || volume.volid.startsWith(`${storage}:`))) {
          volumes.put(key, {...volume, ctime: (volume.ctime ?? 0) - seconds})
        }
      }
    }

    it('the audit lists the jobs and the last backup of each guest', async () => {
      await done('job', 'create', 'git', 'proxy', '--id', 'nightly', '--schedule', '02:00', '--storage', 'nas')
      await done('job', 'create', 'db', '--id', 'off', '--schedule', '02:00', '--storage', 'nas', '--disable')
      await done('backup', 'run', 'git', '--storage', 'nas')
      const {exitCode, guests} = await audit()
      expect(exitCode).to.equal(10)
      expect(guests.map(({name}) => name).join(' ')).to.equal('db git ci scratch dns proxy playground')
      const [db, git] = guests
      expect(git).to.deep.nested.include({jobs: ['nightly'], 'newest.storage': 'nas'})
      expect(db).to.deep.include({state: 'problem', jobs: [], codes: ['job-disabled']})
      const alias = await cluster.run(['proxmox', 'backup', 'coverage'])
      expect(alias.stdout).to.match(/101 +git .* nas +nightly/)
    })

    it('the audit exits with 10 for an old or missing backup, and uses the newest one on any storage', async () => {
      await done('backup', 'run', 'git', 'db', '--storage', 'nas')
      age(30 * 3600)
      await done('backup', 'run', 'db', '--storage', 'local')
      const old = await audit('git', 'db', '--max-age', '26h')
      expect(old.exitCode).to.equal(10)
      expect(old.findings[0]).to.deep.include({code: 'backup-too-old', vmids: [101]})
      expect((await audit('git', '--max-age', '31h')).exitCode).to.equal(0)
      const none = await audit('-l', 'name=ci', '--max-age', '365d')
      expect(none.exitCode).to.equal(10)
      expect(none.guests[0]?.codes).to.include('backup-too-old')
      expect((await audit('nobody')).exitCode).to.equal(5)
      expect((await audit('--max-age', 'soon')).exitCode).to.equal(2)
    })

    it('does not count a backup that is dated in the future, by the clock of the server', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      age(-24 * 3600)
      const {exitCode, guests} = await audit('git', '--max-age', '26h')
      expect(guests[0]?.codes).to.include('not-checked')
      expect(guests[0]).not.to.have.property('ageSeconds')
      expect(exitCode).to.equal(10)
      const prune = ['backup', 'prune', 'git', '--storage', 'nas', '--keep-last', '1', '--yes']
      await done('backup', 'run', 'git', '--storage', 'nas')
      const refused = await run(...prune)
      expect(refused.result).to.have.nested.property('error.details.reason', 'dated-in-future')
      await done(...prune, '--trust-server')
    })

    it("the audit uses the server's clock if the local clock is wrong", async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const now = () => Date.now() - 30 * 24 * 3_600_000
      const {stderr, json} = await cluster.run(['proxmox', 'backup', 'audit', 'git', '--json'], {runtime: {now}})
      expect(json().guests[0]).to.have.property('ageSeconds').that.is.lessThan(60)
      expect(stderr).to.match(/warning: the server clock is \d+ minutes ahead of the clock of this machine/)
    })

    it('the audit does not count the backup of another guest', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const guests = cluster.simulator.world.store.of('guests')
      const proxy = guests.get(201)!
      guests.delete(101)
      guests.put(101, {...proxy, vmid: 101, config: {...proxy.config, hostname: 'newcomer'}})
      expect(await rowOf('newcomer'))
        .to.include({type: 'lxc'})
        .and.not.to.have.property('newest')
      await done('backup', 'run', 'ci', '--storage', 'local')
      await done('vm', 'delete', 'ci', '--yes', '--force')
      await cluster.simulator.advance(60)
      await done('vm', 'create', 'later', '--empty', '--disk', 'nas:1GiB', '--vmid', '102')
      expect(await rowOf('later'))
        .to.include({type: 'qemu'})
        .and.not.to.have.property('newest')
    })

    /** Backs up a guest with another identity, as another server with the same VMID does on a shared NAS. */
    const backUpStranger = async (vmid: number, identity: Record<string, string>) => {
      const guests = cluster.simulator.world.store.of('guests')
      const {config} = guests.get(vmid)!
      await cluster.simulator.advance(2)
      guests.update(vmid, {config: {...config, ...identity}})
      await done('backup', 'run', String(vmid), '--storage', 'nas')
      guests.update(vmid, {config})
    }

    const doctor = async () => {
      const {exitCode, json} = await cluster.run(['doctor', '--check', 'backups', '--json'])
      const findings: {message: string; subject: string}[] = json().findings
      return {exitCode, subjectOf: (text: string) => findings.find(({message}) => message === text)?.subject}
    }

    it('ignores backups of another server with the same VMID and name', async () => {
      await done('backup', 'run', 'db', '--storage', 'nas')
      await backUpStranger(100, OTHER_VM)
      await backUpStranger(101, OTHER_VM)
      await backUpStranger(201, OTHER_CONTAINER)
      const {exitCode, guests} = await audit('db', 'git', 'proxy', '--max-age', '26h')
      expect(guests.map(({newest}) => newest?.storage)).to.deep.equal(['nas', undefined, undefined])
      expect(guests[0]?.codes).to.include('vmid-shared')
      expect(exitCode).to.equal(10)
      expect((await doctor()).subjectOf('not in any backup job')).to.equal('git, scratch, dns, proxy')
    })

    it('does not overwrite a guest with the latest backup of another server', async () => {
      await backUpStranger(103, OTHER_VM)
      const {result} = await run('backup', 'restore', 'scratch@latest', '--in-place', '--yes')
      expect(result).to.have.nested.property('error.details.reason', 'other-guest')
    })

    it('counts the backup of a container that was renamed and got another NIC', async () => {
      await done('backup', 'run', 'proxy', '--storage', 'nas')
      const guests = cluster.simulator.world.store.of('guests')
      const net1 = 'name=eth1,bridge=vmbr0,hwaddr=BC:24:11:99:99:99,type=veth'
      guests.update(201, {config: {...guests.get(201)!.config, hostname: 'edge', net1}})
      expect(await rowOf('201')).to.have.property('newest')
    })

    it('the audit does not report ok for a backup whose owner cannot be read', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const answer = {status: 500, reason: 'unable to extract', contentType: '', body: ''}
      cluster.intercept = ({path}) => (path.includes('extractconfig') ? {answer} : undefined)
      expect(await rowOf('git')).to.include({state: 'unknown'})
      const {exitCode, subjectOf} = await doctor()
      expect([exitCode, subjectOf('not checked on git')]).to.deep.equal([10, 'backups'])
      expect(subjectOf('not in any backup job')).not.to.contain('git')
    })

    it('the audit lists excluded disks, and includes templates on request', async () => {
      const guests = cluster.simulator.world.store.of('guests')
      const db = guests.get(100)!
      guests.update(100, {config: {...db.config, scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=8G'}})
      expect((await rowOf('db')).codes).to.include('disk-excluded')
      const all = await audit('--templates')
      expect(all.guests.filter(({exempt}) => exempt === 'template')).to.have.length(3)
      expect((await audit('ubuntu-22.04')).guests).to.have.length(1)
    })

    it('a backup lists the disks that it does not contain', async () => {
      await done('lxc', 'disk', 'add', 'proxy', 'nas:20,backup=no', '--mount', '/photos')
      const {stdout} = await cluster.run(['proxmox', 'backup', 'run', 'proxy', '--storage', 'nas'])
      expect(stdout).to.contain(', without mp0')
      const {result} = await run('backup', 'run', 'proxy', '--storage', 'nas')
      expect(result.excludedDisks).to.deep.equal([
        {key: 'mp0', volume: 'nas:201/vm-201-disk-1.raw', reason: 'not asked for'},
      ])
    })

    it('the audit does not report a missing backup if a storage cannot be listed', async () => {
      await done('backup', 'run', 'ci', '--storage', 'local')
      await cluster.simulator.powerOff('pve3')
      const {exitCode, guests, skipped} = await audit('102', '--max-age', '26h')
      expect([exitCode, guests[0]?.state]).to.deep.equal([10, 'unknown'])
      expect(skipped.map(({check}) => check)).to.include('backups on local of pve3')
    })

    it('backup list shows an auditor the backups, and says once that details are hidden', async () => {
      await done('backup', 'run', 'git', 'db', '--storage', 'nas')
      const {stderr, stdout} = await cluster.run(['proxmox', 'backup', 'list'], {env: AUDITOR})
      expect(stdout.match(/nas:backup/g)).to.have.length(2)
      expect(stderr.trim()).to.match(/^.*details are hidden.*$/)
    })

    it('the audit reports that the login may not see the jobs', async () => {
      const access = cluster.simulator.world.store.of('acl')
      for (const [key, {ugid}] of [...access.entries()]) if (ugid === 'auditor@pve') access.delete(key)

      access.put('vms', {path: '/vms', type: 'user', ugid: 'auditor@pve', roleid: 'PVEAuditor', propagate: 1} as never)
      const {exitCode, json} = await cluster.run(['proxmox', 'backup', 'audit', '--json'], {env: AUDITOR})
      const {guests, skipped} = json<AuditReport>()
      expect(exitCode).to.equal(10)
      expect(guests.filter(({state}) => state === 'unknown')).to.have.length(7)
      expect(skipped.find(({check}) => check === 'backup jobs')?.privileges).to.deep.equal(['Sys.Audit on /'])
    })
  })
}
