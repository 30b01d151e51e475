import os from 'node:os'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {serviceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {chooseBackup, listBackups} from '../../../../src/autopilot/backup/lookup.js'
import {scanTarget} from '../../../../src/autopilot/backup/scan.js'
import {verifyTarget} from '../../../../src/autopilot/backup/verify.js'
import {problemText} from '../../../../src/autopilot/cli/output/findings.js'
import type {Health} from '../../../../src/autopilot/core/settings/health.js'
import {DAY_MS, JobLab, MIB, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {plain} from '../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const EXISTING_FILE = fileURLToPath(import.meta.url)

describe('scanning a destination', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
  })

  const list = async () => expectOk(await listBackups(lab.autopilot, lab.target()))
  const verify = (all: boolean) => verifyTarget(lab.autopilot, lab.target(), all)
  const january = (day: number) => ({run: `2026010${day}-033000-aaaa`, time: Date.UTC(2026, 0, day)})

  it('no backup is ok from memory alone', async () => {
    await lab.night()
    lab.primary.isOffline = true
    expect(await lab.scan()).to.include({state: 'unknown', problem: 'cannot check its backups: nas is offline'})
    expect(lab.findings()).to.deep.equal([])
    lab.primary.isOffline = false
    expect(await lab.scan()).to.include({state: 'ok'})
  })

  it('another problem does not hide why a backup is unknown', async () => {
    await lab.night()
    lab.primary.isOffline = true
    await lab.scan()
    const now = lab.autopilot.timing.now()
    const health = {state: 'down', problem: 'port 80 is closed', checkedAt: now} as Health
    const [status] = serviceStatus(lab.autopilot, now, new Map([['db', health]]))
    expect(problemText(status!)).to.equal('port 80 is closed; cannot check its backups: nas is offline')
  })

  it('a backup with a date in the future is a problem until there is one with a correct date', async () => {
    const future = lab.primary.plant('db', {time: Date.UTC(2030, 0, 1), sizeBytes: 100 * MIB})
    expect((await lab.scan()).problem).to.contain('date in the future')
    const runs = await lab.nights(4)
    expect(lab.status()).to.include({state: 'ok', backupAgeSeconds: 0})
    expect(expectOk(await chooseBackup(lab.autopilot, serviceNamed('db'))).run).to.equal(runs[3])
    expect(lab.primary.runs('db')).to.deep.equal([future.receipt.run, ...runs.slice(2)])
  })

  describe('damage', () => {
    it('damage in a listing is one finding, which a repair resolves', async () => {
      await lab.nights(2)
      for (const replica of lab.primary.replicas) replica.damage = {message: 'a pack is missing'}

      await lab.scan()
      expect(await lab.scan()).to.include({state: 'problem', backup: 'damaged'})
      expect(lab.states()).to.deep.equal(['damaged', 'damaged'])
      const alerts = await lab.alerts()
      expect(alerts).to.have.length(1)
      expect(alerts[0]).to.match(/^backup_failed db: 2 damaged backups: a pack is missing/)

      for (const replica of lab.primary.replicas) delete replica.damage

      expect(await lab.scan()).to.include({state: 'ok'})
      expect(lab.states()).to.deep.equal(['ok', 'ok'])
    })

    it('a backup that someone has written to is not ok until it is read again', async () => {
      await lab.night()
      const replica = lab.primary.replicas[0]!
      replica.fingerprint = 'touched'
      expect(await lab.scan(0)).to.include({state: 'unknown'})
      expect(lab.status().problem).to.contain(`${replica.receipt.id} has changed since it was verified`)
      expect(await lab.scan()).to.include({state: 'ok'})
      expect(await lab.alerts()).to.deep.equal([])

      Object.assign(replica, {isCorrupt: true, fingerprint: 'overwritten'})
      await lab.night()
      expect(lab.states()).to.deep.equal(['ok', 'damaged'])
    })

    it('a backup that was replaced together with its manifest is damaged', async () => {
      await lab.night()
      const replica = lab.primary.replicas[0]!
      replica.receipt = {...replica.receipt, checksum: 'another'}
      expect(await lab.scan()).to.include({state: 'problem', backup: 'damaged'})
    })

    it('verify reads the newest backup or all of them, and an unreachable destination is no damage', async () => {
      expect(expectErr(await verify(false)).kind).to.equal('check-failed')
      const [older, newest] = (await lab.nights(2)).map((run) => `db-${run}`)
      expect(expectOk(await verify(false)).checked).to.deep.equal([newest])
      expect(expectOk(await verify(true)).checked).to.deep.equal([newest, older])
      lab.primary.replicas[0]!.isCorrupt = true
      expect((await verify(false)).isOk()).to.equal(true)
      expect(expectErr(await verify(true)).message).to.equal(`${older} has a wrong checksum`)
      lab.primary.failures = {verify: 'unreachable'}
      expect(expectErr(await verify(false)).kind).to.equal('unreachable')
      expect(lab.states()).to.deep.equal(['ok', 'damaged'])
      lab.primary.failures = {}
      lab.primary.replicas.pop()
      expect(expectErr(await verify(false)).message).to.equal(`${newest} is gone`)
    })

    it('scans reread every backup within four weeks, but only a few of them a day', async () => {
      lab.configureBackup({maxAgeMs: 60 * DAY_MS})
      for (let age = 0; age < 30; age++) lab.primary.plant('db', {time: lab.clock.now() - age * DAY_MS})

      const {reads} = lab.primary
      for (let day = 1; day <= 28; day++) {
        lab.clock.advance(DAY_MS)
        await lab.scan()
        await lab.scan()
        expect(reads.length).to.be.at.most(2 * day)
      }

      expect(new Set(reads).size).to.equal(30)
    })

    for (const [readBack, expected] of [
      [undefined, 7],
      [{share: 0.5}, 3],
      [{bytes: 2 * MIB}, 4],
      [{share: 0}, 0],
    ] as const) {
      it(`three archives are reread ${expected} times in 60 days with read_back ${JSON.stringify(readBack)}`, async () => {
        lab.configureBackup({maxAgeMs: 90 * DAY_MS, ...(readBack && {readBack})})
        for (let age = 0; age < 3; age++) {
          lab.primary.plant('db', {time: lab.clock.now() - age * DAY_MS, sizeBytes: MIB})
        }

        await verify(true)
        const before = lab.primary.reads.length
        for (let day = 1; day <= 60; day++) {
          lab.clock.advance(DAY_MS)
          await lab.scan()
        }

        expect(lab.primary.reads.length - before).to.equal(expected)
      })
    }
  })

  describe('deleted backups', () => {
    it('deleted history is one notice, which lasts through new backups until it is acknowledged', async () => {
      await lab.nights(2)
      lab.primary.replicas = []
      await lab.scan()
      expect(await lab.scan()).to.include({state: 'problem', backup: 'missing'})
      await lab.nights(3)
      expect(lab.status()).to.include({state: 'ok', backup: 'ok'})
      const alerts = await lab.alerts()
      expect(alerts).to.have.length(1)
      expect(alerts[0]).to.match(/^backup_notice db: someone else deleted 2 backups/)

      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      expect(await lab.scan()).to.include({state: 'ok'})
      lab.primary.replicas.shift()
      await lab.scan()
      expect((await lab.alerts()).join()).to.match(/^backup_notice db: someone else deleted 1 backup /)
    })

    it('a further deletion is announced although the notice about the first one is open', async () => {
      await lab.nights(2)
      for (const count of ['1 backup ', '2 backups']) {
        lab.primary.replicas.shift()
        await lab.scan()
        expect((await lab.alerts()).join()).to.contain(`someone else deleted ${count}`)
      }
    })

    it('a deleted backup that returns is read again, which resolves the finding', async () => {
      await lab.nights(2)
      const newest = lab.primary.replicas.pop()!
      await lab.scan()
      expect(lab.findingKinds()).to.deep.equal(['history-deleted'])
      lab.primary.replicas.push(newest)
      expect(await lab.scan(0)).to.include({state: 'unknown'})
      expect(await lab.scan()).to.include({state: 'ok'})
    })

    it('deleting a backup that retention would delete anyway is no finding', async () => {
      await lab.nights(2)
      lab.configureBackup({retention: {last: 1}})
      lab.primary.replicas.shift()
      expect(await lab.scan()).to.include({state: 'ok'})
    })

    it('a storage with its own retention may delete older backups, but not the newest one', async () => {
      lab.primary.isProxmox = true
      await lab.nights(2)
      lab.primary.replicas.shift()
      expect(await lab.scan()).to.include({state: 'ok'})
      await lab.night()
      lab.primary.replicas.pop()
      await lab.scan()
      expect(lab.findingKinds()).to.deep.equal(['history-deleted'])
    })

    it('a storage with its own retention may replace the newest backup by a manual one', async () => {
      lab.primary.isProxmox = true
      await lab.night()
      lab.primary.replicas = []
      lab.primary.plant('db', {run: '', time: lab.clock.now() + 1, sizeBytes: 100 * MIB})
      await lab.night()
      expect(lab.findings()).to.deep.equal([])
    })

    it('a storage with its own retention may not delete a held backup', async () => {
      lab.primary.isProxmox = true
      await lab.night()
      lab.source().contents = {sizeBytes: MIB}
      await lab.night()
      lab.primary.replicas.shift()
      await lab.scan()
      expect(lab.findingKinds()).to.include('history-deleted')
    })

    it('a held backup that is damaged and then deleted is reported', async () => {
      await lab.night()
      lab.source().contents = {sizeBytes: MIB}
      await lab.night()
      lab.primary.replicas[0]!.damage = {message: 'its archive is gone'}
      await lab.scan()
      lab.primary.replicas.shift()
      await lab.scan()
      expect(lab.findingKinds()).to.include('history-deleted')
    })

    it('the backups on a disk that was swapped out are not reported as deleted', async () => {
      await lab.nights(2)
      const {medium, replicas} = lab.primary
      Object.assign(lab.primary, {medium: 'second disk', replicas: []})
      await lab.night()
      Object.assign(lab.primary, {medium, replicas})
      await lab.night()
      expect(await lab.scan()).to.include({state: 'ok'})
      expect(await lab.alerts()).to.deep.equal([])
    })
  })

  describe('races', () => {
    it('a backup that is stored during a scan is not reported as deleted', async () => {
      await lab.night()
      lab.primary.during('list', () => lab.night())
      await scanTarget(lab.autopilot, lab.target())
      expect(lab.states()).to.deep.equal(['ok', 'ok'])
      expect(await lab.alerts()).to.deep.equal([])
    })

    it('a backup that is pruned during a scan does not return to the catalog', async () => {
      await lab.nights(2)
      lab.primary.during('list', () => lab.night())
      await scanTarget(lab.autopilot, lab.target())
      expect(lab.states()).to.deep.equal(['ok', 'ok'])
      expect(await lab.scan()).to.include({state: 'ok'})
      expect(await lab.alerts()).to.deep.equal([])
    })

    it('a scan between the deletion of a backup and its record finds nothing wrong', async () => {
      await lab.nights(2)
      const findings: string[] = []
      lab.primary.during('delete', async () => {
        await lab.scan()
        findings.push('scanned', ...lab.findingKinds())
      })
      await lab.night()
      expect(findings).to.deep.equal(['scanned'])
      expect(lab.states()).to.deep.equal(['ok', 'ok'])
    })

    it('a backup that is pruned while it is being read is not reported as damaged', async () => {
      await lab.nights(2)
      Object.assign(lab.primary.replicas[0]!, {fingerprint: 'touched', isCorrupt: true})
      lab.primary.during('verify', () => {
        lab.primary.replicas[0]!.isCorrupt = false
        return lab.night()
      })
      expect(await lab.scan()).to.include({state: 'ok'})
      expect(await lab.alerts()).to.deep.equal([])
    })
  })

  describe('backups of others', () => {
    it('unsigned backups and those of another host or config file are listed, but neither counted nor deleted', async () => {
      lab.configure({services: [serviceNamed('db', {type: 'generic', host: {destination: 'root@nas'}})]})
      const foreign = [
        lab.primary.plant('db', {...january(4), computer: 'attic'}, {isAuthentic: false}),
        lab.primary.plant('db', january(3), {isAuthentic: false}),
        lab.primary.plant('db', {...january(2), host: 'root@pve1'}),
        lab.primary.plant('db', {...january(1), configFile: EXISTING_FILE}),
      ]
      expect((await list()).map(({from}) => from)).to.deep.equal([
        'another computer (attic)',
        'an unknown computer',
        'another host (root@pve1)',
        'another config file',
      ])
      expect(lab.status()).to.include({backup: 'missing'})
      await lab.nights(3)
      expect(lab.primary.replicas).to.include.members(foreign).and.to.have.length(6)
    })

    it('a clone of this machine is reported once, and its backups are not restored by default', async () => {
      const [own] = await lab.nights(1)
      const clone = {configFile: lab.autopilot.settings.file, computer: 'clone', sizeBytes: 100 * MIB}
      for (const day of [1, 2]) {
        lab.clock.advance(DAY_MS / 4)
        lab.primary.plant('db', {...clone, id: `clone-${day}`, time: lab.clock.now()})
        expect((await list())[0]?.from).to.equal('another computer (clone)')
      }

      expect(expectOk(await chooseBackup(lab.autopilot, serviceNamed('db'))).run).to.equal(own)
      const alerts = await lab.alerts()
      expect(alerts).to.have.length(1)
      expect(alerts[0]).to.contain('the machine clone has stored backups')
      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      await lab.night()
      expect(lab.findings()).to.deep.equal([])
    })

    it('backups from before the installation moved to this machine are its own', async () => {
      const former = {configFile: lab.autopilot.settings.file, computer: 'former', sizeBytes: 100 * MIB}
      await lab.night()
      lab.primary.plant('db', {...former, ...january(1)})
      expect((await list()).map(({from}) => from)).to.deep.equal([undefined, undefined])
      expect(lab.findings()).to.deep.equal([])
    })

    it('backups that another installation makes of the same guest are never deleted', async () => {
      await lab.night()
      const other = lab.primary.plant('db', {
        run: '20260202-000000-aaaa',
        time: Date.UTC(2026, 1, 2),
        sizeBytes: 100 * MIB,
      })
      await lab.nights(4)
      expect(lab.primary.replicas).to.include(other).and.to.have.length(3)
    })

    it('backups from before the state database was lost still expire', async () => {
      await lab.nights(2)
      await lab.loseState()
      await list()
      expect(lab.states()).to.deep.equal(['unverified', 'unverified'])
      const runs = await lab.nights(2)
      expect(lab.primary.runs('db')).to.deep.equal(runs)
    })

    it('the name of another machine is truncated, because it is untrusted', async () => {
      lab.primary.plant('db', {time: 0, computer: 'x'.repeat(100_000)}, {isAuthentic: false})
      expect((await list())[0]?.from).to.have.length.within(64, 100)
    })
  })

  describe('a moved config file', () => {
    const moveTo = async (file: string): Promise<void> => {
      lab.sharesStateFolder = true
      lab.configure({file})
      await lab.loseState()
    }

    it('a moved config file keeps its backups, findings and holds', async () => {
      const held = (await lab.night()).run
      lab.source().contents = {sizeBytes: MIB}
      await lab.nights(2)
      const findings = lab.findings()
      await moveTo('/etc/moved.yaml')
      expect(await lab.scan()).to.include({state: 'ok'})
      const runs = await lab.nights(2)
      expect(lab.primary.runs('db')).to.deep.equal([held, ...runs])
      expect(plain(lab.findings())).to.deep.equal(plain(findings))
    })

    it('a second config file leaves the backups of the same guest alone, although they do not name their file', async () => {
      lab.configure({file: EXISTING_FILE})
      const first = await lab.nights(2)
      for (const replica of lab.primary.replicas) {
        const {id, run, sizeBytes, time} = replica.receipt
        replica.receipt = {id, run, sizeBytes, time}
      }

      await moveTo('/etc/second.yaml')
      const second = await lab.nights(3)
      expect(lab.primary.runs('db')).to.deep.equal([...first, ...second.slice(1)])
    })

    it('a second config file neither counts nor deletes the backups of a service with the same name', async () => {
      lab.configure({file: EXISTING_FILE})
      const first = await lab.nights(2)
      expect(lab.primary.replicas[0]?.receipt).to.include({configFile: EXISTING_FILE, computer: os.hostname()})
      await moveTo('/etc/second.yaml')
      expect(await lab.scan()).to.include({backup: 'missing'})
      const second = await lab.nights(3)
      expect(lab.primary.runs('db')).to.deep.equal([...first, ...second.slice(1)])
    })
  })
})
