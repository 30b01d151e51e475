import {expect} from 'chai'
import {sightTags} from '../../../../../src/autopilot/updates/tags/sightings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

describe('the age of newer tags', () => {
  let clock: FakeClock
  let autopilot: StubAutopilot
  const ages = (image: string, ...offered: string[]) =>
    sightTags(autopilot, 'web', image, offered).map(({firstSeen, version}) => [version, clock.now() - firstSeen])

  beforeEach(async () => {
    clock = new FakeClock()
    autopilot = new StubAutopilot({database: await memoryDatabase(), timing: clock})
  })

  it('an overtaken tag keeps its age, and an installed or withdrawn one is left out', () => {
    for (const tag of ['1.0.1', '1.0.2', '1.0.9']) ages('host:5000/web:1.0.0', tag)

    clock.advance(4)
    expect(ages('host:5000/web:1.0.1', '1.0.3')).to.deep.equal([
      ['1.0.2', 4],
      ['1.0.3', 0],
    ])
  })

  it('two versions of an image, and other images, have their own ages', () => {
    ages('db:15.1', '15.2')
    clock.advance(4)
    expect([ages('db:16.1', '16.2'), ages('other:15.1', '15.2'), ages('db:15.1', '15.2')]).to.deep.equal([
      [['16.2', 0]],
      [['15.2', 0]],
      [['15.2', 4]],
    ])
  })
})
