import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {isAlive, processIdentity} from '../../src/config/process/identity.js'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {childrenOf, commandLineOf, descendantsOf, signalAll} from '../helpers/programs/process-tree.js'

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isMet())) await sleep(50)
}

describe("the daemon's workers", function () {
  this.timeout(180_000)
  let folder: ConfigFolder
  let daemon: ChildProcess
  let api: (what: string, body?: object) => Promise<unknown>

  const at = (name: string): string => path.join(folder.path, name)
  const linesOf = (name: string): string[] => folder.read(name).split('\n').filter(Boolean)
  const outcomeOf = async (run: string) =>
    ((await api(`runs/${run}`)) as {steps: {outcome?: string}[]}).steps[0]?.outcome

  async function serve(): Promise<void> {
    daemon = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
      env: {...process.env, HOMELAB_CONFIG_DIR: folder.path, TZ: NOON},
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const [printed] = (await once(daemon.stdout!, 'data')) as [Buffer]
    const url = /http:\/\/[^/]+\//.exec(printed.toString())![0]
    const token = folder.read('state/autopilot/dashboard-token').trim()
    const headers = {authorization: `Bearer ${token}`, 'content-type': 'application/json'}
    api = async (what, body) => {
      const request = body === undefined ? {headers} : {headers, method: 'POST', body: JSON.stringify(body)}
      return (await fetch(new URL(`api/v1/${what}`, url), request)).json()
    }
  }

  async function stop(): Promise<void> {
    daemon.kill()
    await once(daemon, 'exit')
  }

  /** Starts a backup, which stays in its `pre` hook for as long as the file `hold` exists. */
  async function startBackup(): Promise<string> {
    const {run} = (await api('runs', {kind: 'backup', services: ['photos']})) as {run: string}
    await until(() => linesOf('hooks').includes('pre'))
    return run
  }

  function worker(): number {
    return childrenOf(daemon.pid!).find((pid) => commandLineOf(pid).includes('autopilot worker'))!
  }

  beforeEach(async () => {
    folder = new ConfigFolder()
    for (const name of ['photos/a.jpg', 'hold', 'hooks', 'checks', 'alerts']) folder.write(name, '\n')

    fs.mkdirSync(at('backups'))
    const photos = {
      name: 'photos',
      type: 'generic',
      backup_paths: [at('photos')],
      pre: `echo pre >>${at('hooks')}; while [ -e ${at('hold')} ]; do sleep 0.1; done`,
      // It takes longer than an interrupted command waits for other work.
      post: `sleep 3; echo post >>${at('hooks')}`,
      health_checks: [{type: 'command', command: ['sh', '-c', `echo up >>${at('checks')}`]}],
    }
    const settings = {
      backup: {root: at('backups'), backend: 'files', restore_testing: {enabled: false}},
      monitoring: {interval: '1s'},
      notifications: [{type: 'command', command: ['tee', '-a', at('alerts')]}],
      services: [photos],
    }
    folder.write('homelab-autopilot.yaml', JSON.stringify(settings))
    await serve()
  })

  afterEach(async () => {
    fs.rmSync(at('hold'), {force: true})
    if (daemon.exitCode === null) await stop()

    folder.remove()
  })

  it("a killed worker's programs are ended, and its backup is completed with the daemon's settings @smoke", async () => {
    const run = await startBackup()
    const hook = processIdentity(childrenOf(worker())[0]!)
    folder.write('homelab-autopilot.yaml', 'services: [')
    process.kill(worker(), 'SIGKILL')

    const checks = linesOf('checks').length
    await until(() => linesOf('hooks').length > 1)
    expect(isAlive(hook)).to.equal(false)
    expect(linesOf('checks').length).to.be.above(checks)

    fs.rmSync(at('hold'))
    await until(() => folder.read('state/autopilot/daemon.log').includes(`backup ${run}: 1 ok (photos)`))
    expect(folder.read('state/autopilot/daemon.log')).to.contain(`backup ${run}: its process was killed by SIGKILL`)
    expect(linesOf('hooks')).to.deep.equal(['pre', 'pre', 'post'])
  })

  it('the post hook runs after a signal to all processes, and the next daemon completes the backup @smoke', async () => {
    const run = await startBackup()
    const pids = [daemon.pid!, ...descendantsOf(daemon.pid!)]
    const exit = once(daemon, 'exit')
    signalAll('TERM', pids)
    expect(await exit).to.deep.equal([0, null])
    expect(linesOf('hooks')).to.deep.equal(['pre', 'post'])

    fs.rmSync(at('hold'))
    await serve()
    await until(async () => (await outcomeOf(run)) === 'ok')
    expect(folder.read('alerts')).not.to.contain('backup_failed')
  })

  it('a stop of the daemon lets the pre hook end before the post hook, and is no error', async () => {
    await startBackup()
    const hook = processIdentity(childrenOf(worker())[0]!)
    const exit = once(daemon, 'exit')
    daemon.kill()
    // An interrupted command gives other work two seconds.
    await sleep(4000)
    expect([isAlive(hook), linesOf('hooks')]).to.deep.equal([true, ['pre']])

    fs.rmSync(at('hold'))
    expect(await exit).to.deep.equal([0, null])
    expect(linesOf('hooks')).to.deep.equal(['pre', 'post'])
    expect(folder.read('state/autopilot/daemon.log')).not.to.match(/error|failed/)
  })

  it('a backup fails with an alert after three crashes', async () => {
    const run = await startBackup()
    for (const attempt of [1, 2, 3]) {
      await until(() => linesOf('hooks').length === attempt)
      const pid = worker()
      process.kill(pid, 'SIGSTOP')
      signalAll('KILL', [...descendantsOf(pid), pid])
    }

    await until(() => folder.read('alerts').includes('was killed by SIGKILL'))
    expect(await outcomeOf(run)).to.equal('failed')
    expect(linesOf('hooks')).to.have.length(3)
  })

  it('the daemon stops although a worker hangs, and the next one resumes that run after its cleanup', async () => {
    const run = await startBackup()
    const pid = worker()
    process.kill(pid, 'SIGSTOP')
    try {
      await stop()
      await serve()
    } finally {
      process.kill(pid, 'SIGCONT')
    }

    fs.rmSync(at('hold'))
    await until(async () => (await outcomeOf(run)) === 'ok')
    expect(linesOf('hooks')).to.deep.equal(['pre', 'post', 'pre', 'post'])
  })
})
