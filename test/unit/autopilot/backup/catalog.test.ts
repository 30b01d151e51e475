import {expect} from 'chai'
import * as fc from 'fast-check'
import {noticeExpiry, reconcile} from '../../../../src/autopilot/backup/catalog/findings.js'
import {expiredReplicas} from '../../../../src/autopilot/backup/catalog/retention.js'
import {selectBackup} from '../../../../src/autopilot/backup/catalog/selection.js'
import {assess, isUsable, problemOf, verdict} from '../../../../src/autopilot/backup/catalog/verdict.js'
import {primaryTarget} from '../../../../src/autopilot/core/settings/target.js'
import {
  type FindingRecord,
  type StoredFinding,
  type FindingDraft,
  type Observation,
  type Receipt,
  type Replica,
  type Backup,
} from '../../../../src/autopilot/core/state/catalog-records.js'
import {Catalog} from '../../../../src/autopilot/core/state/catalog.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const NOW = Date.UTC(2026, 5, 1)
const SEEDED = {seed: 1, numRuns: 500}

const RECEIPT: Receipt = {id: 'a', run: 'run-a', time: NOW - HOUR_MS, sizeBytes: 100, checksum: 'genuine'}
const MATCHING = {sizeBytes: 100, checksum: 'genuine', fingerprint: 'first'}
const READ: Observation = {kind: 'read', at: NOW, ...MATCHING}
const DAMAGED: Observation = {kind: 'damaged', at: NOW, message: 'a is damaged'}
const SCANNED: Observation = {kind: 'scanned', at: NOW}

const measurement = fc.record({
  sizeBytes: fc.constantFrom(100, 100, 100, 10),
  checksum: fc.constantFrom('genuine', 'genuine', 'forged', undefined),
  fingerprint: fc.constantFrom('first', 'second', undefined),
})
const observation: fc.Arbitrary<Observation> = fc.oneof(
  measurement.map((values) => ({kind: 'read' as const, at: NOW, ...values})),
  measurement.map((values) => ({kind: 'listed' as const, at: NOW, ...values})),
  fc.constantFrom<Observation>(
    DAMAGED,
    {kind: 'missing', at: NOW},
    {...READ, kind: 'listed', damage: {message: 'bad'}},
  ),
)
const observations = fc.array(observation, {maxLength: 30, size: 'max'})

const isMatchingRead = (seen: Observation): boolean =>
  seen.kind === 'read' && seen.sizeBytes === RECEIPT.sizeBytes && seen.checksum === RECEIPT.checksum
const stateAfter = (...seen: readonly Observation[]) => verdict({receipt: RECEIPT, observations: seen}, NOW).condition

describe('the verdict on a replica', () => {
  it('a damaged replica becomes ok only after a read that matches its receipt', async () => {
    const property = fc.property(observations, observations, (before, after) => {
      const withoutMatch = after.filter((seen) => !isMatchingRead(seen))
      expect(stateAfter(...before, DAMAGED, ...withoutMatch, SCANNED)).to.be.oneOf(['damaged', 'missing'])
      expect(stateAfter(...before, DAMAGED, ...withoutMatch, {...READ, kind: 'listed'}, READ, SCANNED)).to.equal('ok')
    })
    await fc.assert(property, SEEDED)
  })

  it('a replica that was only listed is never ok', async () => {
    const property = fc.property(observations, (seen) => {
      expect(stateAfter(...seen.filter(({kind}) => kind !== 'read'), SCANNED)).not.to.equal('ok')
    })
    await fc.assert(property, SEEDED)
  })

  it('a replica that someone has written to is unverified until it is read again', () => {
    const rewritten: Observation = {...READ, kind: 'listed', fingerprint: 'second'}
    expect(stateAfter(READ, rewritten, SCANNED)).to.equal('unverified')
    expect(stateAfter(READ, rewritten, {...rewritten, kind: 'read'}, SCANNED)).to.equal('ok')
  })

  it('a replica is not ok from memory alone, unless its disk is disconnected as planned', () => {
    const yesterday: Observation = {kind: 'scanned', at: NOW - DAY_MS}
    const after = (isOffline: boolean, offlineMs: number) => {
      const failed: Observation = {kind: 'scan-failed', at: NOW, message: 'failed', isOffline}
      return verdict({receipt: RECEIPT, observations: [READ, yesterday, failed]}, NOW, offlineMs).condition
    }

    expect(stateAfter(READ, yesterday)).to.equal('unverified')
    expect([after(true, 7 * DAY_MS), after(true, HOUR_MS), after(false, 7 * DAY_MS)]).to.eql([
      'ok',
      'unverified',
      'unverified',
    ])
  })

  it('storing observations in the catalog, which drops old ones, never changes the condition of a replica', async () => {
    const catalog = new Catalog(await memoryDatabase(), () => NOW)
    const target = primaryTarget(DEFAULTS, {name: 'photos', type: 'generic', backup: true, paths: [], exclude: []})
    const property = fc.property(observations, (seen) => {
      catalog.save(target, {receipt: RECEIPT, observations: []})
      for (const next of seen) catalog.observe(target, RECEIPT.id, next)

      const [stored] = catalog.replicas(target)
      expect(assess(stored!).condition).to.equal(assess({receipt: RECEIPT, observations: seen}).condition)
    })
    await fc.assert(property, {...SEEDED, numRuns: 150})
  })
})

describe('retention', () => {
  const histories = fc.constantFrom<readonly Observation[]>(
    [READ],
    [READ],
    [READ],
    [],
    [DAMAGED],
    [{kind: 'missing', at: NOW}],
  )
  const replicas = fc
    .uniqueArray(fc.tuple(fc.integer({min: 0, max: 4000}), histories), {
      selector: ([hours]) => hours,
      maxLength: 40,
      size: 'max',
    })
    .map((all) =>
      all.map(([hours, seen]): Replica => {
        const receipt = {...RECEIPT, id: `id-${hours}`, run: `run-${hours}`, time: NOW - hours * HOUR_MS}
        return {receipt, observations: seen}
      }),
    )
  const retention = fc.record({last: fc.nat(3), daily: fc.nat(4), weekly: fc.nat(2), monthly: fc.nat(2)})
  const holds = fc.array(
    fc.integer({min: 0, max: 4000}).map((hours) => ({run: `run-${hours}`, time: NOW - hours * HOUR_MS})),
    {maxLength: 3},
  )
  const newestOf = (some: readonly Replica[]) => some.toSorted((a, b) => b.receipt.time - a.receipt.time)[0]

  it('more backups on the first day do not delete the first backup of files, until that day expires', () => {
    const at = (hoursAgo: number): Replica => ({
      receipt: {
        id: `b${hoursAgo}`,
        run: `run-${hoursAgo}`,
        time: Date.UTC(2026, 0, 20, 23) - hoursAgo * HOUR_MS,
        sizeBytes: 1,
        components: [{name: '/photos', files: 9}],
      },
      observations: [{kind: 'read', at: NOW, sizeBytes: 1}],
    })
    const expired = (...hours: number[]) =>
      expiredReplicas(hours.map(at), {retention: {last: 2, daily: 1}, timeZone: 'UTC', until: Infinity, holds: []}).map(
        ({receipt}) => receipt.id,
      )
    expect(expired(4, 3, 2, 1)).to.deep.equal(['b3'])
    expect(expired(28, 26, 2, 1)).to.deep.equal([])
    expect(expired(52, 50, 26, 2, 1)).to.deep.equal(['b52', 'b50'])
  })

  it('retention never deletes a held backup or the newest good one', async () => {
    const property = fc.property(replicas, retention, fc.array(fc.nat()), (all, keep, picks) => {
      const held = picks.flatMap((pick) => all[pick % all.length] ?? [])
      const rules = {retention: keep, timeZone: 'UTC', until: NOW, holds: held.map(({receipt}) => receipt)}
      const expired = expiredReplicas(all, rules)
      const newestIntact = newestOf(all.filter((replica) => assess(replica).condition === 'ok'))
      const newestUsable = newestOf(all.filter((replica) => isUsable(assess(replica))))
      for (const kept of [...held, newestIntact, newestUsable]) expect(expired).not.to.include(kept)
    })
    await fc.assert(property, SEEDED)
  })

  it('a destination that lacks the held backup keeps its newest usable one from before', async () => {
    const property = fc.property(replicas, retention, holds, (all, keep, held) => {
      const expired = expiredReplicas(all, {retention: keep, timeZone: 'UTC', until: NOW, holds: held})
      for (const {time} of held) {
        const earlier = all.filter((replica) => replica.receipt.time <= time && isUsable(assess(replica)))
        expect(expired).not.to.include(newestOf(earlier))
      }
    })
    await fc.assert(property, SEEDED)
  })

  it('nothing expires in a damaged repository while it is unknown which backups are intact', async () => {
    const suspect: Observation = {...READ, kind: 'listed', damage: {message: 'bad', isUncertain: true}}
    const property = fc.property(replicas, retention, (all, keep) => {
      const listed = all.map((replica) => ({...replica, observations: [...replica.observations, suspect]}))
      expect(expiredReplicas(listed, {retention: keep, timeZone: 'UTC', until: NOW, holds: []})).to.deep.equal([])
    })
    await fc.assert(property, SEEDED)
  })

  it('damaged backups never displace good ones, and a hold costs only one extra backup', async () => {
    const property = fc.property(replicas, holds, (all, held) => {
      const good = all.filter((replica) => assess(replica).condition === 'ok')
      const rules = {retention: {last: 2}, timeZone: 'UTC', until: NOW, holds: held}
      const expired = expiredReplicas([...good, ...all.filter((replica) => !isUsable(assess(replica)))], rules)
      const kept = good.filter((replica) => !expired.includes(replica)).length
      expect(kept).to.be.within(Math.min(2, good.length), 2 + held.length)
    })
    await fc.assert(property, SEEDED)
  })
})

describe('findings', () => {
  const hold = {run: 'before', time: NOW - DAY_MS}
  const draft: FindingDraft = {
    code: 'files-lost',
    subject: '/srv',
    severity: 'notice',
    message: 'lost',
    advice: 'restore',
    holds: [hold],
  }
  const scope = {service: 'photos'}
  const open = (): StoredFinding => reconcile([], scope, [draft], NOW).opened[0]!

  it('a lasting condition stays one finding, also after it was acknowledged', () => {
    const acknowledged = {...open(), acknowledgedAt: NOW}
    const changes = reconcile([acknowledged], scope, [{...draft, message: 'lost more'}], NOW + DAY_MS)
    expect(changes).to.eql({current: [{...acknowledged, message: 'lost more'}], opened: [], resolved: []})
  })

  it('a check resolves only the findings of its own scope', () => {
    const finding = open()
    expect(reconcile([finding], {...scope, destination: 'usb'}, [], NOW).resolved).to.eql([])
    expect(reconcile([finding], {...scope, codes: ['replica-damaged']}, [], NOW).resolved).to.eql([])
    expect(reconcile([finding], scope, [], NOW).resolved).to.eql([finding])
  })

  it('a notice lasts 90 days, and a problem until it is fixed', () => {
    expect(noticeExpiry(open())).to.equal(NOW + 90 * DAY_MS)
    expect(noticeExpiry({...open(), severity: 'problem'})).to.equal(undefined)
  })
})

describe('the problem of a backup', () => {
  const finding = (severity: StoredFinding['severity'], message: string): FindingRecord => {
    return {
      id: 'a',
      service: 'photos',
      openedAt: NOW,
      kind: 'component-empty',
      subject: '/a',
      severity,
      message,
      nextStep: '',
    }
  }

  const components = [{name: '/a'}, {name: 'db', problem: 'the dump failed'}]

  it('a notice is not a problem of the backup', () => {
    expect(problemOf({...RECEIPT, findings: [finding('notice', 'files were deleted')]})).to.equal(undefined)
  })

  it("a backup's problem comes from its findings, or else from its components", () => {
    const findings = [finding('notice', 'files were deleted'), finding('problem', '/a is empty')]
    expect(problemOf({...RECEIPT, findings, components})).to.equal('/a is empty')
    expect(problemOf({...RECEIPT, components})).to.equal('the dump failed')
  })
})

describe('choosing a backup', () => {
  const backup = (id: string, daysAgo: number, more: Partial<Backup> = {}): Backup => {
    return {id, run: id, time: NOW - daysAgo * DAY_MS, sizeBytes: 1, service: 'photos', state: 'ok', ...more}
  }

  const chosen = (...backups: readonly Backup[]) => selectBackup(backups, {}, NOW)?.id

  it("a service's own backup is preferred to newer foreign, unsigned and future ones", () => {
    const others = [
      backup('foreign', 1, {from: 'attic'}),
      backup('unsigned', 1, {state: 'unverified', isUnauthenticated: true}),
      backup('future', -9),
    ]
    expect(chosen(...others, backup('own', 5))).to.equal('own')
  })

  it('a backup that is certainly damaged is chosen only by its ID', () => {
    const damaged = backup('damaged', 1, {state: 'damaged'})
    expect(chosen(damaged)).to.equal(undefined)
    expect(chosen({...damaged, mayBeIntact: true})).to.equal('damaged')
    expect(selectBackup([damaged], {id: 'damaged'}, NOW)).to.equal(damaged)
  })

  it('the first eight characters of a snapshot ID choose a backup, unless another backup shares them', () => {
    const genuine = backup('a'.repeat(64), 1)
    const planted = backup(`${'a'.repeat(63)}b`, 1)
    expect(selectBackup([genuine], {id: 'aaaaaaaa'}, NOW)).to.equal(genuine)
    expect(selectBackup([planted, genuine], {id: 'aaaaaaaa'}, NOW)).to.equal(undefined)
    expect(selectBackup([planted, genuine], {id: genuine.id}, NOW)).to.equal(genuine)
  })

  it('of two replicas of one backup, the closer one is chosen although the other was written later', () => {
    expect(chosen(backup('near', 1), backup('far', 0.9, {run: 'near'}))).to.equal('near')
  })
})
