import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {HOMELAB} from '../helpers/cli/program.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'
import {PtySession} from '../helpers/terminal/pty.js'
import {expectScreens} from '../helpers/terminal/screens.js'

const DOWN = '\u001B[B'

describe('top', () => {
  let cluster: TestCluster
  let folder: string
  let session: PtySession

  beforeEach(async () => {
    cluster = await startCluster({speed: 'instant'})
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-top-'))
  })

  afterEach(async function () {
    if (this.currentTest?.state === 'failed') process.stdout.write(`${(await session.screen()).text}\n`)

    await session.end()
    await cluster.stop()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  function start(cols: number, colors: boolean): void {
    const home = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_CACHE_DIR: folder, LANG: 'C.UTF-8'}
    const env = {...cluster.env, ...home, PATH: process.env.PATH ?? '', TERM: 'xterm', ...(!colors && {NO_COLOR: '1'})}
    session = new PtySession(`${HOMELAB} top; echo "EXIT=$?"`, env, {cols, rows: 30})
  }

  for (const [cols, colors] of [
    [120, true],
    [120, false],
    [80, true],
    [80, false],
    [40, true],
    [40, false],
  ] as const) {
    it(`top lists the busiest guests first, sorts and filters: ${cols} columns, ${colors ? 'with' : 'without'} colours`, async () => {
      start(cols, colors)
      const screens: string[] = []
      // Each picture ends by clearing what is below it.
      for (const keys of ['P', DOWN + DOWN, '/pve1\r', 'q']) {
        await session.sees('\u001B[J')
        const {isColored, text} = await session.screen()
        expect(isColored).to.equal(colors)
        screens.push(text)
        session.type(keys)
      }

      await session.sees('EXIT=0')
      expectScreens(`top-${cols}`, screens)
    })
  }

  it('top runs commands for the selected guest, and returns to the list', async () => {
    start(100, false)
    await session.sees('\u001B[J')
    session.type('/scratch\r')
    await session.sees(/filter: scratch \(1 of 7 guests\)/)
    session.type('s')
    await session.sees('$ homelab proxmox vm start 103')
    await session.sees('Enter: back')
    session.type('\r')
    await session.sees(/103 +scratch +running/)
    session.type('\u0003')
    await session.sees('EXIT=0')
  })

  it('top keeps running while the cluster is unreachable', async () => {
    start(100, false)
    await session.sees('\u001B[J')
    await cluster.stop()
    await session.sees(/refused the connection/)
    session.type('q')
    await session.sees('EXIT=0')
  })
})
