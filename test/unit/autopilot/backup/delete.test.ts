import {expect} from 'chai'
import {planDeletion} from '../../../../src/autopilot/backup/delete.js'
import {dueCopies} from '../../../../src/autopilot/backup/due-copies.js'
import {DAY_MS, JobLab, MIB} from '../../../helpers/autopilot/job-lab.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('deleting one backup', () => {
  let lab: JobLab
  let older: string
  let newest: string

  const plan = (run: string) => planDeletion(lab.autopilot, lab.target().service, `db-${run}`)
  const apply = async (planned: Awaited<ReturnType<typeof plan>>) => expectOk(planned).apply({} as never)
  const remove = async (run: string) => expectOk(await apply(await plan(run)))
  const refusal = async (run: string) => expectErr(await plan(run))

  beforeEach(async () => {
    lab = await JobLab.create()
    lab.configureBackup({retention: {last: 5}})
    lab.addCopies()
    older = (await lab.night()).run
    newest = (await lab.night()).run
  })

  it('a scan during a deletion raises no alert, and the backup is not copied again', async () => {
    lab.primary.during('delete', () => lab.scan())
    lab.usb.during('delete', () => lab.scan())
    await remove(newest)
    await lab.scan()
    expect(dueCopies(lab.autopilot)).to.deep.equal([])
    expect([lab.primary.runs('db'), lab.usb.runs('db')]).to.deep.equal([[older], [older]])
    expect(await lab.alerts()).to.deep.equal([])
  })

  it('no backup of the service starts during a deletion', async () => {
    let outcomes: string[] = []
    lab.primary.during('delete', async () => ({outcomes} = await lab.backUp()))
    await remove(older)
    expect(outcomes).to.deep.equal(['locked'])
    expect((await lab.night()).outcomes).to.deep.equal(['ok'])
  })

  it('deleting the only recent backup warns, and does not bring the overdue alert forward', async () => {
    lab.clock.advance(10 * DAY_MS)
    const {run} = await lab.night()
    await lab.alerts()
    expect(String(expectOk(await plan(run)).warnings[0])).to.contain('overdue')
    await remove(run)
    expect((await lab.scan()).state).to.equal('problem')
    expect(await lab.alerts()).to.deep.equal([])

    lab.clock.advance(3 * DAY_MS)
    await lab.scan()
    expect(lab.findingKinds()).to.include('backup-too-old')
  })

  it("deleting a destination's last copy warns first, and raises no alert", async () => {
    lab.addCopies({}, {retention: {last: 1}})
    const run = (await lab.nights(4)).at(-1)!
    expect(String(expectOk(await plan(run)).warnings[0])).to.contain('last good copy of db in usb')
    await remove(run)
    await lab.scan()
    expect(await lab.alerts()).to.deep.equal([])
  })

  const obstacles: Record<string, (isPresent: boolean) => void> = {
    'an unplugged disk': (isPresent) => void (lab.usb.isOffline = isPresent),
    'a failed deletion': (isPresent) => void (lab.usb.failures = isPresent ? {delete: 'refused'} : {}),
    'an append-only destination': (isPresent) => lab.addCopies(isPresent ? {isImmutable: true, prune: false} : {}),
    'a paused destination': (isPresent) => lab.addCopies(isPresent ? {isPaused: true} : {}),
    'a destination that is never pruned': (isPresent) => lab.addCopies({prune: !isPresent}),
  }
  for (const [name, setObstacle] of Object.entries(obstacles)) {
    it(`a copy that stays because of ${name} is named, and deleted by a repeat`, async () => {
      setObstacle(true)
      expect((await remove(older)).remaining.map(({id}) => id)).to.deep.equal([`db-${older}`])
      setObstacle(false)
      expect((await remove(older)).remaining).to.deep.equal([])
      expect(lab.usb.runs('db')).to.deep.equal([newest])
      expect((await refusal(older)).kind).to.equal('not-found')
    })
  }

  it('a copy on a disk that was swapped out is named', async () => {
    Object.assign(lab.usb, {medium: 'second disk', replicas: []})
    expect((await remove(older)).remaining.map(({id}) => id)).to.deep.equal([`db-${older}`])
  })

  it('an unplugged disk may have a copy after a loss of the state database', async () => {
    await lab.loseState()
    lab.usb.isOffline = true
    expect((await remove(older)).remaining).to.deep.equal([{destination: 'usb', reason: 'usb is offline'}])
  })

  it('the copies stay if the original cannot be deleted', async () => {
    lab.primary.failures = {delete: 'refused'}
    expect((await apply(await plan(older))).isErr()).to.equal(true)
    expect(lab.usb.runs('db')).to.include(older)
  })

  it('a held backup is refused until its finding is acknowledged', async () => {
    lab.source().contents = {sizeBytes: MIB}
    await lab.night()
    const {id} = lab.findings()[0]!
    expect(String((await refusal(newest)).hint)).to.contain(`autopilot ack ${id}`)
    expectOk(lab.acknowledge(id))
    await remove(newest)
  })

  it('a backup that became the last intact one during the question stays', async () => {
    const planned = await plan(older)
    Object.assign(lab.primary.of('db')[1]!, {isCorrupt: true, fingerprint: 'changed'})
    expect(expectErr(await apply(planned)).kind).to.equal('refused')
    expect(lab.primary.runs('db')).to.include(older)
  })

  it('a copy that the question did not name stops the deletion', async () => {
    lab.usb.isOffline = true
    const planned = await plan(older)
    lab.usb.isOffline = false
    expect(expectErr(await apply(planned)).kind).to.equal('conflict')
    expect(lab.primary.runs('db')).to.include(older)
  })

  it('the last copy is refused if the primary destination has lost its backups', async () => {
    await remove(older)
    lab.primary.replicas = []
    expect((await refusal(newest)).kind).to.equal('refused')
  })

  it('deleting a damaged backup ends its finding', async () => {
    lab.primary.of('db')[0]!.damage = {message: 'it is truncated'}
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['replica-damaged'])
    await remove(older)
    expect(lab.findingKinds()).to.deep.equal([])
  })
})
