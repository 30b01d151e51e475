import fs from 'node:fs'
import {expect} from 'chai'
import {Hono} from 'hono'
import sinon from 'sinon'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import {receive} from '../../../src/autopilot/server/dashboard/request.js'
import {LIMITS} from '../../../src/domain/limits.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {startCluster} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const TOO_LARGE = 'is larger than 8 MiB'
const FILE = 'homelab-autopilot.yaml'

/** Fills YAML up with a comment. */
const padded = (yaml: string, bytes: number): string => `${yaml}\n#`.padEnd(bytes, 'x')

describe('limits', () => {
  let site: FolderSite
  beforeEach(() => void (site = new FolderSite()))
  afterEach(() => site.remove())

  for (const [file, argv] of [
    [FILE, ['autopilot', 'validate']],
    ['config.yaml', ['context', 'list']],
  ] as const) {
    it(`reads ${file} up to the limit for text`, async () => {
      const yaml = file === FILE ? fs.readFileSync(site.at(file), 'utf8') : 'contexts: {}'
      site.write(file, padded(yaml, LIMITS.textBytes))
      const {exitCode, stderr} = await site.homelab(...argv)
      expect(exitCode, stderr).to.equal(0)

      site.write(file, padded(yaml, LIMITS.textBytes + 1))
      expect((await site.homelab(...argv)).stderr).to.contain(TOO_LARGE)
    })
  }

  it('reads resources from a file or stdin up to the limit for text, and refuses an endless device', async () => {
    const cluster = await startCluster()
    try {
      for (const extra of [0, 1]) {
        const stdin = padded('{kind: pool, name: lab}', LIMITS.textBytes + extra)
        site.write('pool.yaml', stdin)
        for (const file of [site.at('pool.yaml'), '-']) {
          const {exitCode, stderr} = await cluster.run(['proxmox', 'apply', '-f', file, '--dry-run'], {stdin})
          expect([exitCode, stderr.includes(TOO_LARGE)], stderr).to.deep.equal(extra === 0 ? [0, false] : [2, true])
        }
      }
    } finally {
      await cluster.stop()
    }

    if (process.platform === 'win32') return

    expect((await runCommand(['autopilot', 'recover', '--kit', '/dev/zero'])).stderr).to.contain(TOO_LARGE)
  })

  for (const use of ['*path', '{<<: *entry}']) {
    it(`allows many uses of an anchor as ${use}`, async () => {
      const write = (uses: number) => {
        const list = Array.from({length: uses}, () => use).join(', ')
        const more =
          use === '*path'
            ? `    exclude: [&path a, ${list}]`
            : `    health_checks: [&entry {type: tcp, host: localhost, port: 1}, ${list}]`
        const service = `  - name: a\n    type: generic\n    backup_paths: [${site.at('photos')}]\n${more}\n`
        site.write(FILE, `backup: {root: ${site.at('main')}}\nservices:\n${service}`)
        return site.homelab('autopilot', 'validate')
      }

      const {exitCode, stderr} = await write(LIMITS.anchorUses)
      expect(exitCode, stderr).to.equal(0)
      expect((await write(LIMITS.anchorUses + 1)).stderr).to.contain('uses an anchor more than 10000 times')
    })
  }

  it("keeps a program's output up to the limit, and lets hooks and checks print more", async () => {
    const print = (bytes: number) => `head -c ${bytes} /dev/zero`
    const run = (bytes: number) => new Programs(process.env).run({command: 'sh', args: ['-c', print(bytes)]})
    expect(expectOk(await run(LIMITS.programOutputBytes))).to.have.length(LIMITS.programOutputBytes)
    expect(expectErr(await run(LIMITS.programOutputBytes + 1)).message).to.equal('sh printed more than 256 MiB')

    const command = print(LIMITS.programOutputBytes + 1)
    site.configure({}, {pre: command, health_checks: [{type: 'command', command}]})
    for (const words of [['backup', 'run'], ['check']]) {
      const {exitCode, stderr} = await site.homelab('autopilot', ...words)
      expect(exitCode, stderr).to.equal(0)
    }
  })

  for (const length of [49_999, 50_000, 100_001]) {
    it(`reads all pages of a task log with ${length} lines`, async () => {
      const cluster = await startCluster()
      try {
        const {upid} = (await cluster.run(['proxmox', 'vm', 'start', 'scratch', '--no-wait', '--json'])).json()
        await cluster.run(['proxmox', 'task', 'wait', upid])
        const log = Array.from({length}, (_, at) => (at === length - 1 ? 'ERROR: at the end' : `line ${at}`))
        sinon.stub(cluster.simulator.world.tasks, 'log').returns(log)
        const task = (...words: string[]) => cluster.run(['proxmox', 'task', ...words, upid])
        expect((await task('log', '-o', 'table')).stdout === `${log.join('\n')}\n`).to.equal(true)
        expect((await task('log', '--follow', '--json')).json().lines).to.have.length(length)
        expect((await task('why', '--json')).json().lines).to.deep.equal([
          {line: length, text: 'ERROR: at the end', level: 'error'},
        ])
      } finally {
        await cluster.stop()
      }
    })
  }

  it('accepts requests to the dashboard up to their limits', async () => {
    const app = new Hono().use(receive()).post('*', (c) => c.text('ok'))
    for (const [path, limit] of [
      ['/login', LIMITS.dashboardRequestBytes],
      ['/services/db/do/restore', LIMITS.dashboardRestoreBytes],
    ] as const) {
      const post = async (bytes: number) => (await app.request(path, {method: 'POST', body: 'x'.repeat(bytes)})).status
      expect([await post(limit), await post(limit + 1)]).to.deep.equal([200, 413])
    }
  })
})
