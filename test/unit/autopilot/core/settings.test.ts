import {expect} from 'chai'
import {repositoryAddress, withoutLogin} from '../../../../src/autopilot/core/settings/location.js'
import {newRunId} from '../../../../src/autopilot/core/settings/run.js'
import {markOf, runIn} from '../../../../src/domain/backup/autopilot-mark.js'
import {isSchedule, nextScheduled} from '../../../../src/domain/time/schedule.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'

describe('autopilot runs', () => {
  it('runs that start in the same second sort in their order', () => {
    const now = Date.UTC(2026, 0, 31, 3, 30)
    expect(newRunId(now, () => 0, '20260131-033000-k3vz')).to.equal('20260131-033000-k3w0')
    expect(newRunId(now, () => 0, '20260131-032959-k3vz')).to.equal('20260131-033000-0000')
  })

  it('a run writes its ID into the notes of a backup', () => {
    const run = newRunId(Date.UTC(2026, 0, 31, 3, 30), () => 0.5)
    expect(run).to.match(/^20260131-033000-[0-9a-z]{4}$/)
    const notes = `web ${markOf(run, 'web')}`
    expect([runIn(notes, 'web'), runIn(notes, 'we')]).to.deep.equal([run, undefined])
    expect(runIn('web', 'web')).to.equal(undefined)
    expect(runIn('(homelab something web)', 'web')).to.equal(undefined)
  })
})

it('the address of a restic repository is shown without its password', () => {
  const address = (backup: object) => repositoryAddress({...DEFAULTS.backup, root: '/mnt', ...backup})
  expect([address({}), address({backend: 'restic'})]).to.deep.equal([undefined, '/mnt/restic'])
  expect(withoutLogin('rest:https://me:secret@nas/lab')).to.equal('rest:https://nas/lab')
})

describe('schedules', () => {
  const next = (text: string, zone = 'UTC') => {
    const seconds = nextScheduled(text, Date.UTC(2026, 0, 31, 12) / 1000, zone)
    return seconds === undefined ? undefined : new Date(seconds * 1000).toISOString().slice(0, 16)
  }

  it('a schedule is a cron line or a calendar event', () => {
    expect(next('30 3 * * *')).to.equal('2026-02-01T03:30')
    expect(next('03:30')).to.equal('2026-02-01T03:30')
    expect(next('03:30', 'Europe/Berlin')).to.equal('2026-02-01T02:30')
    expect(next('30 3 * * *', 'Europe/Berlin')).to.equal('2026-02-01T02:30')
    expect(next('sun 03:30')).to.equal('2026-02-01T03:30')
    expect(['@hourly', '@daily', '@yearly'].map((text) => next(text))).to.deep.equal([
      '2026-01-31T13:00',
      '2026-02-01T00:00',
      '2027-01-01T00:00',
    ])
    for (const text of ['', '@reboot', 'sometimes', '61 3 * * *', '25:00', '* * *', '0 3 30 2 *', '*-02-30']) {
      expect(isSchedule(text), text).to.equal(false)
    }

    expect(isSchedule('0 3 29 2 *')).to.equal(true)
  })
})
