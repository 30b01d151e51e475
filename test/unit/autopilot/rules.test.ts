import {expect} from 'chai'
import {newRunId, type BackupPart, type ServiceBackup} from '../../../src/autopilot/settings/run.js'
import {markOf, runIn} from '../../../src/domain/backup/autopilot-mark.js'
import {lossesOf, PartCounter, replacedParts, usualSizeIfShrunk} from '../../../src/autopilot/settings/parts.js'
import {placeOfFiles} from '../../../src/autopilot/backup/places.js'
import {isSchedule, nextScheduled} from '../../../src/domain/time/schedule.js'
import {DEFAULTS} from '../../helpers/autopilot-settings.js'

describe('runs of the autopilot', () => {
  it('leave their id in the notes of a backup', () => {
    const run = newRunId(Date.UTC(2026, 0, 31, 3, 30), () => 0.5)
    expect(run).to.match(/^20260131-033000-[0-9a-z]{4}$/)
    const notes = `web ${markOf(run, 'web')}`
    expect([runIn(notes, 'web'), runIn(notes, 'we')]).to.deep.equal([run, undefined])
    expect(runIn('web', 'web')).to.equal(undefined)
    expect(runIn('(homelab something web)', 'web')).to.equal(undefined)
  })

  it('doubt a backup that is much smaller than the last five', () => {
    const earlier = [100, 100, 90, 80, 70, 1, 1, 1, 1].map((sizeBytes, index) => ({
      ...{id: String(index), service: 'a', run: 'r', time: -index, sizeBytes},
    }))
    expect(usualSizeIfShrunk(45, earlier)).to.equal(undefined)
    expect(usualSizeIfShrunk(44, earlier)).to.equal(90)
    expect(usualSizeIfShrunk(0, [])).to.equal(undefined)
    const unknown = {...earlier[0]!, id: 'unknown', time: 1, sizeBytes: 0}
    expect(usualSizeIfShrunk(44, [unknown, ...earlier])).to.equal(100)
    const accepted = {...earlier[0]!, id: 'accepted', time: 1, sizeBytes: 10}
    expect(usualSizeIfShrunk(10, [accepted, ...earlier])).to.equal(undefined)
    expect(usualSizeIfShrunk(1, [{...earlier[0]!, sizeBytes: 0}])).to.equal(undefined)
  })
})

describe('the parts of a backup', () => {
  const part = (name: string, files: number, sizeBytes: number) => ({name, files, sizeBytes})
  const backup = (time: number, ...parts: BackupPart[]): ServiceBackup => ({
    ...{id: String(time), service: 'app', run: 'r', time, parts},
    sizeBytes: parts.reduce((sum, one) => sum + (one.sizeBytes ?? 0), 0),
  })
  const photos = part('/photos', 9, 3_000_000)

  it('are compared with their own last state', () => {
    const earlier = [backup(1, photos, part('/db', 1, 30_000))]
    expect(lossesOf(backup(2, photos, part('/db', 1, 29_000)), earlier)).to.deep.equal([])
    expect(lossesOf(backup(2, photos, part('/db', 0, 0)), earlier)).to.deep.equal([
      '/db is empty; before, it had 1 file with 29.3 KiB',
    ])
    expect(lossesOf(backup(2, photos, part('/db', 1, 15_000)), earlier)).to.have.length(1)
    expect(lossesOf(backup(2, part('/photos', 4, 2_900_000), part('/db', 1, 30_000)), earlier)).to.have.length(1)
    // Half of 16 files are gone, and some were added.
    expect(lossesOf(backup(2, part('/a', 10, 100)), [backup(1, part('/a', 16, 100))])).to.have.length(1)
  })

  it('do not hide what is missing beside them', () => {
    const dump = part('/a/dump.sql', 1, 6000)
    const earlier = [backup(1, part('/a', 10, 19_000), dump)]
    expect(lossesOf(backup(2, part('/a', 7, 15_500), dump), earlier)).to.deep.equal([
      '/a, without /a/dump.sql, has only 6 files with 9.3 KiB; before, it had 9 files with 12.7 KiB',
    ])
    // The dump was an ordinary file before.
    expect(lossesOf(backup(2, part('/a', 9, 19_000), dump), [backup(1, part('/a', 9, 19_000))])).to.deep.equal([])
  })

  it('may have lost one of three files, but not a third of many', () => {
    const losses = (had: number, files: number) =>
      lossesOf(backup(2, part('/a', files, 9)), [backup(1, part('/a', had, 9))])
    expect([losses(3, 2), losses(7, 5)]).to.deep.equal([[], []])
    expect([losses(2, 1), losses(6, 4)].map(({length}) => length)).to.deep.equal([1, 1])
  })

  it('may lose journals, logs and queues, which are often much smaller than the day before', () => {
    const made = (time: number, files: Readonly<Record<string, number>>) => {
      const counter = new PartCounter({roots: ['/vault']})
      for (const [name, sizeBytes] of Object.entries(files)) counter.add(`/vault/${name}`, sizeBytes)
      return backup(time, ...counter.parts)
    }
    const before = made(1, {
      ...{'db.sqlite3': 500, 'db.sqlite3-shm': 32, 'db.sqlite3-wal': 4000},
      'a.log': 9000,
      'q.rdb': 900,
    })
    expect(lossesOf(made(2, {'db.sqlite3': 500, 'a.log': 0, 'q.rdb': 9}), [before])).to.deep.equal([])
    expect(lossesOf(made(2, {'db.sqlite3': 5, 'a.log': 9000, 'q.rdb': 900}), [before])).to.have.length(1)
    expect(lossesOf(made(2, {'db.rdb': 900}), [made(1, {'db.rdb': 10 ** 9})]), 'a database').to.have.length(1)
  })

  it('count as missing if the first backup has nothing of them, unless that was accepted', () => {
    expect(lossesOf(backup(1, photos, part('/db', 0, 0)), [])).to.deep.equal(['/db is empty'])
    expect(lossesOf(backup(2, photos, part('/db', 0, 0)), [backup(1, photos, part('/db', 0, 0))])).to.deep.equal([])
  })

  it('may be replaced by others, but not by new volumes without the data', () => {
    const [volume, project] = [part('/volumes/shop_db', 9, 1000), part('/srv/shop', 1, 10)]
    const earlier = [backup(1, project, volume, part('/srv/shop/dump.sql', 1, 5))]
    expect(replacedParts(backup(2, project, part('/volumes/store_db', 9, 900)), earlier)).to.deep.equal([])
    expect(replacedParts(backup(2, project, part('/volumes/store_db', 9, 100)), earlier)).to.deep.equal([
      '/volumes/shop_db is missing; before, it had 1000 B',
    ])
    expect(replacedParts(backup(2, part('/srv/store', 1, 10), volume), earlier)).to.deep.equal([])
    const left = {name: volume.name, leftOut: 'nothing uses it any more'}
    expect(replacedParts(backup(2, project, part('/volumes/store_db', 9, 100), left), earlier)).to.have.length(1)
    const [settings, unused] = [part('/srv/app.env', 1, 10), {name: '/srv/app.env', leftOut: 'unused'}]
    expect(replacedParts(backup(2, project, unused), [backup(1, project, settings)])).to.deep.equal([])
  })

  it('may be taken out of the autopilot file, but not replaced by an unfinished copy of them', () => {
    const [old, notes] = [part('/srv/photos', 9, 1000), part('/srv/notes', 1, 10)]
    const missing = (...parts: readonly BackupPart[]) =>
      replacedParts(backup(2, ...parts), [backup(1, old, notes)], true)
    expect(missing(notes)).to.deep.equal([])
    expect(missing(notes, part('/srv/photos/2024', 1, 10))).to.deep.equal([])
    expect(missing(notes, part('/mnt/photos', 9, 1000))).to.deep.equal([])
    expect(missing(notes, part('/mnt/photos', 4, 500))).to.deep.equal(['/srv/photos is missing; before, it had 1000 B'])
  })

  it('are unknown in old backups, whose sums count', () => {
    const old = {...backup(1), sizeBytes: 100, parts: undefined} as unknown as ServiceBackup
    expect(lossesOf({...old, sizeBytes: 40}, [old])).to.have.length(1)
    expect(lossesOf(backup(2, photos), [old])).to.deep.equal([])
    expect(lossesOf(backup(2, part('/photos', 1, 40)), [old])).to.have.length(1)
  })

  it('get the files below them, and nothing else', () => {
    const counter = new PartCounter({roots: ['/srv', '/srv/db', '/etc/hosts'], inner: ['/srv/a', '/srv/c']})
    for (const path of ['/srv/a', '/srv/db/b/c', '/srv/dbs', '/etc/hosts', '/etc/hostname']) counter.add(path, 10)
    expect(counter.parts).to.deep.equal([
      ...[part('/srv', 3, 30), part('/srv/db', 1, 10), part('/etc/hosts', 1, 10), part('/srv/a', 1, 10)],
    ])
    const all = new PartCounter({roots: ['/']})
    all.add('/x', 1)
    expect(all.parts).to.deep.equal([part('/', 1, 1)])
  })
})

it('the place of files is told without the password of its address', () => {
  const place = (backup: object, type: 'host' | 'vm' = 'host'): string | undefined =>
    placeOfFiles({...DEFAULTS.backup, root: '/mnt', ...backup}, {name: 'etc', type})
  expect([place({}), place({backend: 'restic'}), place({}, 'vm')]).to.deep.equal(['/mnt/etc', '/mnt/restic', undefined])
  expect(place({backend: 'restic', repository: 'rest:https://me:secret@nas/lab'})).to.equal('rest:https://nas/lab')
})

describe('schedules', () => {
  const next = (text: string, zone = 'UTC') => {
    const seconds = nextScheduled(text, Date.UTC(2026, 0, 31, 12) / 1000, zone)
    return seconds === undefined ? undefined : new Date(seconds * 1000).toISOString().slice(0, 16)
  }
  it('are cron lines or calendar events', () => {
    expect(next('30 3 * * *')).to.equal('2026-02-01T03:30')
    expect(next('03:30')).to.equal('2026-02-01T03:30')
    expect(next('03:30', 'Europe/Berlin')).to.equal('2026-02-01T02:30')
    expect(next('30 3 * * *', 'Europe/Berlin')).to.equal('2026-02-01T02:30')
    expect(next('sun 03:30')).to.equal('2026-02-01T03:30')
    for (const text of ['', 'sometimes', '61 3 * * *', '25:00', '* * *', '0 3 30 2 *', '*-02-30'])
      expect(isSchedule(text), text).to.equal(false)
    expect(isSchedule('0 3 29 2 *')).to.equal(true)
  })
})
