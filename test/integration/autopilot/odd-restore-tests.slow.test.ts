import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

interface Outcome {
  readonly target: string
  readonly error?: {readonly message: string}
}

describe('restore tests of guests with devices, bind mounts and raw LXC options', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  let now = Date.now()
  before(async () => {
    cluster = await startCluster({fixture: 'test/fixtures/odd-guests.json'})
    folder = new ConfigFolder()
    folder.write('homelab-autopilot.yaml', 'backup: {storage: nas}\nguests: all\n')
  })
  after(async () => {
    await cluster.stop()
    folder.remove()
  })

  async function run(...argv: string[]) {
    const sleep = async (milliseconds: number): Promise<void> => {
      now += Math.ceil(milliseconds)
      await (milliseconds >= 1000 ? cluster.simulator.advance(milliseconds / 1000) : new Promise(setImmediate))
    }

    const options = {configDir: folder.path, runtime: {now: () => now, sleep}}
    return JSON.parse((await cluster.run(['autopilot', ...argv, '--json'], options)).stdout)
  }

  it('with a token, every unusual guest passes its restore test or is not testable', async () => {
    const backups: Outcome[] = (await run('backup', 'run')).results
    const before: {name: string; state: string}[] = await run('status')
    const tests: Outcome[] = (await run('restore-test', ...backups.flatMap(({error, target}) => (error ? [] : target))))
      .results
    expect(tests).to.have.length.of.at.least(15)
    const failures = tests.flatMap(({error, target}) => (error ? `${target}: ${error.message}` : []))
    // One VM uses an ISO image as a disk, which cannot be restored. The other shows no sign of its boot.
    for (const text of failures) expect(text, text).to.match(/^(?:desktop-test|vm-107): (?:skipped|unconfirmed): /)

    const after: typeof before = await run('status')
    expect(after.map(({name, state}) => [name, state])).to.deep.equal(before.map(({name, state}) => [name, state]))
    const guests = [...cluster.simulator.world.store.of('guests').values()]
    expect(guests.filter(({vmid}) => vmid >= 99_000)).to.deep.equal([])
  })
})
