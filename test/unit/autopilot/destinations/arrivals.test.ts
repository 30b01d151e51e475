import {expect} from 'chai'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {listArrivals, repositoryFolder} from '../../../../src/autopilot/destinations/restic/server/arrivals.js'
import {quarantine} from '../../../../src/autopilot/destinations/restic/server/quarantine.js'
import {expiredSnapshots, type ArrivedSnapshot} from '../../../../src/autopilot/destinations/restic/server/retention.js'
import {forgerySigns} from '../../../../src/autopilot/destinations/restic/server/signs.js'
import {createUndoFolder, keepLinks} from '../../../../src/autopilot/destinations/restic/server/undo.js'
import {backupTags} from '../../../../src/autopilot/destinations/restic/snapshots.js'
import type {Finding} from '../../../../src/autopilot/core/state/catalog-records.js'
import {DAY_MS} from '../../../../src/domain/time/duration.js'

const RULES = {withinMs: 30 * DAY_MS, daily: 0, weekly: 12, monthly: 12}
/** Day 0 is 1 January 2026. */
const timeOf = (day: number): number => Date.UTC(2026, 0, 1, 2) + day * DAY_MS
const days = (from: number, to: number): number[] => Array.from({length: to - from + 1}, (_, index) => from + index)

function snapshot(service: string, arrival: number, date = arrival): ArrivedSnapshot {
  const time = new Date(timeOf(date)).toISOString()
  const tags = ['homelab', `service=${service}`, `run=${arrival}`]
  return {id: `${service} ${arrival}`, time, tree: '', paths: [], tags, arrivedAt: timeOf(arrival)}
}

/** Prunes after each day, as a cron job would, and returns the IDs that are left. */
function pruneDaily(arrivals: readonly ArrivedSnapshot[], lastDay: number): string[] {
  let kept: ArrivedSnapshot[] = []
  for (const day of days(0, lastDay)) {
    kept.push(...arrivals.filter(({arrivedAt}) => arrivedAt >= timeOf(day) && arrivedAt < timeOf(day + 0.9)))
    const expired = expiredSnapshots(kept, RULES, timeOf(day + 0.9))
    kept = kept.filter((other) => !expired.includes(other))
  }

  return kept.map(({id}) => id)
}

describe('retention by arrival time', () => {
  const photos = days(0, 100).map((day) => snapshot('photos', day))

  it('retention keeps recent days, and the backups that were current when a week or month began', () => {
    const older = [0, 17, 24, 30, 31, 38, 45, 52, 58, 59, 66]
    expect(pruneDaily(photos, 100)).to.deep.equal([...older, ...days(69, 100)].map((day) => `photos ${day}`))
  })

  it('months of daily forgeries do not displace the real monthly backups or an unchanged bundle', () => {
    const bundles = [snapshot('bundle', 0), snapshot('bundle', 40)]
    const forged = days(100, 250).flatMap((day) => ['photos', 'bundle'].map((name) => snapshot(name, day + 0.5, 89)))
    const kept = pruneDaily([...photos, ...bundles, ...forged], 250)
    expect(kept).to.include.members(['photos 30', 'photos 58', 'photos 89', 'bundle 40'])
  })

  it('history does not erode when the backups stop, and a service that stopped keeps its last backup', () => {
    expect(pruneDaily(photos, 600)).to.deep.equal(pruneDaily(photos, 100))
    const wiki = days(0, 500).map((day) => snapshot('wiki', day))
    expect(pruneDaily([...photos, ...wiki], 500).filter((id) => id.startsWith('photos'))).to.deep.equal(['photos 100'])
  })

  it('retention keeps held backups and the snapshots of other programs', () => {
    const finding: Finding = {
      id: 'f1',
      service: 'photos',
      kind: 'files-lost',
      subject: '',
      severity: 'notice',
      message: '',
      nextStep: '',
      openedAt: 0,
      holds: [{run: '5', time: timeOf(5)}],
    }
    const tags = backupTags('photos', {run: '101', time: 0, sizeBytes: 1, findings: [finding]}, {format: 'tar'})
    const all = [...photos, {...snapshot('photos', 101), tags}, {...snapshot('other', 3), tags: []}]
    const expired = expiredSnapshots(all, RULES, timeOf(101)).map(({id}) => id)
    expect(expired).to.include('photos 4').and.not.include('photos 5').and.not.include('other 3')
  })

  it('late copies and a repository that was moved without its times are no signs of forgery', () => {
    const moved = days(0, 150).map((day) => snapshot('photos', 151 + (150 - day) / 100_000, day))
    const late = days(152, 160).map((day) => snapshot('photos', day + 3, day))
    expect(forgerySigns([...moved, ...late])).to.deep.equal([])
  })

  it('the weekly backup of many guests is no flood, but as many backups of one service are', () => {
    const daily = days(0, 20).map((day) => snapshot('photos', day))
    expect(forgerySigns([...daily, ...days(1, 120).map((guest) => snapshot(`vm${guest}`, 7))])).to.deep.equal([])
    expect(forgerySigns([...daily, ...days(1, 120).map(() => snapshot('photos', 7))])).to.have.length(1)
  })
})

describe('the quarantine of a repository', () => {
  const [A, B] = ['a'.repeat(64), 'b'.repeat(64)]
  const GENUINE = [`data/aa/${A}`, `index/${A}`, `keys/${A}`, `snapshots/${A}`]
  let folder: string

  function put(name: string, day: number): void {
    const file = path.join(folder, name)
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, `day ${day}`)
    fs.utimesSync(file, new Date(timeOf(day)), new Date(timeOf(day)))
  }

  const present = () => listArrivals(folder)._unsafeUnwrap()

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-quarantine-'))
    for (const name of ['config', ...GENUINE]) put(name, -1000)
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  it('a quarantine moves later entries of any name away, and deletes nothing', () => {
    const late = [`data/bb/${B}`, 'data/cc', 'data/odd/deep/file', `keys/${B}`, 'locks/x', `snapshots/${B}/file`]
    for (const name of late) put(name, -1)
    const {movedTo} = quarantine(folder, timeOf(-500))._unsafeUnwrap()
    expect(present().map((file) => file.path)).to.have.members(GENUINE)
    for (const name of late) expect(fs.existsSync(path.join(movedTo!, name)), name).to.equal(true)
  })

  it('a quarantine brings back what a killed prune has deleted, but nothing from a planted undo folder', () => {
    keepLinks(folder, createUndoFolder(folder, 'killed'), present())
    for (const name of [`data/aa/${A}`, `index/${A}`]) fs.rmSync(path.join(folder, name))
    for (const name of [`data/aa/${A}`, `pruning-planted/snapshots-${A}`, `pruning-planted/snapshots-${B}`])
      put(name, -1)
    quarantine(folder, timeOf(-500))._unsafeUnwrap()
    expect(present().map((file) => file.path)).to.have.members(GENUINE)
    for (const name of GENUINE) expect(fs.readFileSync(path.join(folder, name), 'utf8')).to.equal('day -1000')
  })

  it('a planted undo folder whose name is not valid UTF-8 does not stop a quarantine', function () {
    if (process.platform !== 'linux') this.skip()
    fs.mkdirSync(Buffer.concat([Buffer.from(`${folder}/pruning-`), Buffer.of(0xff)]))
    put(`snapshots/${B}`, -1)
    expect(quarantine(folder, timeOf(-500))._unsafeUnwrap().late).to.have.length(1)
  })

  it('a quarantine refuses a time that would leave no backup', () => {
    expect(quarantine(folder, timeOf(-2000))._unsafeUnwrapErr().kind).to.equal('refused')
    expect(present()).to.have.length(GENUINE.length)
  })

  it('a remote address is refused without showing its login', () => {
    const {kind, message} = repositoryFolder('rest:https://ann:secret@host/', folder)._unsafeUnwrapErr()
    expect(kind).to.equal('not-supported')
    expect(message).not.to.contain('secret')
  })
})
