import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const UTF8 = {LANG: 'C.UTF-8', LC_ALL: '', TERM: 'xterm'}
const POINTS = {'8.4': {hour: 70, week: 70}, '9.3': {hour: 60, week: 336}} as const

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`stats on Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    it("stats shows a guest's current usage in bytes and fractions", async () => {
      const result = await homelab.json('vm stats db')
      expect(result).to.include({
        vmid: 100,
        name: 'db',
        node: 'pve1',
        status: 'running',
        cpus: 4,
        cpuUsage: 0.02,
        memoryBytes: 8 * 1024 ** 3,
        diskBytes: 64 * 1024 ** 3,
        netInBytesPerSecond: 64,
        netOutBytesPerSecond: 16,
        diskWriteBytesPerSecond: 128,
      })
      expect(result.ratesAt).to.match(/^\d{4}-\d\d-\d\dT\d\d:\d\d:00Z$/)
      expect(result).not.to.have.any.keys('history', 'diskUsedBytes')
      expect('memoryHostBytes' in result).to.equal(pveVersion !== '8.4')
      const container = await homelab.json('lxc stats proxy')
      expect(container).to.include({name: 'proxy', node: 'pve2', netInBytesPerSecond: 64})
      expect(container.diskUsedBytes).to.be.greaterThan(0)
    })

    it('stats shows the usage over time, with gaps for missing samples', async () => {
      const result = await homelab.json('vm stats db --history')
      expect(result.historySpan).to.equal('hour')
      expect(result.history).to.have.length(POINTS[pveVersion].hour)
      expect(result.history.at(-1)).to.include({cpuUsage: 0.02, netInBytesPerSecond: 64})
      // It has run for three days of this week.
      const week = await homelab.json('vm stats db --since week')
      expect(week.history).to.have.length(POINTS[pveVersion].week)
      expect(Object.keys(week.history[0])).to.deep.equal(['time'])
      expect(week.history.at(-1).memoryUsedBytes).to.be.greaterThan(0)
      await homelab.run('vm stats db --since decade', {exitCode: 2})
    })

    it('a stopped guest has no rates', async () => {
      const result = await homelab.json('vm stats scratch')
      expect(result.status).to.equal('stopped')
      expect(result).not.to.have.any.keys('netInBytesPerSecond', 'ratesAt')
    })

    it('draws the history as wide as the terminal is', async () => {
      const {stdout} = await homelab.run('vm stats db --since week', {
        env: UTF8,
        terminalWidth: 70,
      })
      const lines = stdout.trimEnd().split('\n')
      expect(lines[0]).to.match(/^db \(VM 100\) on pve1: running, up 3d/)
      const cpu = lines.find((line) => line.startsWith('CPU'))!
      expect(cpu).to.match(/^CPU +2% of 4 +█+ +0 to 2%$/)
      expect(cpu.length).to.be.within(65, 70)
      // Every chart is as wide as the time axis below them.
      expect(lines.at(-2)?.length).to.equal(cpu.lastIndexOf('█') + 1)
      expect(lines.at(-1)).to.equal('the last week')
      const ascii = await homelab.run('vm stats db --history', {env: {...UTF8, TERM: 'dumb'}})
      expect(ascii.stdout).to.match(/^CPU +2% of 4 +#+ +0 to 2%$/m)
      expect(ascii.stdout).to.match(/^[\n -~]*$/)
    })

    it('compares several guests', async () => {
      const {stdout} = await homelab.run('vm stats --all --sort memoryUsedBytes:desc')
      expect(stdout.split('\n')[0]).to.match(/^VMID +NAME .*CPU +MEMORY USED .*NET IN/)
      expect(stdout.split('\n').map((line) => /^\s*\d+\s+(\w+)/.exec(line)?.[1])).to.deep.equal([
        undefined,
        'db',
        'git',
        'ci',
        'scratch',
        undefined,
      ])
      const result = await homelab.json('vm stats db git')
      expect(result.summary).to.deep.equal({ok: 2, failed: 0})
      expect(result.results[1]).to.include({target: 'git', ok: true, node: 'pve2', netInBytesPerSecond: 64})
      const history = await homelab.run('vm stats db git --history', {env: UTF8})
      expect(history.stdout).to.match(/CPU [\d:]+ to [\d:]+, 0 to 2%\n.*█{24}\n.*█{24}\n$/)
    })

    it('writes charts of several guests to a file', async () => {
      const chartFile = path.join(homelab.folder.path, 'charts.svg')
      const {stderr} = await homelab.run(`vm stats db git --chart-file ${chartFile}`)
      expect(stderr).to.equal(`charts written to ${chartFile}\n`)
      const svg = fs.readFileSync(chartFile, 'utf8')
      expect(svg).to.match(/^<svg [^]*<\/svg>\n$/)
      for (const text of ['db', 'git', 'CPU', 'Memory', '8 GiB', '0 B']) expect(svg).to.contain(`>${text}</text>`)
    })

    it('shows the others when one of several cannot be read', async () => {
      homelab.cluster.intercept = ({path}) => {
        if (path.includes('/101/status/current')) homelab.cluster.simulator.world.store.of('guests').delete(101)
        return undefined
      }

      const {stderr, stdout} = await homelab.run('vm stats db git', {exitCode: 9})
      expect(stdout).to.contain('db').and.not.to.contain('git')
      expect(stderr).to.match(/^error: git \(VM 101\) no longer exists/)
    })
  })
}

describe('node stats on a server that has just started', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true})

  it('shows measured CPU figures', async () => {
    const stats = await homelab.json('node stats pve1')
    expect(stats.cpuUsage).to.be.above(0)
    expect(stats.ioWait).to.be.above(0)
  })
})
