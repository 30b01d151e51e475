import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {freePort} from '../helpers/network/free-port.js'

const HOURS = 36
const SAMPLES = HOURS * 60
/** The samples begin at midnight, three days ago. In seconds since 1970. */
const START = (Math.floor(Date.now() / 86_400_000) - 3) * 86_400

describe('the data of a real Prometheus', () => {
  let site: FolderSite
  let port: number
  let server: ChildProcess | undefined
  const blocks = (): string[] => fs.readdirSync(site.at('photos/data')).filter((name) => /^0\w+$/.test(name))

  beforeEach(async () => {
    site = new FolderSite()
    site.configure({restore_testing: {enabled: false}})
    site.write('prometheus.yml', '')
    port = await freePort()
  })
  afterEach(async () => {
    await stop()
    site.remove()
  })

  async function autopilot(line: string, exitCode = 0): Promise<string> {
    const outcome = await site.homelab('autopilot', ...line.split(' '))
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.stdout + outcome.stderr
  }

  /** Writes one block for every two hours, as Prometheus does. */
  function importSamples(): void {
    const samples = Array.from({length: SAMPLES}, (_, minute) => `temperature ${minute % 37} ${START + minute * 60}\n`)
    site.write('samples', `${samples.join('')}# EOF\n`)
    execFileSync('promtool', ['tsdb', 'create-blocks-from', 'openmetrics', site.at('samples'), site.at('photos/data')])
  }

  /** Starts Prometheus, and returns the number of its samples. */
  async function start(): Promise<number> {
    const args = [
      `--config.file=${site.at('prometheus.yml')}`,
      `--storage.tsdb.path=${site.at('photos/data')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]
    server = spawn('prometheus', args, {stdio: 'ignore'})
    const query = new URLSearchParams({query: 'count_over_time(temperature[30d])'})
    while (server.exitCode === null) {
      const answer = await fetch(`http://127.0.0.1:${port}/api/v1/query?${query}`).catch(() => undefined)
      if (answer?.ok) return Number(/"value":\[[\d.]+,"(\d+)"/.exec(await answer.text())?.[1])

      await sleep(100)
    }

    throw new Error('Prometheus does not start')
  }

  async function stop(): Promise<void> {
    if (server?.exitCode !== null) return

    server.kill()
    await once(server, 'exit')
  }

  it('a compaction is no loss, and all samples are there after a restore and after a recovery', async () => {
    importSamples()
    await start()
    await stop()
    await autopilot('backup run')
    const [{id: first}] = JSON.parse(await autopilot('backup list photos --json --quiet'))

    // Prometheus compacts its blocks a minute after it starts.
    await start()
    while (blocks().length > HOURS / 4) await sleep(500)
    await stop()
    await autopilot('backup run')
    expect(JSON.parse(await autopilot('status photos --json --quiet'))).to.include({state: 'ok'})
    await autopilot('recovery-kit --yes --to kit.yaml')

    const compacted = blocks()
    expect(await autopilot(`restore photos --backup ${first}`)).to.contain('left alone: the Prometheus database')
    expect(blocks()).to.eql(compacted)
    expect(await start()).to.equal(SAMPLES)

    const whole = `restore photos --backup ${first} --in-place --path ${site.at('photos/data')} --yes`
    expect(await autopilot(whole, 8)).to.contain('is in use by process')
    await stop()
    await autopilot(whole)
    expect(await start()).to.equal(SAMPLES)
    await stop()

    fs.rmSync(site.at('photos'), {recursive: true})
    await autopilot('recover --kit kit.yaml --yes')
    expect(blocks()).to.eql(compacted)
    expect(await start()).to.equal(SAMPLES)
  })
})
