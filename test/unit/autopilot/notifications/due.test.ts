import {expect} from 'chai'
import {nextStep} from '../../../../src/autopilot/core/alert.js'
import {
  kindOfEvent,
  type NotificationEvent,
  type GoodNewsEvent,
  type ProblemEvent,
} from '../../../../src/autopilot/core/settings/notification.js'
import {dueMessage, type LastReceived, type Episode} from '../../../../src/autopilot/notifications/due.js'
import {defined} from '../../../../src/domain/defined.js'
import {homelab} from '../../../../src/domain/text/advice.js'

const MINUTE_MS = 60_000
const RULES = {
  cooldownMs: 60 * MINUTE_MS,
  timeText: (time: number) => `minute ${time / MINUTE_MS}`,
}

interface Turn {
  readonly at: number
  readonly event: NotificationEvent
  readonly text: string
  readonly reason?: string | undefined
}

/** Splits a sequence of failures and good news into problems. */
function episodesOf(turns: readonly Turn[]): Episode[] {
  const episodes: Episode[] = []
  for (const {at, event, reason, text} of turns) {
    const {occurrences = []} = (episodes.at(-1)?.closed === undefined && episodes.pop()) || {}
    episodes.push(
      kindOfEvent(event).severity === 'info'
        ? {occurrences, closed: {at, event: event as GoodNewsEvent, text}}
        : {
            occurrences: [
              ...occurrences,
              {
                at,
                code: event as ProblemEvent,
                text,
                ...defined({reason}),
                nextStep: SEE,
                isUnstable: text === CRASHES,
              },
            ],
          },
    )
  }

  return episodes
}

/** Returns the alerts for each minute that has any, on a channel that delivers immediately. */
function story(
  events: Readonly<Record<number, readonly [event: NotificationEvent, text: string, reason?: string]>>,
  minutes: number,
): string[] {
  const turns: Turn[] = []
  const said: string[] = []
  let told: LastReceived | undefined
  for (let minute = 0; minute <= minutes; minute++) {
    const now = minute * MINUTE_MS
    const [event, text = '', reason] = events[minute] ?? []
    if (event !== undefined) turns.push({at: now, event, text, reason})

    const due = dueMessage(episodesOf(turns), told, now, RULES)
    if (due === undefined) continue

    told = {at: turns.at(-1)!.at, sentAt: now, phase: due.phase, isCertain: true}
    said.push(`${minute} ${due.phase}: ${due.text.split('\n').join('; ')}`)
  }

  return said
}

const CRASHES = 'web crashed 3 times'
const unstable: [NotificationEvent, string] = ['service_down', CRASHES]
const down: [NotificationEvent, string] = ['service_down', 'refuses connections']
const up: [NotificationEvent, string] = ['service_recovered', 'was down']
const failed = ['backup_failed', 'the disk is full', 'no-capacity'] as const
const SEE = nextStep('To see more', homelab`doctor`)

describe('when a channel sends an alert', () => {
  it('an outage, a recovery and another outage each alert at once', () => {
    expect(story({1: down, 5: up, 6: down}, 30)).to.deep.equal([
      `1 begins: refuses connections; Since minute 1.; ${SEE}`,
      '5 ends: was down; From minute 1 to minute 5.',
      `6 begins: refuses connections; Since minute 6.; ${SEE}`,
    ])
  })

  const phases = (events: Parameters<typeof story>[0]) => story(events, 200).map((text) => text.split(':')[0])

  it('an unstable service alerts once, and its all-clear needs no second quiet period', () => {
    expect(phases({1: unstable, 30: up})).to.deep.equal(['1 unstable', '30 ends'])
  })

  it('an outage of an unstable service alerts at once, until those repeat too', () => {
    expect(story({1: unstable, 3: down}, 5).at(-1)).to.equal(`3 begins: refuses connections; Since minute 3.; ${SEE}`)
    const changes = {1: unstable, 2: down, 3: unstable, 4: down, 5: unstable, 6: down, 7: unstable, 8: down}
    expect(phases(changes)).to.deep.equal([
      '1 unstable',
      '2 begins',
      '3 unstable',
      '4 begins',
      '5 unstable',
      '23 begins',
    ])
  })

  it('a flapping service that also keeps crashing is called unstable only once', () => {
    const changes = {1: down, 2: up, 3: down, 4: up, 5: down, 6: up, 9: unstable, 40: up}
    expect(phases(changes).slice(4)).to.deep.equal(['5 unstable', '40 ends'])
  })

  it('an outage that has kept its own alert from arriving sends only the all-clear', () => {
    const [episode] = episodesOf([
      {at: MINUTE_MS, event: 'service_down', text: 'nothing answers'},
      {at: 9 * MINUTE_MS, event: 'service_recovered', text: 'was down'},
    ])
    const episodes = [{...episode!, blocksAlerts: true}]
    const at = 9 * MINUTE_MS
    expect(dueMessage(episodes, undefined, at, RULES)).to.include({text: 'was down\nFrom minute 1 to minute 9.'})
    expect(dueMessage(episodes, {at, sentAt: at, phase: 'ends', isCertain: true}, at, RULES)).to.equal(undefined)
  })

  it('a flapping service alerts once, and again when it is stable', () => {
    const changes = {1: down, 2: up, 3: down, 4: up, 5: down, 6: up, 7: down, 8: up, 9: down}
    expect(story(changes, 200).map((text) => text.split(';')[0])).to.deep.equal([
      ...['1 begins: refuses connections', '2 ends: was down', '3 begins: refuses connections', '4 ends: was down'],
      '5 unstable: down 3 times in 4m',
      '24 begins: refuses connections',
    ])
  })

  it('an outage is one alert, however it is described', () => {
    expect(story({0: down, 600: ['service_down', 'no answer']}, 4 * 1440)).to.have.length(1)
  })

  it('a failed backup is reported once for each reason, and again when a backup succeeds', () => {
    const other = ['backup_failed', 'no answer', 'unreachable'] as const
    const made: [NotificationEvent, string] = ['backup_success', '3 GiB']
    expect(story({0: failed, 5: failed, 10: other, 1440: failed, 1500: made}, 2000)).to.deep.equal([
      `0 begins: the disk is full; Since minute 0.; ${SEE}`,
      `60 begins: no answer; Since minute 0.; ${SEE}`,
      '1500 ends: 3 GiB; The problem began at minute 0: the disk is full',
    ])
  })

  for (const event of ['backup_failed', 'restore_test_failed', 'update_failed', 'node_down']) {
    it(`${event} every night for the same reason is reported once a week`, () => {
      const nights = Array.from({length: 9}, (_, night) => [night * 1440, [event, `cannot write ${night}.tar`]])
      const said = story(Object.fromEntries(nights), 9 * 1440)
      expect(said.map((text) => Number.parseInt(text) / 1440)).to.deep.equal([0, 7])
    })
  }

  it('a failure that has the same reason in other words is no news', () => {
    expect(story({0: failed, 1440: ['backup_failed', 'cannot write photos.tar', 'no-capacity']}, 2000)).to.have.length(
      1,
    )
  })

  it('another reason is reported even if only a number in the text differs', () => {
    const refused = (status: number) => ['backup_failed', `HTTP ${status}`, `refused ${status}`] as const
    expect(story({0: refused(503), 1440: refused(401)}, 2000)).to.have.length(2)
  })

  it('a failure that was stored without a reason is not reported again', () => {
    expect(story({0: ['backup_failed', 'the disk is full'], 1440: failed}, 2000)).to.have.length(1)
  })

  it('an outage that ended before the channel worked sends its alert first', () => {
    const turns = [down, up].map(([event, text], at) => ({at: at * MINUTE_MS, event, text}))
    expect(dueMessage(episodesOf(turns), undefined, 5 * MINUTE_MS, RULES)).to.include({
      phase: 'begins',
      event: 'service_down',
    })
  })

  it('an alert is sent again if the opposite alert may have arrived', () => {
    const turns = [down, up, down].map(([event, text], at) => ({at: at * MINUTE_MS, event, text}))
    const told = {at: MINUTE_MS, sentAt: MINUTE_MS, phase: 'ends', isCertain: false} as const
    expect(dueMessage(episodesOf(turns), told, 3 * MINUTE_MS, RULES)?.phase).to.equal('begins')
  })
})
