import {expect} from 'chai'
import {shellLine} from '../../../src/domain/text/shell-words.js'
import {useHomelab} from '../../helpers/fixture.js'

interface Outcome {
  readonly target: string
  readonly error?: {readonly message: string}
}

describe('restore tests of guests with devices, bind mounts and raw LXC options', () => {
  let now = Date.now()
  const homelab = useHomelab({
    cluster: {fixture: 'test/fixtures/odd-guests.json'},
    shared: true,
    defaults: () => ({runtime: {now: () => now, sleep}}),
  })
  before(() => {
    homelab.folder.write('homelab-autopilot.yaml', 'backup: {storage: nas}\nguests: all\n')
  })

  async function sleep(milliseconds: number): Promise<void> {
    now += Math.ceil(milliseconds)
    await (milliseconds >= 1000 ? homelab.cluster.simulator.advance(milliseconds / 1000) : new Promise(setImmediate))
  }

  it('with a token, every unusual guest passes its restore test or is not testable', async () => {
    const backups: Outcome[] = (await homelab.json('autopilot backup run', {exitCode: 'any'})).results
    const before: {name: string; state: string}[] = await homelab.json('autopilot status', {exitCode: 'any'})
    const saved = backups.flatMap(({error, target}) => (error ? [] : target))
    const tests: Outcome[] = (await homelab.json(`autopilot backup test ${shellLine(saved)}`, {exitCode: 'any'}))
      .results
    expect(tests).to.have.length.of.at.least(15)
    const failures = tests.flatMap(({error, target}) => (error ? `${target}: ${error.message}` : []))
    // One VM uses an ISO image as a disk, which cannot be restored. The other shows no sign of its boot.
    for (const text of failures) expect(text, text).to.match(/^(?:desktop-test|vm-107): (?:skipped|unconfirmed): /)

    const after: typeof before = await homelab.json('autopilot status', {exitCode: 'any'})
    expect(after.map(({name, state}) => [name, state])).to.deep.equal(before.map(({name, state}) => [name, state]))
    const guests = [...homelab.cluster.simulator.world.store.of('guests').values()]
    expect(guests.filter(({vmid}) => vmid >= 99_000)).to.deep.equal([])
  })
})
