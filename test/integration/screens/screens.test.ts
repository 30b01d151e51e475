import {expect} from 'chai'
import fs from 'node:fs'
import {textWidth} from '../../../src/cli/output/text-width.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const WIDTH = 80
const START = Date.UTC(2027, 0, 6, 12)

/** To record them again, run this file with `RECORD=1`, and read the difference. */
describe('the ten most common screens', () => {
  let cluster: TestCluster
  let folder: ConfigFolder

  afterEach(async () => {
    await cluster.stop()
    folder.remove()
  })

  async function start(fixture: string): Promise<void> {
    folder = new ConfigFolder()
    cluster = await startCluster({fixture, speed: 'stepped'})
    // A stepped clock starts at the real time, and cannot be set back.
    const {clock} = cluster.simulator.world
    const nowMs = clock.nowMs.bind(clock)
    const shiftMs = START - nowMs()
    clock.nowMs = () => nowMs() + shiftMs
    await cluster.simulator.reset()
  }

  async function run(line: string, env: Record<string, string> = {}): Promise<string> {
    const {stderr, stdout} = await cluster.run(line.split(' '), {
      configDir: folder.path,
      // `autopilot init` must not find this machine's restic or Docker. A dumb terminal has no spinner.
      env: {TERM: 'dumb', PATH: folder.path, ...env},
      terminalWidth: WIDTH,
      runtime: {
        now: () => cluster.simulator.world.clock.nowMs(),
        random: () => 0.5,
      },
    })
    return stdout + stderr
  }

  for (const fixture of ['demo-backups', 'home']) {
    it(`match their recording on ${fixture}, and only commands exceed ${WIDTH} columns`, async () => {
      await start(fixture)
      await run('autopilot init --yes')
      await run(`snapshot create 101 before-upgrade --no-wait --description ${'a-long-description-'.repeat(4)}`)
      await cluster.simulator.advance(600)
      const screens: string[] = []
      for (const line of [
        'vm list',
        'vm show 100',
        'cluster status',
        'storage list',
        'backup list',
        'job list',
        'job show nightly',
        'snapshot list',
        'doctor',
        'autopilot status',
      ])
        screens.push(`$ homelab ${line}\n${await run(line)}`)

      const text = screens.join('\n')
      const file = new URL(`${fixture}.txt`, import.meta.url)
      if (process.env['RECORD']) fs.writeFileSync(file, text)
      expect(text).to.equal(fs.readFileSync(file, 'utf8'))
      const tooWide = text.split('\n').filter((line) => textWidth(line) > WIDTH && !/^ +homelab /.test(line))
      expect(tooWide).to.deep.equal([])
    })
  }

  it("job show names no time zone if the server's clock agrees, and node time shows the node's clock", async () => {
    await start('home')
    expect(await run('job show nightly', {TZ: 'Europe/Paris'})).to.match(
      /^Schedule +02:00\nNext +2027-01-07 02:00:00 \(in/m,
    )
    expect(await run('node time', {TZ: 'Asia/Tokyo'})).to.match(/^Time +2027-01-06 13:00:00$/m)
  })

  it('snapshot list draws no tree for a guest without snapshots', async () => {
    await start('home')
    expect(await run('snapshot list 100')).to.equal('no snapshots found\n')
  })

  it('job list keeps the guests and storage of a disabled job with a long ID', async () => {
    await start('demo-backups')
    await run('job create --id backup-0a1b2c3d-4e5f --schedule mon..fri --storage nas --all --disable')
    expect(await run('job list')).to.match(/^backup-0a1b2c3d-4e5f .* disabled .* all +nas$/m)
  })
})
