import {expect} from 'chai'
import type {Component} from '../../../../src/autopilot/core/settings/component.js'
import {
  fromRecord,
  type Backup,
  type FindingCode,
  type FindingRecord,
} from '../../../../src/autopilot/core/state/catalog-records.js'
import {chooseAmong, optionsOf, type Question} from '../../../../src/autopilot/restore/choice.js'
import type {Evidence} from '../../../../src/autopilot/restore/problems.js'
import {questionTexts} from '../../../../src/autopilot/restore/question.js'
import {unattendedChoice} from '../../../../src/autopilot/restore/recover/backups.js'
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

interface Situation extends Partial<Pick<Evidence, 'failedTest'>> {
  readonly open?: readonly FindingRecord[]
  readonly path?: string
  /** The IDs of the backups that lack `path`. */
  readonly lacking?: readonly string[]
  readonly isMissingOnly?: boolean
}

function judge(history: Backup[], situation: Situation = {}) {
  const {failedTest = () => undefined, isMissingOnly, lacking = [], open = [], path} = situation
  const find = path === undefined ? undefined : async ({id}: Backup) => (lacking.includes(id) ? [] : [path])
  const newest = history.find(({state}) => state === 'ok')!
  return chooseAmong(
    history,
    newest,
    {history, findings: open.map(fromRecord), failedTest, now: Infinity},
    {find, isMissingOnly},
  )
}

/** Returns `day1 or day2` for a question, and `day2` or `day2, exit 9` otherwise. */
async function choose(history: Backup[], situation?: Situation): Promise<string> {
  const verdict = await judge(history, situation)
  const ids = optionsOf(verdict).map((option) => option.backup.id)
  return 'offers' in verdict || verdict.problem === undefined ? ids.join(' or ') : `${ids[0]}, exit 9`
}

describe('the choice of a backup to restore', () => {
  const good = backup(1, [PHOTOS, MUSIC])
  const later = backup(2, [PHOTOS, MUSIC])
  const encrypted = backup(2, [PHOTOS, MUSIC], {findings: [attack(1)]})
  const unmounted = (day: number) => backup(day, [PHOTOS, UNMOUNTED])
  const notice = (subject: string, code: FindingCode = 'files-lost') => finding(code, subject, 'notice', 1).findings!

  it('a problem offers the last backup without it', async () => {
    expect(await choose([unmounted(3), unmounted(2), good])).to.equal('day1 or day3')
    expect(await choose([backup(2, [PHOTOS], finding('component-missing', '/music')), good])).to.equal('day1 or day2')
  })

  it('backups that are damaged or lack the path are skipped, and named', async () => {
    const verdict = await judge([backup(3, [PHOTOS], {state: 'damaged'}), later, good], {path: '/a', lacking: ['day2']})
    expect(verdict).to.deep.include({warnings: ['skipped the newer backup day3 and 1 more: it is damaged']})
  })

  it('a failed test is a doubt, but a backup on which a restore failed is skipped', async () => {
    const failing = (isUnreadable: boolean) => (tested: Backup) =>
      tested === later ? {reason: '', isUnreadable} : undefined
    expect(await choose([later, good], {failedTest: failing(false)})).to.equal('day1 or day2')
    expect(await choose([later, good], {failedTest: failing(true)})).to.equal('day1')
  })

  it('each doubt has its offer, and recover takes the newest that is not in doubt', async () => {
    const wiped = backup(3, [PHOTOS, UNMOUNTED], finding('component-empty', '/photos since run2', 'problem', 2))
    expect(await choose([wiped, unmounted(2), good])).to.equal('day1 or day2 or day3')
    expect(unattendedChoice(await judge([wiped, unmounted(2), good])).backup).to.equal(good)
    expect(unattendedChoice(await judge([unmounted(3), encrypted, good])).backup.id).to.equal('day3')
  })

  it('recover goes back for a problem, a failed test or a critical loss, but not for a lesser loss', async () => {
    const recovered = async (newest: Backup, situation: Situation) =>
      unattendedChoice(await judge([newest, later, good], situation)).backup.id
    const open = notice('/music', 'rows-lost')
    const newest = backup(3, [PHOTOS, MUSIC])
    const failedTest = (tested: Backup) => (tested === newest ? {reason: ''} : undefined)
    expect(await recovered(newest, {open})).to.equal('day3')
    expect(await recovered(unmounted(3), {open})).to.equal('day2')
    expect(await recovered(newest, {open, failedTest})).to.equal('day2')
    expect(await recovered(newest, {open: [...open, attack(2)]})).to.equal('day2')
  })

  it('a declared change, an excluded disk and a lost anonymous volume are no doubt', async () => {
    expect(await choose([later, good], {open: notice('/music', 'component-missing'), isMissingOnly: true})).to.equal(
      'day2',
    )
    const excluded = backup(2, [PHOTOS, {name: '/music', leftOut: 'backup=0'}], finding('component-excluded', '/music'))
    expect(await choose([excluded, good])).to.equal('day2')
    const cache = `/var/lib/docker/volumes/${'a'.repeat(64)}/_data`
    expect(await choose([later, backup(1, [{name: cache}])], {open: notice(cache)})).to.equal('day2')
  })

  it('a doubt stays if no trusted, readable backup can be offered', async () => {
    for (const flaw of [{isUnauthenticated: true}, {from: 'attic'}, {state: 'damaged'}] as const) {
      expect(await choose([unmounted(2), {...good, ...flaw}])).to.equal('day2, exit 9')
      expect(await choose([encrypted, {...good, ...flaw}], {open: [attack(1)]})).to.equal('day2, exit 9')
    }
  })

  it('a small loss is a doubt only for missing files and for paths inside its folder', async () => {
    const open = notice('/photos/trip')
    expect(await choose([later, good], {open, path: '/photos'})).to.equal('day2')
    expect(await choose([later, good], {open, path: '/photos/trip/a.jpg'})).to.equal('day1 or day2')
    expect(await choose([later, good], {open, isMissingOnly: true})).to.equal('day1 or day2')
    expect(optionsOf(await judge([later, good], {open}))[0]!.warnings.join()).to.contain('--backup day1')
  })

  it('only the problems and losses of the requested path count', async () => {
    expect(await choose([unmounted(2), good], {path: '/photos/a.jpg'})).to.equal('day2')
    expect(await choose([unmounted(2), good], {path: '/music/a.mp3'})).to.equal('day1 or day2')
    expect(await choose([encrypted, good], {open: [attack(1)], path: '/music'})).to.equal('day2')
  })

  it('after a critical notice has ended, its backups stay in doubt, except the newest backup', async () => {
    expect(await choose([encrypted, good])).to.equal('day2')
    expect(await choose([backup(3, [PHOTOS], {state: 'damaged'}), encrypted, good])).to.equal('day1 or day2')
  })

  it('the question gives the date and the contents of each backup, oldest first', async () => {
    const open = [{...attack(1), loss: {files: 40, how: 'overwritten' as const}}]
    const {options} = questionTexts(
      (await judge([encrypted, good], {open})) as Question,
      (time) => `${time / DAY_MS} Jan`,
    )
    expect(options.map(({text}) => text)).to.eql([
      '1 Jan, before the 40 files were overwritten',
      '2 Jan, with the 40 files overwritten',
    ])
  })

  it('with two losses, the question names the folders, and the loss that each backup is offered for', async () => {
    const lost = (subject: string, day: number) => ({
      ...attack(day),
      subject,
      loss: {files: 40, how: 'lost' as const},
    })
    const question = await judge([backup(3, [PHOTOS]), later, good], {open: [lost('/a', 1), lost('/b', 2)]})
    expect(questionTexts(question as Question, () => 'date').options.map(({text}) => text)).to.eql([
      'date, before the 40 files were lost in /a',
      'date, before the 40 files were lost in /b, without the 40 lost files in /a',
      'date, without the 40 lost files in /a, without the 40 lost files in /b',
    ])
  })

  it('the warning about a loss says so if the held backup is damaged', async () => {
    const {problem, warnings} = optionsOf(
      await judge([encrypted, {...good, state: 'damaged'}], {open: [attack(1)]}),
    )[0]!
    expect(problem).to.contain('no readable backup from before the loss was found')
    expect(warnings).to.eql([problem])
  })
})
