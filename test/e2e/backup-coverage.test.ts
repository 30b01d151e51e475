import {expect} from 'chai'
import {startCluster, type TestCluster} from '../helpers/cluster.js'
import {RELEASES} from '../helpers/releases.js'

interface Row {
  readonly name: string
  readonly coverage: string
  readonly jobs: readonly string[]
}

for (const pveVersion of RELEASES) {
  describe(`backup coverage, Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
    })

    afterEach(() => cluster.stop())

    const run = async (...argv: string[]) => {
      const {json, ...rest} = await cluster.run(['proxmox', ...argv, '--json'])
      return {...rest, result: json()}
    }
    const coverage = (...argv: string[]) => run('backup', 'coverage', ...argv)
    const done = async (...argv: string[]) => {
      const outcome = await run(...argv)
      expect(outcome.exitCode, JSON.stringify(outcome.result)).to.equal(0)
    }
    const rowOf = (rows: readonly Row[], name: string) => rows.find((row) => row.name === name)!
    /** Makes every backup look as if it were so much older. */
    const age = (seconds: number, storage?: string) => {
      const volumes = cluster.simulator.world.store.of('volumes')
      for (const [key, volume] of [...volumes.entries()])
        if (volume.content === 'backup' && (storage === undefined || volume.volid.startsWith(`${storage}:`)))
          volumes.put(key, {...volume, ctime: (volume.ctime ?? 0) - seconds})
    }

    it('coverage lists the jobs and the last backup of each guest', async () => {
      await done('job', 'create', 'git', 'proxy', '--id', 'nightly', '--schedule', '02:00', '--storage', 'nas')
      await done('job', 'create', 'db', '--id', 'off', '--schedule', '02:00', '--storage', 'nas', '--disable')
      await done('backup', 'run', 'git', '--storage', 'nas')
      const {exitCode, result, stderr} = await coverage()
      expect(exitCode).to.equal(0)
      expect(result.map(({name}: Row) => name)).to.deep.equal([
        'db',
        'git',
        'ci',
        'scratch',
        'dns',
        'proxy',
        'playground',
      ])
      expect(rowOf(result, 'git')).to.deep.include({coverage: 'ok', jobs: ['nightly'], excludedDisks: []})
      expect(rowOf(result, 'git')).to.have.nested.property('newest.storage', 'nas')
      expect(rowOf(result, 'git')).to.have.property('ageSeconds').that.is.lessThan(60)
      expect(rowOf(result, 'proxy')).to.deep.include({coverage: 'none', jobs: ['nightly']})
      expect(rowOf(result, 'db')).to.deep.include({coverage: 'none', jobs: [], disabledJobs: ['off']})
      expect(stderr).to.contain('not in any enabled job: db, ci, scratch, dns, playground')
      const people = await cluster.run(['proxmox', 'backup', 'coverage'])
      expect(people.stdout).to.match(/101 +git +pve2 +ok +\d+s +nas +nightly/)
    })

    it('coverage exits with 10 for an old or missing backup, and uses the newest one on any storage', async () => {
      await done('backup', 'run', 'git', 'db', '--storage', 'nas')
      age(30 * 3600)
      await done('backup', 'run', 'db', '--storage', 'local')
      const old = await coverage('git', 'db', '--max-age', '26h')
      expect(old.exitCode, JSON.stringify(old.result)).to.equal(10)
      expect(old.result.map(({name, coverage: state}: Row) => [name, state])).to.deep.equal([
        ['git', 'old'],
        ['db', 'ok'],
      ])
      expect(old.stderr).to.match(/no backup in the last 1d 2h: git/)
      expect((await coverage('git', '--max-age', '31h')).exitCode).to.equal(0)
      const none = await coverage('-l', 'name=ci', '--max-age', '365d')
      expect(none.exitCode).to.equal(10)
      expect(none.result[0]).to.include({name: 'ci', coverage: 'none'})
      expect((await coverage('nobody')).exitCode).to.equal(5)
      expect((await coverage('--max-age', 'soon')).exitCode).to.equal(2)
    })

    it('does not count a backup that is dated in the future, by the clock of the server', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      age(-24 * 3600)
      const {exitCode, result} = await coverage('git', '--max-age', '26h')
      expect(result[0], JSON.stringify(result)).to.include({coverage: 'unknown'}).and.not.to.have.property('ageSeconds')
      expect(exitCode).to.equal(10)
      const prune = ['backup', 'prune', 'git', '--storage', 'nas', '--keep-last', '1', '--yes']
      await done('backup', 'run', 'git', '--storage', 'nas')
      const refused = await run(...prune)
      expect(refused.result).to.have.nested.property('error.details.reason', 'dated-in-future')
      await done(...prune, '--trust-server')
    })

    it("coverage uses the server's clock if the local clock is wrong", async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const now = () => Date.now() - 30 * 24 * 3_600_000
      const {stderr, json} = await cluster.run(['proxmox', 'backup', 'coverage', 'git', '--json'], {runtime: {now}})
      expect(json()[0]).to.have.property('coverage', 'ok')
      expect(json()[0]).to.have.property('ageSeconds').that.is.lessThan(60)
      expect(stderr).to.match(/warning: the server clock is \d+ minutes ahead of the clock of this machine/)
    })

    it('coverage does not count the backup of another guest', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const guests = cluster.simulator.world.store.of('guests')
      const proxy = guests.get(201)!
      guests.delete(101)
      guests.put(101, {...proxy, vmid: 101, config: {...proxy.config, hostname: 'newcomer'}})
      const {result} = await coverage('newcomer')
      expect(result[0]).to.include({coverage: 'none', type: 'lxc'})
      await done('backup', 'run', 'ci', '--storage', 'local')
      await done('vm', 'delete', 'ci', '--yes', '--force')
      await cluster.simulator.advance(60)
      await done('vm', 'create', 'later', '--empty', '--disk', 'nas:1GiB', '--vmid', '102')
      expect((await coverage('later')).result[0]).to.include({coverage: 'none', type: 'qemu'})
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
    const OTHER_VM = {smbios1: 'uuid=11111111-2222-4333-8444-555555555555'}
    const doctor = async () => {
      const {exitCode, json} = await cluster.run(['doctor', '--check', 'backups', '--json'])
      const findings: {message: string; subject: string}[] = json().findings
      return {exitCode, subjectOf: (text: string) => findings.find(({message}) => message === text)?.subject}
    }

    it('ignores backups of another server with the same VMID and name', async () => {
      await done('backup', 'run', 'db', '--storage', 'nas')
      await backUpStranger(100, OTHER_VM)
      await backUpStranger(101, OTHER_VM)
      await backUpStranger(201, {net0: 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:99:99:99,type=veth'})
      const {exitCode, result, stderr} = await coverage('db', 'git', 'proxy', '--max-age', '26h')
      expect(result.map(({coverage: state}: Row) => state)).to.deep.equal(['ok', 'none', 'none'])
      expect(result[0].foreignBackups).to.have.length(1).and.not.to.include(result[0].newest.volume)
      expect(stderr).to.contain('git: ignoring backups of another guest with VMID 101')
      expect(exitCode).to.equal(10)
      expect((await doctor()).subjectOf('no backup')).to.equal('git, ci, scratch, dns, proxy, playground')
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
      expect((await coverage('201')).result[0]).to.include({coverage: 'ok'})
    })

    it('coverage does not report ok for a backup whose owner cannot be read', async () => {
      await done('backup', 'run', 'git', '--storage', 'nas')
      const answer = {status: 500, reason: 'unable to extract', contentType: '', body: ''}
      cluster.meddle = ({path}) => (path.includes('extractconfig') ? {answer} : undefined)
      expect((await coverage('git')).result[0]).to.include({coverage: 'unknown'})
      const {exitCode, subjectOf} = await doctor()
      expect([exitCode, subjectOf('not checked on git')]).to.deep.equal([10, 'backups'])
      expect(subjectOf('no backup')).not.to.contain('git')
    })

    it('coverage lists excluded disks, and includes templates on request', async () => {
      const guests = cluster.simulator.world.store.of('guests')
      const db = guests.get(100)!
      guests.update(100, {config: {...db.config, scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=8G'}})
      const {result} = await coverage('db')
      expect(result[0].excludedDisks).to.deep.equal([
        {key: 'scsi1', volume: 'local-lvm:vm-100-disk-1', reason: 'backup=0'},
      ])
      const all = await coverage('--templates')
      expect(all.result.filter(({template}: {template: boolean}) => template)).to.have.length(3)
      expect((await coverage('ubuntu-22.04')).result).to.have.length(1)
    })

    it('a backup lists the disks that it does not contain', async () => {
      await done('lxc', 'disk', 'add', 'proxy', 'nas:20', '--mount', '/photos')
      const {stdout} = await cluster.run(['proxmox', 'backup', 'run', 'proxy', '--storage', 'nas'])
      expect(stdout).to.contain(', without mp0')
      const {result} = await run('backup', 'run', 'proxy', '--storage', 'nas')
      expect(result.excludedDisks).to.deep.equal([
        {key: 'mp0', volume: 'nas:201/vm-201-disk-1.raw', reason: 'not asked for'},
      ])
    })

    it('coverage does not report a missing backup if a storage cannot be listed', async () => {
      await done('backup', 'run', 'ci', '--storage', 'local')
      await cluster.simulator.powerOff('pve3')
      const {exitCode, result, stderr} = await coverage('102', 'git', '--max-age', '26h')
      expect(exitCode).to.equal(10)
      expect(result.map(({coverage: state}: Row) => state)).to.deep.equal(['unknown', 'unknown'])
      expect(stderr).to.match(/backups on storage local of pve3 are missing/)
      expect(stderr).to.match(/unknown for 102/)
    })

    it('coverage reports that the login may not see the jobs', async () => {
      const access = cluster.simulator.world.store.of('acl')
      for (const [key, {ugid}] of [...access.entries()]) if (ugid === 'auditor@pve') access.delete(key)
      access.put('vms', {path: '/vms', type: 'user', ugid: 'auditor@pve', roleid: 'PVEAuditor', propagate: 1} as never)
      const {exitCode, json, stderr} = await cluster.run(['proxmox', 'backup', 'coverage', '--json'], {
        env: {
          HOMELAB_TOKEN_ID: 'auditor@pve!readonly',
          HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002',
        },
      })
      expect(exitCode, JSON.stringify(json())).to.equal(0)
      expect(json()).to.have.length(7)
      expect(stderr).to.contain('require Sys.Audit on /')
    })
  })
}
