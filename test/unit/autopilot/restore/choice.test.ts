import {expect} from 'chai'
import type {Component} from '../../../../src/autopilot/core/settings/component.js'
import {
  fromRecord,
  type Backup,
  type FindingCode,
  type FindingRecord,
} from '../../../../src/autopilot/core/state/catalog-records.js'
import {chooseAmong, heldOffer} from '../../../../src/autopilot/restore/choice.js'
import {DAY_MS} from '../../../../src/domain/time/duration.js'

const PHOTOS: Component = {name: '/photos', files: 9}
const MUSIC: Component = {name: '/music', files: 9}
const UNMOUNTED: Component = {name: '/music', files: 1, problem: 'no disk is mounted'}

function backup(day: number, components: Component[], more: Partial<Backup> = {}): Backup {
  return {
    id: `day${day}`,
    run: `run${day}`,
    time: day * DAY_MS,
    sizeBytes: 1,
    service: 'nas',
    state: 'ok',
    components,
    ...more,
  }
}

function finding(
  kind: FindingCode,
  subject: string,
  severity: 'notice' | 'problem' = 'problem',
  heldDay?: number,
): Partial<Backup> {
  const holds = heldDay === undefined ? [] : [{run: `run${heldDay}`, time: heldDay * DAY_MS}]
  return {
    findings: [{id: 'a', service: 'nas', openedAt: 0, kind, subject, severity, message: kind, nextStep: '', holds}],
  }
}

/** A critical notice that holds the backup of a day. */
function attack(heldDay: number): FindingRecord {
  return {
    ...finding('files-lost', '/photos', 'notice', heldDay).findings![0]!,
    id: `attack${heldDay}`,
    isCritical: true,
  }
}

async function choose(backups: Backup[], find?: (candidate: Backup) => string | undefined, open: FindingRecord[] = []) {
  const newest = backups.find(({state}) => state === 'ok')!
  const evidence = {find: find && (async (candidate: Backup) => find(candidate)), findings: open.map(fromRecord)}
  const {backup: chosen, dilemma, latest: _latest, ...rest} = await chooseAmong(backups, newest, evidence)
  return {id: chosen.id, ...rest, ...(dilemma && {dilemma: dilemma.backup.id})}
}

describe('the choice of a backup to restore', () => {
  const good = backup(1, [PHOTOS, MUSIC])
  const unmounted = (day: number) => backup(day, [PHOTOS, UNMOUNTED])

  it('backups with a problem are skipped, and the reason is given', async () => {
    expect(await choose([unmounted(3), unmounted(2), good])).to.eql({
      id: 'day1',
      skipped: 'skipped the newer backup day3 and 1 more: /music: no disk is mounted',
    })
    expect(await choose([backup(2, [PHOTOS], finding('component-missing', '/music')), good])).to.include({id: 'day1'})
  })

  it('a damaged backup is named as skipped', async () => {
    const {skipped} = await choose([backup(2, [PHOTOS], {state: 'damaged'}), good])
    expect(skipped).to.equal('skipped the newer backup day2: it is damaged')
  })

  it('the backup that a finding holds is chosen, whatever its file counts say', async () => {
    // A dump replaces the files of a database's folder.
    const dumped = {name: '/pg', files: 0}
    const wiped = (day: number) => backup(day, [dumped], finding('component-empty', '/pg since run2', 'problem', 2))
    expect(await choose([wiped(4), wiped(3), backup(2, [dumped]), good])).to.include({id: 'day2'})
    expect(await choose([wiped(3), backup(1, [dumped])])).to.include({id: 'day1'})
    expect(await choose([wiped(3), good])).to.include({id: 'day3', isIncomplete: true})
  })

  it('a lasting problem of one folder does not hide the held backup of another', async () => {
    const wiped = backup(3, [PHOTOS, UNMOUNTED], finding('component-empty', '/photos since run2', 'problem', 2))
    expect(await choose([wiped, unmounted(2), unmounted(1)])).to.include({id: 'day2', isIncomplete: true})
  })

  describe('if the last backup with one folder lacks another that was repaired since', () => {
    const wiped = backup(2, [PHOTOS, MUSIC], finding('component-empty', '/photos since run1', 'problem', 1))

    it('the user chooses, and is told what each backup lacks', async () => {
      const newest = unmounted(3)
      const {backup: chosen, dilemma} = await chooseAmong([newest, wiped], newest)
      expect([chosen.id, dilemma?.backup.id]).to.eql(['day3', 'day2'])
      expect(dilemma).to.include({reason: '/music: no disk is mounted', tradeoff: 'component-empty'})
    })

    it('a recent backup with both folders needs no choice', async () => {
      expect(await choose([unmounted(3), wiped, good]))
        .to.include({id: 'day1'})
        .and.not.have.property('dilemma')
    })

    it('a distant backup with both folders is offered for the problem of the newest', async () => {
      const newest = unmounted(5)
      const {backup: chosen, dilemma} = await chooseAmong([newest, wiped, good], newest)
      expect([chosen.id, dilemma?.backup.id, dilemma?.reason]).to.eql(['day5', 'day1', '/music: no disk is mounted'])
    })

    it('an older loss leads past an intact backup only by choice', async () => {
      const [purge] = finding('rows-lost', '/music', 'notice', 2).findings!
      const wipedAgain = backup(4, [PHOTOS, MUSIC], finding('component-empty', '/photos since run3', 'problem', 3))
      const intact = backup(3, [PHOTOS, MUSIC])
      expect(await choose([wipedAgain, intact, wiped], undefined, [purge!])).to.include({id: 'day3', dilemma: 'day2'})

      const muchLater = {...wipedAgain, id: 'day9', time: 9 * DAY_MS}
      expect(await choose([muchLater, intact, wiped], undefined, [purge!])).to.include({id: 'day9', dilemma: 'day3'})
    })

    it('the question about the held backup of a major loss has no default', () => {
      const purge = fromRecord(finding('rows-lost', '/music', 'notice', 2).findings![0]!)
      const latest = backup(3, [PHOTOS, MUSIC])
      expect(heldOffer({backup: good, finding: purge}, {latest})).to.include({isAdvised: true})
      expect(heldOffer({backup: wiped, finding: purge}, {latest})).not.to.have.property('isAdvised')
    })

    it('a restore of only the first folder needs no choice', async () => {
      expect(await choose([unmounted(3), wiped], () => '/music')).to.include({id: 'day2'})
    })
  })

  it('a notice or an excluded disk does not select an older backup', async () => {
    expect(await choose([backup(2, [PHOTOS], finding('files-lost', '/photos', 'notice')), good])).to.eql({id: 'day2'})
    const excluded = backup(2, [PHOTOS, {name: '/music', leftOut: 'backup=0'}], finding('component-excluded', '/music'))
    expect(await choose([excluded, good])).to.eql({
      id: 'day2',
      problem: 'backup day2 has a problem: component-excluded',
    })
  })

  it('the newest backup is used, as incomplete, if no trusted older one has the affected data', async () => {
    const others = [
      unmounted(1),
      backup(1, [PHOTOS]),
      {...good, isUnauthenticated: true},
      {...good, from: 'attic'},
      {...good, state: 'damaged'},
    ] satisfies Backup[]
    const problem = 'backup day2 has a problem: /music: no disk is mounted'
    for (const other of others)
      expect(await choose([unmounted(2), other])).to.eql({id: 'day2', problem, isIncomplete: true})
  })

  it('a problem sends a restore back by three days, and leaves more to the user', async () => {
    expect(await choose([unmounted(4), good])).to.include({id: 'day1'})
    expect(await choose([unmounted(5), unmounted(4), good])).to.include({id: 'day5', dilemma: 'day1'})
  })

  it('the three days count from the newest backup that is readable and has the path', async () => {
    expect(await choose([backup(90, [PHOTOS], {state: 'damaged'}), unmounted(4), good])).to.include({id: 'day1'})
    const find = ({id}: Backup) => (id === 'day90' ? undefined : '/music')
    expect(await choose([backup(90, [PHOTOS]), unmounted(4), good], find)).to.include({id: 'day1'})
  })

  it('an old notice does not keep a restore from avoiding a new attack', async () => {
    const [purge] = finding('rows-lost', '/music', 'notice', 1).findings!
    const backups = [backup(61, [PHOTOS], {findings: [attack(60)]}), backup(60, [PHOTOS]), good]
    expect(await choose(backups, undefined, [purge!, attack(60)])).to.include({id: 'day60', dilemma: 'day1'})
  })

  it('the loss of a whole folder selects the held backup, but not that of an anonymous volume', async () => {
    const cache = `/var/lib/docker/volumes/${'a'.repeat(64)}/_data`
    const backups = [backup(2, [PHOTOS]), backup(1, [PHOTOS, {name: cache}])]
    const after = (path: string) => choose(backups, undefined, [...finding('files-lost', path, 'notice', 1).findings!])
    expect([(await after('/photos')).id, (await after(cache)).id]).to.eql(['day1', 'day2'])
  })

  it('after an attack on two nights, only the backup from before both needs no choice', async () => {
    const first = backup(2, [PHOTOS], {findings: [attack(1)]})
    const second = backup(3, [PHOTOS], {findings: [attack(1), attack(2)]})
    const before = await choose([second, first, good], undefined, [attack(1), attack(2)])
    expect(before).to.include({id: 'day1'}).and.not.have.property('dilemma')
    const repaired = backup(4, [PHOTOS], {findings: [attack(2)]})
    expect(await choose([repaired, second, first, good], undefined, [attack(2)])).to.eql({id: 'day4', dilemma: 'day2'})
  })

  it('a damaged backup of repaired files does not lead to the encrypted ones', async () => {
    const backups = [backup(3, [PHOTOS], {state: 'damaged'}), backup(2, [PHOTOS], {findings: [attack(1)]}), good]
    expect(await choose(backups)).to.include({id: 'day1'})
  })

  it('only the problems of the requested path count', async () => {
    expect(await choose([unmounted(2), good], () => '/photos/a.jpg')).to.eql({id: 'day2'})
    expect(await choose([unmounted(2), good], () => '/music/a.mp3')).to.include({id: 'day1'})
    expect(await choose([unmounted(2), good], () => '/')).to.include({id: 'day1'})
  })

  it('a backup with a problem is used if no other has the requested path', async () => {
    const onDay2 = ({id}: Backup) => (id === 'day2' ? '/music/new.mp3' : undefined)
    const choice = await choose([backup(3, [PHOTOS, MUSIC]), unmounted(2), good], onDay2)
    expect(choice).to.include({id: 'day2'}).and.have.keys('id', 'problem', 'skipped')
    expect(await choose([unmounted(2), good], () => undefined)).to.eql({id: 'day2'})
  })
})
