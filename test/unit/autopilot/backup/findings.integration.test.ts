import {expect} from 'chai'
import {dueCopies} from '../../../../src/autopilot/backup/due-copies.js'
import {repairHint} from '../../../../src/autopilot/backup/findings.js'
import {chooseBackup, heldBackups} from '../../../../src/autopilot/backup/lookup.js'
import {scanTarget} from '../../../../src/autopilot/backup/scan.js'
import {refreshTargets, verifyTarget} from '../../../../src/autopilot/backup/verify.js'
import {runHistory} from '../../../../src/autopilot/core/runs/history.js'
import {primaryTarget} from '../../../../src/autopilot/core/settings/target.js'
import {failure} from '../../../../src/domain/failure.js'
import {seededRandom} from '../../../helpers/autopilot/inspected-service.js'
import {DAY_MS, HOUR_MS, JobLab, MIB, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {plain} from '../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('findings and alerts', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
  })

  const shrink = (name = 'db'): void => {
    lab.source(name).contents = {sizeBytes: lab.source(name).contents.sizeBytes / 4}
  }

  /** Makes a good backup and a much smaller one, and returns the run of the good one. */
  async function loseData(): Promise<string> {
    const {run} = await lab.night()
    shrink()
    await lab.night()
    return run
  }

  function storePhotos(count: number): void {
    const files = Array.from({length: count}, (_, index) => ({
      path: `/photos/${index}.jpg`,
      type: 'file',
      sizeBytes: MIB,
      modifiedAt: index,
      sha256: `photo ${index}`,
    }))
    Object.assign(lab.source(), {contents: {sizeBytes: count * MIB, files}, components: [{name: '/photos'}]})
  }

  it('a restic repair is advised for files and copies of guests, but not for vzdump archives', () => {
    const backup = {...lab.autopilot.settings.backup, backend: 'restic', root: '/mnt/backups'} as const
    const guest = primaryTarget({backup}, serviceNamed('db'))
    const copy = {...guest, destination: {name: 'usb', prune: true, backup}}
    const files = primaryTarget({backup}, serviceNamed('photos', {type: 'generic'}))

    expect(repairHint(guest)).to.equal(undefined)
    for (const target of [copy, files]) expect(String(repairHint(target))).to.contain('restic repair')
  })

  describe('notices and problems', () => {
    it('a failure to compare file contents with the previous backup is reported, and the backup is kept', async () => {
      storePhotos(10)
      await lab.night()
      lab.primary.failures = {diff: 'task-failed'}
      await lab.night()
      expect(lab.primary.replicas).to.have.length(2)
      expect((await lab.alerts()).join()).to.contain('file contents were not compared with the previous backup')
    })

    it('a much smaller backup is kept and ok, sends one alert, and holds the backup from before', async () => {
      const held = await loseData()
      const [finding] = lab.findings()
      const alerts = await lab.alerts()
      expect(alerts).to.have.length(1)
      expect(alerts[0])
        .to.match(/^backup_notice db: The backup shrank/)
        .and.contain(
          `The last backup from before this change is held, so pruning keeps it (finding ${finding!.id}).\nSince `,
        )

      const runs = await lab.nights(4)
      expect(await lab.scan()).to.include({state: 'ok', sizeBytes: 25 * MIB})
      expect(await lab.alerts()).to.deep.equal([])
      expect(lab.primary.runs('db')).to.deep.equal([held, ...runs.slice(2)])
      expect(expectOk(await chooseBackup(lab.autopilot, serviceNamed('db'))).run).to.equal(runs[3])
      expect(heldBackups(lab.autopilot, serviceNamed('db')).map(({backup}) => backup.run)).to.deep.equal([held])
    })

    it('the title of an alert names the finding, not a failed backup', async () => {
      const titles = async () => (await lab.messages()).flatMap(({problem, title}) => (problem ? title : []))
      lab.addCopies()
      await loseData()
      expect(await titles()).to.deep.equal(['db: backup is much smaller than before'])
      lab.usb.replicas[0]!.damage = {message: 'it is truncated'}
      await lab.scan()
      expect(await titles()).to.deep.equal(['db@usb: damaged copy'])
    })

    it('two disks share a device only if they have its number at the same time', async () => {
      lab.addCopies()
      const kindsAfter = async (change: () => void): Promise<string[]> => {
        lab.primary.device = -1
        await scanTarget(lab.autopilot, lab.target())
        change()
        lab.usb.device = -1
        await refreshTargets(lab.autopilot, [lab.target('db@usb')])
        return lab.findingKinds()
      }

      expect(await kindsAfter(() => (lab.primary.device = -2))).to.deep.equal([])
      expect(await kindsAfter(() => {})).to.deep.equal(['shared-disk'])
    })

    it('a shared disk is reported while it is offline, but not after the copies have moved to a server', async () => {
      lab.addCopies()
      lab.primary.device = lab.usb.device = -1
      await lab.scan()
      lab.autopilot.catalog.recordScan(lab.target('db@usb'), {message: 'it is unplugged', isOffline: true})
      await refreshTargets(lab.autopilot, [])
      expect(lab.findingKinds()).to.deep.equal(['shared-disk'])
      lab.usb.device = undefined
      await lab.scan()
      expect(lab.findingKinds()).to.deep.equal([])
    })

    it('lost files hold the backup from before, until they are back', async () => {
      storePhotos(100)
      const held = (await lab.night()).run
      storePhotos(40)
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['files-lost'])
      expect(lab.primary.runs('db')).to.include(held)
      expect(await lab.alerts()).to.have.length(1)

      storePhotos(100)
      const runs = await lab.nights(2)
      expect([lab.findings(), await lab.alerts(), lab.primary.runs('db')]).to.deep.equal([[], [], runs])
    })

    it('the notices of one backup share one alert, which is critical only if half of the service is affected', async () => {
      const store = async (albums: string) => {
        const files = [...albums].flatMap((album) =>
          Array.from({length: 10}, (_, index) => {
            const path = `/photos/${album}/${index}.jpg`
            return {path, type: 'file', sizeBytes: MIB, modifiedAt: index, sha256: path}
          }),
        )
        Object.assign(lab.source(), {contents: {sizeBytes: MIB, files}, components: [{name: '/photos'}]})
        await lab.night()
        return (await lab.messages()).filter(({problem}) => problem)
      }

      await store('abcdef')
      const [alert, ...others] = await store('cdef')
      expect([lab.findings().length, others, alert?.severity]).to.deep.equal([2, [], 'warning'])
      expect(alert?.text).to.contain('/photos/a lost 10 of 10 files').and.contain('/photos/b lost 10 of 10 files')
      expect((await store('ef')).map(({severity}) => severity)).to.deep.equal(['critical'])
    })

    it('a guest that shrinks by a tenth each night is reported, and holds the backup from before', async () => {
      const held = (await lab.night()).run
      for (let night = 0; night < 10; night++) {
        lab.source().contents = {sizeBytes: lab.source().contents.sizeBytes * 0.9}
        await lab.night()
      }

      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })

    it('the baseline of a guest that has stopped shrinking is released without an alert', async () => {
      await lab.night()
      lab.source().contents = {sizeBytes: 80 * MIB}
      const runs = await lab.nights(12)
      expect([await lab.alerts(), lab.primary.runs('db')]).to.deep.equal([[], runs.slice(-2)])
    })

    it('a newly excluded disk is a problem with one alert, and one more when it is included again', async () => {
      lab.source().components = [{name: 'scsi1'}]
      const held = (await lab.night()).run
      lab.source().components = [{name: 'scsi1', leftOut: 'its backup option is off'}]
      const alerts: string[] = []
      for (let night = 0; night < 3; night++) {
        await lab.night()
        alerts.push(...(await lab.alerts()))
      }

      const problem = 'scsi1 is not in the backup: its backup option is off'
      expect(alerts).to.have.length(1)
      expect(alerts[0]).to.contain(`backup_failed db: ${problem}`)
      expect(lab.status()).to.include({state: 'problem', backup: 'ok', problem})
      expect(lab.primary.runs('db')).to.include(held).and.to.have.length(3)

      lab.source().components = [{name: 'scsi1'}]
      await lab.night()
      expect((await lab.alerts()).join()).to.match(/^service_recovered db/)
      expect(lab.status()).to.include({state: 'ok'})
    })
  })

  describe('acknowledging', () => {
    it('an acknowledgement closes one finding and releases only its hold', async () => {
      await loseData()
      const secondHeld = (await lab.night()).run
      shrink()
      await lab.night()
      expect(await lab.alerts()).to.have.length(2)
      const [first, second] = lab.findings()
      expectOk(lab.acknowledge(first!.id))
      const runs = await lab.nights(2)
      expect(lab.findings()).to.deep.equal([second])
      expect(lab.primary.runs('db')).to.deep.equal([secondHeld, ...runs])
      expect(await lab.alerts()).to.deep.equal([])
    })

    it('no sequence of acknowledgements makes a broken backup ok, or releases the last good one', async () => {
      const random = seededRandom(1)
      lab.source().components = [{name: 'dump'}]
      let lastGood = (await lab.night()).run
      for (let night = 0; night < 40; night++) {
        const isBroken = random() < 0.8
        lab.source().components = [{name: 'dump', ...(isBroken && {problem: 'it is empty'})}]
        lab.source().contents = {sizeBytes: Math.ceil(random() * 100) * MIB}
        const {run} = await lab.night()
        if (!isBroken) lastGood = run

        for (const {id, severity} of lab.findings().filter(() => random() < 0.7)) {
          expect(lab.acknowledge(id).isOk()).to.equal(severity === 'notice')
        }

        expect(lab.status().state).to.equal(isBroken ? 'problem' : 'ok')
        expect(lab.primary.runs('db')).to.include(lastGood)
      }
    })

    it('the last backup without a problem is kept, and the service is not ok, even if the findings are lost', async () => {
      lab.source().components = [{name: 'dump'}]
      const good = (await lab.night()).run
      lab.source().components = [{name: 'dump', problem: 'it is empty'}]
      await lab.night()
      lab.database.run('delete from findings')
      expect(lab.status().state).to.equal('problem')
      await lab.nights(3)
      expect(lab.primary.runs('db')).to.include(good)
    })

    it('a damaged backup is a problem while it is the newest, and then a notice without a new alert', async () => {
      await lab.night()
      lab.primary.replicas[0]!.damage = {message: 'it is truncated'}
      expect(await lab.scan()).to.include({state: 'problem'})
      expect((await lab.alerts()).join()).to.match(/^backup_failed db: damaged backup/)
      await lab.night()
      expect(lab.findings().map(({severity}) => severity)).to.deep.equal(['notice'])
      expect((await lab.alerts()).map((text) => text.split(' ')[0])).to.deep.equal(['service_recovered'])
    })

    it('acknowledging a damaged backup does not cover damage to another one', async () => {
      await lab.nights(2)
      lab.primary.replicas[0]!.damage = {message: 'the first is truncated'}
      await lab.scan()
      await lab.alerts()
      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      expect(await lab.scan()).to.include({state: 'ok'})
      lab.clock.advance(HOUR_MS)
      lab.primary.replicas[1]!.damage = {message: 'the second is truncated'}
      await lab.scan()
      expect((await lab.alerts()).join()).to.match(/^backup_failed db: damaged backup: the second is truncated/)
    })

    it('damage to the newest backup cannot be acknowledged', async () => {
      await lab.nights(2)
      lab.primary.replicas[1]!.isCorrupt = true
      await verifyTarget(lab.autopilot, lab.target(), false)
      expect(expectErr(lab.acknowledge(lab.findings()[0]!.id)).kind).to.equal('refused')
      expect(await lab.scan()).to.include({state: 'problem', backup: 'damaged'})
    })

    it('an unknown finding and a backup that is too old cannot be acknowledged', async () => {
      await lab.night()
      lab.clock.advance(3 * DAY_MS)
      await lab.scan()
      expect(expectErr(lab.acknowledge('abcdef')).kind).to.equal('not-found')
      expect(expectErr(lab.acknowledge(lab.findings()[0]!.id)).kind).to.equal('refused')
    })
  })

  describe('holds', () => {
    it('a notice and its hold end with an alert, once backups on three days are 90 days later', async () => {
      lab.configureBackup({maxAgeMs: 365 * DAY_MS})
      const held = await loseData()
      await lab.alerts()
      lab.clock.advance(100 * DAY_MS)
      await lab.nights(3)
      expect(lab.primary.runs('db')).to.include(held)
      await lab.night()
      expect(await lab.alerts())
        .to.have.length(1)
        .and.to.match(/has expired after 90 days/)
      expect(lab.primary.runs('db')).not.to.include(held)
      await lab.night()
      expect([await lab.alerts(), lab.findings()]).to.deep.equal([[], []])
    })

    it('a day of hourly backups with a wrong clock ends no notice', async () => {
      lab.configureBackup({maxAgeMs: 1000 * DAY_MS})
      const held = await loseData()
      await lab.nights(3)
      lab.clock.advance(400 * DAY_MS)
      for (let hour = 0; hour < 24; hour++) {
        lab.clock.advance(DAY_MS / 24)
        await lab.backUp()
      }

      expect(lab.findings().map(({code}) => code)).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })

    it('the hold of a problem never expires', async () => {
      lab.source().components = [{name: 'dump'}]
      const lastGood = (await lab.night()).run
      lab.source().components = [{name: 'dump', problem: 'it is empty'}]
      await lab.night()
      lab.clock.advance(200 * DAY_MS)
      await lab.nights(4)
      expect(lab.primary.runs('db')).to.include(lastGood)
    })

    it('a hold applies to the copies too', async () => {
      lab.addCopies()
      const held = await loseData()
      const runs = await lab.nights(3)
      expect(lab.usb.runs('db')).to.deep.equal([held, ...runs.slice(1)])
    })

    it('a destination that was offline for the held backup keeps its last copy from before', async () => {
      lab.addCopies()
      const before = (await lab.night()).run
      lab.usb.isOffline = true
      await loseData()
      lab.usb.isOffline = false
      const runs = await lab.nights(3)
      expect(lab.usb.runs('db')).to.deep.equal([before, ...runs.slice(1)])
    })

    it('a held backup on a Proxmox storage is protected until its finding is acknowledged', async () => {
      lab.primary.isProxmox = true
      const held = await loseData()
      await lab.nights(2)
      const protectedRuns = lab.primary.replicas.flatMap(({isProtected, receipt}) => (isProtected ? receipt.run : []))
      expect(protectedRuns).to.deep.equal([held])
      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      await lab.night()
      expect(lab.primary.runs('db')).not.to.include(held)
      expect(lab.findings()).to.deep.equal([])
    })

    it('a backup that the user has protected stays protected after its hold is released', async () => {
      lab.primary.isProxmox = true
      await lab.night()
      const [replica] = lab.primary.replicas
      replica!.isProtected = true
      shrink()
      await lab.night()
      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      await lab.nights(3)
      expect(lab.primary.replicas).to.include(replica).and.to.have.length(3)
      expect(replica).to.include({isProtected: true})
    })

    it('a scan that began before a held backup was protected does not turn that into a protection by the user', async () => {
      lab.primary.isProxmox = true
      const held = (await lab.night()).run
      shrink()
      lab.primary.during('list', () => lab.night())
      await lab.scan()
      await lab.scan()
      expectOk(lab.acknowledge(lab.findings()[0]!.id))
      await lab.nights(2)
      expect(lab.primary.runs('db')).not.to.include(held)
    })

    it('findings and holds come back from the receipts after the state database is lost', async () => {
      const held = await loseData()
      await lab.night()
      const findings = lab.findings()
      await lab.loseState()
      const runs = await lab.nights(3)
      expect(plain(lab.findings())).to.deep.equal(plain(findings))
      expect(lab.primary.runs('db')).to.deep.equal([held, ...runs.slice(1)])
    })

    it('holds come back from the copies after the state database and the backups are lost', async () => {
      lab.addCopies()
      const held = await loseData()
      lab.primary.replicas = []
      await lab.loseState()
      const runs = await lab.nights(3)
      expect(lab.usb.runs('db')).to.deep.equal([held, ...runs.slice(1)])
    })

    it('a guest backup that a killed run has left uninspected does not hide a loss', async () => {
      const held = (await lab.night()).run
      shrink()
      lab.primary.plant('db', {run: '20260101-000000-aaaa', time: lab.clock.now() + HOUR_MS, sizeBytes: 25 * MIB})
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })

    it('holds come back if the backups could not be listed before the first backup without a state database', async () => {
      const held = await loseData()
      await lab.loseState()
      lab.primary.failures = {list: 'unreachable'}
      await lab.night()
      lab.primary.failures = {}
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })

    it('a new machine compares its backups with those on a disk that is connected later', async () => {
      lab.addCopies()
      storePhotos(100)
      const held = (await lab.night()).run
      lab.primary.replicas = []
      await lab.loseState()
      storePhotos(10)
      lab.usb.isOffline = true
      await lab.nights(2)
      lab.usb.isOffline = false
      await lab.nights(4)
      expect(lab.findingKinds()).to.deep.equal(['files-lost'])
      expect(lab.usb.runs('db')).to.include(held)
    })

    it('the holds of a guest come back from its copies, although a Proxmox storage has no receipts', async () => {
      lab.addCopies()
      const held = await loseData()
      for (const replica of lab.primary.replicas) {
        const {id, run, sizeBytes, time} = replica.receipt
        replica.receipt = {id, run, sizeBytes, time}
      }

      await lab.loseState()
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.usb.runs('db')).to.include(held)
    })

    it('a hold survives the loss of its row in the state database', async () => {
      const held = await loseData()
      lab.database.run(`update findings set finding = '{'`)
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })

    it('the first backup after the state database is lost is compared with the stored ones', async () => {
      const [, held] = await lab.nights(2)
      await lab.loseState()
      shrink()
      await lab.nights(3)
      expect(lab.findingKinds()).to.deep.equal(['size-dropped'])
      expect(lab.primary.runs('db')).to.include(held)
    })
  })

  describe('the age of backups', () => {
    it('a daily backup is too old after two days and six hours', async () => {
      lab.configure({services: [serviceNamed('db'), serviceNamed('photos', {backup: false})]})
      expect([lab.status().backup, lab.status('photos').backup]).to.deep.equal(['missing', 'off'])
      const {run} = await lab.night()
      lab.clock.advance(2 * DAY_MS + 6 * HOUR_MS - 1000)
      expect(lab.status()).to.include({backup: 'unverified', state: 'unknown'})
      expect(await lab.scan(0)).to.include({backup: 'ok', state: 'ok'})
      const scanned = {what: `backup db-${run}`, where: 'nas', at: new Date(lab.clock.now()).toISOString()}
      expect(lab.status().evidence).to.deep.include(scanned)
      lab.clock.advance(1000)
      expect(lab.status().backup).to.equal('stale')
      lab.clock.advance(-5 * DAY_MS)
      expect(lab.status()).to.include({backup: 'unverified'})
      expect(lab.status().problem).to.contain('check the clocks')
    })

    it('a weekday backup from Friday is not too old before Tuesday', async () => {
      lab.configureBackup({schedule: 'mon..fri 03:30'})
      lab.clock.advance(-DAY_MS)
      await lab.backUp()
      lab.clock.advance(3.5 * DAY_MS)
      expect(await lab.scan()).to.include({backup: 'ok'})
      lab.clock.advance(DAY_MS)
      expect(await lab.scan()).to.include({backup: 'stale'})
    })

    it('a missed backup of a Proxmox guest is a problem at once, without an alert', async () => {
      await lab.night()
      lab.source().failure = failure('unreachable', 'the storage is offline')
      await lab.night()
      expect([(await lab.scan()).state, await lab.alerts()]).to.deep.equal(['problem', []])
    })

    it('an offline source sends no alert until its backup is too old, then one, and one when it recovers', async () => {
      lab.configure({services: [{...lab.autopilot.settings.services[0]!, type: 'generic'}]})
      await lab.night()
      lab.source().failure = failure('unreachable', 'the laptop is asleep')
      const statesAndAlerts: string[] = []
      for (let night = 0; night < 5; night++) {
        await lab.night()
        statesAndAlerts.push((await lab.scan()).state, ...(await lab.alerts()).map((text) => text.split('\n')[0]!))
      }

      const alert = 'backup_stale db: the last backup is from 1 Feb, 03:30 UTC: the laptop is asleep'
      expect(statesAndAlerts).to.deep.equal(['ok', 'ok', 'problem', alert, 'problem', 'problem'])
      lab.source().failure = undefined
      await lab.night()
      expect((await lab.alerts()).join()).to.match(/^service_recovered db/)
      expect(lab.status()).to.include({state: 'ok'})
    })

    it('a weekly copy is too old after two missed weeks, not after one', async () => {
      lab.addCopies({schedule: 'sun 12:00'})
      await lab.night()
      lab.clock.advance(8.5 * HOUR_MS)
      await lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS)
      lab.usb.isOffline = true
      await lab.nights(13)
      expect([(await lab.scan()).state, await lab.alerts()]).to.deep.equal(['ok', []])
      await lab.nights(2)
      expect(lab.findingKinds()).to.deep.equal(['backup-too-old'])
    })

    it('a new disk sends no alert before its first copy, and does not resolve an overdue copy', async () => {
      lab.addCopies()
      await lab.nights(4)
      Object.assign(lab.usb, {medium: 'second disk', replicas: []})
      await lab.scan()
      expect(await lab.alerts()).to.deep.equal([])

      lab.usb.isOffline = true
      await lab.nights(3)
      expect(await lab.alerts()).to.have.length(1)
      Object.assign(lab.usb, {medium: 'third disk', isOffline: false})
      await lab.scan()
      expect([lab.findingKinds(), await lab.alerts()]).to.deep.equal([['backup-too-old'], []])
    })

    it('the max_age of a service overrides that of the backup section', async () => {
      lab.configureBackup({maxAgeMs: 5 * DAY_MS})
      lab.configure({services: [serviceNamed('db'), serviceNamed('laptop', {maxAgeMs: 14 * DAY_MS})]})
      await lab.night()
      const staleAfter = async (days: number): Promise<string[]> => {
        lab.clock.advance(days * DAY_MS)
        await lab.scan()
        return lab.findings().map(({service}) => service)
      }

      expect([await staleAfter(5), await staleAfter(9), await staleAfter(1)]).to.deep.equal([
        [],
        ['db'],
        ['db', 'laptop'],
      ])
    })

    it('a service whose first backup never succeeds is reported by its age too', async () => {
      lab.primary.isOffline = true
      await lab.night()
      await lab.scan()
      expect(await lab.alerts()).to.deep.equal([])
      await lab.nights(3)
      await lab.scan()
      expect((await lab.alerts()).join()).to.match(/^backup_stale db: there is no backup yet: nas is offline/)
    })

    it('missed backups stay open through failed retries without an alert, until a retry succeeds', async () => {
      lab.primary.isOffline = true
      const {run} = await lab.night()
      for (let retry = 0; retry < 3; retry++) await lab.backups.resume(run, RUN_OPTIONS)

      expect(runHistory(lab.state, 1)[0]).to.include({run, outcome: 'open', open: 1})
      lab.primary.isOffline = false
      await lab.backups.resume(run, RUN_OPTIONS)
      expect(runHistory(lab.state, 1)[0]).to.include({run, outcome: 'ok', ok: 1})
      expect(await lab.alerts()).to.deep.equal([])
    })
  })
})
