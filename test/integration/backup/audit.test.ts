import {expect} from 'chai'
import type {AuditReport} from '../../../src/domain/audit/report.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {OTHER_CONTAINER, OTHER_VM} from '../../helpers/guests/other-identity.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

for (const pveVersion of RELEASES) {
  describe(`backup audit, Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})
    const audit = (selection: string, options?: CommandOptions): Promise<AuditReport> =>
      homelab.json(`backup audit ${selection}`, options)
    const rowOf = async (guest: string, options?: CommandOptions) => (await audit(guest, options)).guests[0]!
    /** Makes every backup look as if it were so much older. */
    const age = (seconds: number, storage?: string) => {
      const volumes = homelab.cluster.simulator.world.store.of('volumes')
      for (const [key, volume] of [...volumes.entries()]) {
        if (volume.content === 'backup' && (storage === undefined || volume.volid.startsWith(`${storage}:`))) {
          volumes.put(key, {...volume, ctime: (volume.ctime ?? 0) - seconds})
        }
      }
    }

    it('the audit lists the jobs and the last backup of each guest', async () => {
      await homelab.json('job create git proxy --id nightly --schedule 02:00 --storage nas')
      await homelab.json('job create db --id off --schedule 02:00 --storage nas --disable')
      await homelab.json('backup run git --storage nas')
      const {guests} = await audit('', {exitCode: 10})
      expect(guests.map(({name}) => name).join(' ')).to.equal('db git ci scratch dns proxy playground')
      const [db, git] = guests
      expect(git).to.deep.nested.include({jobs: ['nightly'], 'newest.storage': 'nas'})
      expect(db).to.deep.include({state: 'problem', jobs: [], codes: ['job-disabled']})
      const table = await homelab.run('backup audit', {exitCode: 10})
      expect(table.stdout).to.match(/101 +git .* nas +nightly/)
    })

    it('the audit exits with 10 for an old or missing backup, and uses the newest one on any storage', async () => {
      await homelab.json('backup run git db --storage nas')
      age(30 * 3600)
      await homelab.json('backup run db --storage local')
      const old = await audit('git db --max-age 26h', {exitCode: 10})
      expect(old.findings[0]).to.deep.include({code: 'backup-too-old', vmids: [101]})
      await audit('git --max-age 31h')
      const none = await audit('-l name=ci --max-age 365d', {exitCode: 10})
      expect(none.guests[0]?.codes).to.include('backup-too-old')
      await audit('nobody', {exitCode: 5})
      await audit('--max-age soon', {exitCode: 2})
    })

    it('does not count a backup that is dated in the future, by the clock of the server', async () => {
      await homelab.json('backup run git --storage nas')
      age(-24 * 3600)
      const {guests} = await audit('git --max-age 26h', {exitCode: 10})
      expect(guests[0]?.codes).to.include('not-checked')
      expect(guests[0]).not.to.have.property('ageSeconds')
      const prune = 'backup prune git --storage nas --keep-last 1 --yes'
      await homelab.json('backup run git --storage nas')
      const refused = await homelab.json(prune, {exitCode: 8})
      expect(refused).to.have.nested.property('error.details.reason', 'dated-in-future')
      await homelab.json(`${prune} --trust-server`)
    })

    it("the audit uses the server's clock if the local clock is wrong", async () => {
      await homelab.json('backup run git --storage nas')
      const now = () => Date.now() - 30 * 24 * 3_600_000
      const {stderr, json} = await homelab.run('backup audit git --json', {runtime: {now}})
      expect(json().guests[0]).to.have.property('ageSeconds').that.is.lessThan(60)
      expect(stderr).to.match(/warning: the server clock is \d+ minutes ahead of the clock of this machine/)
    })

    it('the audit does not count the backup of another guest', async () => {
      await homelab.json('backup run git --storage nas')
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const proxy = guests.get(201)!
      guests.delete(101)
      guests.put(101, {...proxy, vmid: 101, config: {...proxy.config, hostname: 'newcomer'}})
      expect(await rowOf('newcomer', {exitCode: 10}))
        .to.include({type: 'lxc'})
        .and.not.to.have.property('newest')
      await homelab.json('backup run ci --storage local')
      await homelab.json('vm delete ci --yes --force')
      await homelab.cluster.simulator.advance(60)
      await homelab.json('vm create later --empty --disk nas:1GiB --vmid 102')
      expect(await rowOf('later'))
        .to.include({type: 'qemu'})
        .and.not.to.have.property('newest')
    })

    /** Backs up a guest with another identity, as another server with the same VMID does on a shared NAS. */
    const backUpStranger = async (vmid: number, identity: Record<string, string>) => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const {config} = guests.get(vmid)!
      await homelab.cluster.simulator.advance(2)
      guests.update(vmid, {config: {...config, ...identity}})
      await homelab.json(`backup run ${vmid} --storage nas`)
      guests.update(vmid, {config})
    }

    const doctor = async () => {
      const report = await homelab.json('doctor --check backups', {exitCode: 10})
      const findings: {message: string; subject: string}[] = report.findings
      return {subjectOf: (text: string) => findings.find(({message}) => message === text)?.subject}
    }

    it('ignores backups of another server with the same VMID and name', async () => {
      await homelab.json('backup run db --storage nas')
      await backUpStranger(100, OTHER_VM)
      await backUpStranger(101, OTHER_VM)
      await backUpStranger(201, OTHER_CONTAINER)
      const {guests} = await audit('db git proxy --max-age 26h', {exitCode: 10})
      expect(guests.map(({newest}) => newest?.storage)).to.deep.equal(['nas', undefined, undefined])
      expect(guests[0]?.codes).to.include('vmid-shared')
      expect((await doctor()).subjectOf('not in any backup job')).to.equal('git, scratch, dns, proxy')
    })

    it('does not overwrite a guest with the latest backup of another server', async () => {
      await backUpStranger(103, OTHER_VM)
      const result = await homelab.json('backup restore scratch@latest --in-place --yes', {exitCode: 6})
      expect(result).to.have.nested.property('error.details.reason', 'other-guest')
    })

    it('counts the backup of a container that was renamed and got another NIC', async () => {
      await homelab.json('backup run proxy --storage nas')
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const net1 = 'name=eth1,bridge=vmbr0,hwaddr=BC:24:11:99:99:99,type=veth'
      guests.update(201, {config: {...guests.get(201)!.config, hostname: 'edge', net1}})
      expect(await rowOf('201')).to.have.property('newest')
    })

    it('the audit does not report ok for a backup whose owner cannot be read', async () => {
      await homelab.json('backup run git --storage nas')
      const answer = {status: 500, reason: 'unable to extract', contentType: '', body: ''}
      homelab.cluster.intercept = ({path}) => (path.includes('extractconfig') ? {answer} : undefined)
      expect(await rowOf('git', {exitCode: 10})).to.include({state: 'unknown'})
      const {subjectOf} = await doctor()
      expect(subjectOf('not checked on git')).to.equal('backups')
      expect(subjectOf('not in any backup job')).not.to.contain('git')
    })

    it('the audit lists excluded disks, and includes templates on request', async () => {
      const guests = homelab.cluster.simulator.world.store.of('guests')
      const db = guests.get(100)!
      guests.update(100, {config: {...db.config, scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=8G'}})
      expect((await rowOf('db', {exitCode: 10})).codes).to.include('disk-excluded')
      const all = await audit('--templates', {exitCode: 10})
      expect(all.guests.filter(({exempt}) => exempt === 'template')).to.have.length(3)
      expect((await audit('ubuntu-22.04')).guests).to.have.length(1)
    })

    it('a backup lists the disks that it does not contain', async () => {
      await homelab.json('lxc disk add proxy nas:20,backup=no --mount /photos')
      const {stdout} = await homelab.run('backup run proxy --storage nas')
      expect(stdout).to.contain(', without mp0')
      const result = await homelab.json('backup run proxy --storage nas')
      expect(result.excludedDisks).to.deep.equal([
        {key: 'mp0', volume: 'nas:201/vm-201-disk-1.raw', reason: 'not asked for'},
      ])
    })

    it('the audit does not report a missing backup if a storage cannot be listed', async () => {
      await homelab.json('backup run ci --storage local')
      await homelab.cluster.simulator.powerOff('pve3')
      const {guests, skipped} = await audit('102 --max-age 26h', {exitCode: 10})
      expect(guests[0]?.state).to.equal('unknown')
      expect(skipped.map(({check}) => check)).to.include('backups on local of pve3')
    })

    it('backup list shows an auditor the backups, and says once that details are hidden', async () => {
      await homelab.json('backup run git db --storage nas')
      const {stderr, stdout} = await homelab.run('backup list', {env: AUDITOR})
      expect(stdout.match(/nas:backup/g)).to.have.length(2)
      expect(stderr.trim()).to.match(/^.*details are hidden.*$/)
    })

    it('the audit reports that the login may not see the jobs', async () => {
      const access = homelab.cluster.simulator.world.store.of('acl')
      for (const [key, {ugid}] of [...access.entries()]) if (ugid === 'auditor@pve') access.delete(key)

      access.put('vms', {path: '/vms', type: 'user', ugid: 'auditor@pve', roleid: 'PVEAuditor', propagate: 1} as never)
      const {json} = await homelab.run('backup audit --json', {env: AUDITOR, exitCode: 10})
      const {guests, skipped} = json<AuditReport>()
      expect(guests.filter(({state}) => state === 'unknown')).to.have.length(7)
      expect(skipped.find(({check}) => check === 'backup jobs')?.privileges).to.deep.equal(['Sys.Audit on /'])
    })
  })
}
