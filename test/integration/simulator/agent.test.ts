import {expect} from 'chai'
import {type Simulator, startSimulator} from '../../../src/simulator/start-simulator.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'

/** The VM db of the demo runs and has an agent. */
const AGENT = '/nodes/pve1/qemu/100/agent'

describe('the agent of a simulated guest over HTTPS', () => {
  let simulator: Simulator
  before(async () => {
    simulator = await startSimulator({fixture: 'demo', pveVersion: '8.4', speed: 'instant'})
  })
  afterEach(() => simulator.reset())
  after(() => simulator.stop())

  const ask = (verb: string, path: string, params = '') => clientOf(simulator).ask(verb, `${AGENT}/${path}`, params)

  it('the agent reports the exit of a program only once', async () => {
    const words = ['sh', '-c', 'echo healthy; exit 3'].map((word) => `command=${encodeURIComponent(word)}`)
    const {pid} = (await ask('POST', 'exec', words.join('&'))).data
    expect((await ask('GET', 'exec-status', `pid=${pid}`)).data).to.deep.equal({exited: 1, exitcode: 0})
    expect(await ask('GET', 'exec-status', `pid=${pid}`)).to.include({
      status: 500,
      message: "Agent error: Invalid parameter 'pid'\n",
    })
  })

  it('the agent gives no details for a missing program', async () => {
    const answer = await ask('POST', 'exec', 'command=/bin/echo+a+b')
    expect(answer).to.include({status: 596, reason: 'Broken pipe', text: ''})
    expect(answer.data).to.equal(undefined)
  })
})

describe('a simulated agent that refuses', () => {
  let simulator: Simulator
  before(async () => {
    simulator = await startSimulator({fixture: 'demo', pveVersion: '8.4', speed: 'instant'})
  })
  afterEach(() => simulator.reset())
  after(() => simulator.stop())

  const ask = (verb: string, path: string, params: Readonly<Record<string, string>> = {}) =>
    clientOf(simulator).ask(verb, `${AGENT}/${path}`, params)
  const refuse = (command: string, text?: string) =>
    simulator.faults.add({kind: 'agent-refusal', vmid: 100, command, ...(text !== undefined && {text})})

  it('a refusing agent returns its error in a successful response', async () => {
    await refuse('fsfreeze-freeze')
    const desc = 'Command guest-fsfreeze-freeze has been disabled: the command is not allowed'
    const answer = await ask('POST', 'fsfreeze-freeze')
    expect(answer.status).to.equal(200)
    expect(answer.data).to.deep.equal({result: {error: {class: 'CommandNotFound', desc}}})
    expect((await ask('POST', 'fsfreeze-status')).data.result).to.equal('thawed')
    const {supported_commands: commands} = (await ask('GET', 'info')).data.result
    const disabled = commands.filter(({enabled}: {enabled: boolean}) => !enabled)
    expect(disabled.map(({name}: {name: string}) => name)).to.deep.equal(['guest-fsfreeze-freeze'])
    await simulator.faults.clear()
    expect((await ask('POST', 'fsfreeze-freeze')).data.result).to.be.a('number')
  })

  it('a refusing agent fails the calls whose result Proxmox VE checks', async () => {
    await refuse('exec')
    await refuse('file-open')
    await refuse('set-user-password', 'child process has failed to set user password')
    const answers = await Promise.all([
      ask('POST', 'exec', {command: 'true'}),
      ask('GET', 'file-read', {file: '/etc/hostname'}),
      ask('POST', 'set-user-password', {username: 'root', password: 'sesame'}),
    ])
    expect(answers.map(({status, message}) => `${status} ${message}`)).to.deep.equal([
      '500 Agent error: Command guest-exec has been disabled: the command is not allowed\n',
      '500 Agent error: Command guest-file-open has been disabled: the command is not allowed\n',
      '500 Agent error: child process has failed to set user password\n',
    ])
  })

  it('a frozen agent refuses almost every command', async () => {
    await ask('POST', 'fsfreeze-freeze')
    const refused = await ask('GET', 'get-osinfo')
    expect(refused.data.result.error.desc).to.equal(
      'Command guest-get-osinfo has been disabled: the agent is in frozen state',
    )
    expect((await ask('POST', 'exec', {command: 'true'})).message).to.include('frozen state')
    expect((await ask('POST', 'ping')).data).to.deep.equal({result: {}})
    await ask('POST', 'fsfreeze-thaw')
    expect((await ask('GET', 'get-osinfo')).data.result).to.have.property('id')
  })
})

describe('a simulated error that is not ASCII', () => {
  let simulator: Simulator
  before(async () => {
    simulator = await startSimulator({fixture: 'recorded', speed: 'stepped'})
  })
  after(() => simulator.stop())

  it('a non-ASCII error is never sent, and the response breaks off after five seconds', async () => {
    let isOver = false
    const volume = 'local:backup/grün'
    const asking = clientOf(simulator).ask('GET', '/nodes/pve1/vzdump/extractconfig', {volume})
    void asking.finally(() => (isOver = true))
    const began = simulator.world.clock.nowMs()
    while (!isOver) await simulator.advance(0.1)
    expect(await asking).to.include({status: 596, reason: 'Broken pipe', text: ''})
    expect(simulator.world.clock.nowMs() - began).to.be.at.least(5000)
  })
})
