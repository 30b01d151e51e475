import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {HOMELAB} from '../../helpers/cli/program.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {PtySession} from '../../helpers/terminal/pty.js'

const SET_MTU = 'proxmox network set vmbr0 --node pve1 --mtu 1400 --apply'
const ADD_RULE = 'proxmox firewall rule add --direction in --action DROP --protocol tcp --port 23'

describe('a change that needs confirmation', () => {
  let cluster: TestCluster
  let folder: string
  let session: PtySession

  beforeEach(async () => {
    cluster = await startCluster()
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-undo-'))
  })

  afterEach(async () => {
    await session.end()
    while (isRunning()) await sleep(50)
    await cluster.stop()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  /** True while the command or its watchdog can still write to the folder. */
  function isRunning(): boolean {
    return fs.readdirSync('/proc').some((pid) => {
      try {
        return /^\d+$/.test(pid) && fs.readFileSync(`/proc/${pid}/environ`).includes(folder)
      } catch {
        return false
      }
    })
  }

  /** Starts a command as the leader of a process group on a terminal, and waits for its first question. */
  async function start(argv: string, login = {}): Promise<number> {
    const home = {HOME: folder, HOMELAB_CONFIG_DIR: folder, HOMELAB_STATE_DIR: folder, NO_COLOR: '1', TERM: 'xterm'}
    const env = {PATH: process.env.PATH ?? '', ...home, ...cluster.env, ...login}
    session = new PtySession(`echo "PID=$$;"; exec ${HOMELAB} ${argv}`, env)
    const pid = Number(/PID=(\d+);/.exec(await session.sees(/PID=\d+;/))![1])
    await session.sees('now?')
    return pid
  }

  async function changeMtu(login = {}): Promise<number> {
    const pid = await start(SET_MTU, login)
    session.type('y\r')
    await session.sees(/still\s+work\?/)
    expect(await mtu()).to.equal(1400)
    return pid
  }

  const json = async (line: string) => (await cluster.run([...line.split(' '), '--json'])).json()
  const mtu = async () => (await json('proxmox network show vmbr0 --node pve1')).mtu
  const ports = async () => (await json('proxmox firewall rule list')).map(({port}: {port: string}) => port)

  function childOf(pid: number): number {
    const children = fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ')
    const found = children.find((child) => child && fs.readFileSync(`/proc/${child}/cmdline`).includes('__watchdog'))
    if (found === undefined) throw new Error('the command has no watchdog')
    return Number(found)
  }

  /** Waits for the log line with the outcome. */
  async function logged(): Promise<string> {
    for (; ; await sleep(50)) {
      const [, outcome = ''] = fs.readFileSync(path.join(folder, 'undo.log'), 'utf8').split('\n')
      if (outcome !== '') return outcome
    }
  }

  it('an unconfirmed change is undone when the terminal is closed', async () => {
    await changeMtu()
    await session.end()
    expect(await logged()).to.contain('change network interface vmbr0 in /nodes/pve1/network: the change was undone')
    expect(await mtu()).to.equal(undefined)
    expect((await json('proxmox network apply --node pve1 --dry-run')).changes).to.deep.equal([])
  })

  it('an unconfirmed change is undone before the command exits after SIGHUP', async () => {
    process.kill(await changeMtu(), 'SIGHUP')
    await session.sees(/the\s+change\s+was\s+undone/)
    await session.exited
    expect(await mtu()).to.equal(undefined)
  })

  it('an unconfirmed change is undone when the process group is killed, without a secret in arguments or files', async () => {
    const password = 'demo-root-password'
    const pid = await changeMtu({HOMELAB_TOKEN_ID: '', HOMELAB_USER: 'root@pam', HOMELAB_PASSWORD: password})
    expect(fs.readFileSync(`/proc/${childOf(pid)}/cmdline`, 'utf8')).to.match(/^([^\0]+\0){1,2}__watchdog\0$/)
    process.kill(-pid, 'SIGKILL')
    expect(await logged()).to.contain('the change was undone: the command ended without a confirmation')
    expect(await mtu()).to.equal(undefined)
    while (isRunning()) await sleep(50)
    for (const name of fs.readdirSync(folder, {recursive: true, encoding: 'utf8'})) {
      const file = path.join(folder, name)
      if (fs.statSync(file).isFile()) expect(fs.readFileSync(file, 'utf8')).not.to.match(/demo-root-password|PVE:root/)
    }
  })

  it('an unconfirmed change is undone when the command is killed before the server responds', async () => {
    await json('proxmox firewall rule add --direction in --action ACCEPT --protocol tcp --port 22')
    await json('proxmox firewall options set --enabled --yes')
    const pid = await start(ADD_RULE)
    cluster.intercept = ({method}) => void (method === 'POST' && process.kill(-pid, 'SIGKILL'))
    session.type('y\r')
    await session.exited
    expect(await logged()).to.contain('the change was undone')
    expect(await ports()).to.deep.equal(['22'])
  })

  it('the command undoes the change itself if the watchdog was killed', async () => {
    process.kill(childOf(await changeMtu()), 'SIGKILL')
    session.type('n\r')
    await session.sees(/the\s+change\s+was\s+undone/)
    expect(await mtu()).to.equal(undefined)
  })

  it('a change is not reported as kept if the watchdog has already undone it', async () => {
    process.kill(childOf(await changeMtu()), 'SIGTERM')
    expect(await logged()).to.contain('the change was undone')
    session.type('y\r')
    expect(await session.exited).to.equal(11)
  })

  it('a confirmed change is kept', async () => {
    await changeMtu()
    session.type('y\r')
    expect(await session.exited).to.equal(0)
    expect(await logged()).to.contain('the change was confirmed')
    expect(await mtu()).to.equal(1400)
  })
})
