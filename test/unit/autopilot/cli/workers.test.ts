import {EventEmitter} from 'node:events'
import {PassThrough} from 'node:stream'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {Workers, type WorkerMessage} from '../../../../src/autopilot/cli/workers.js'
import type {OwnProcess} from '../../../../src/cli/process/detached.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'

const ORDER = {kind: 'backup', run: 'run-1', isScheduled: true} as const
const SNAPSHOT = {file: 'lab.yaml', text: 'password: secret', services: [], timeZone: 'UTC'}
const HELLO = {type: 'hello', version: '1.0.0'} as const

/** Executes a run in a worker that sends these messages, and then exits. */
async function executeWith(messages: readonly WorkerMessage[], killedBy: string | null = null) {
  const [stdin, stdout] = [new PassThrough(), new PassThrough()]
  stdout.end(messages.map((message) => `${JSON.stringify(message)}\n`).join(''))
  const child = Object.assign(new EventEmitter(), {stdin, stdout}) as unknown as OwnProcess
  stdin.once('finish', () => child.emit('close', 1, killedBy))
  const log: string[] = []
  const reporter = {log: (line: string) => void log.push(line), deliver: async () => log.push('(delivery)')}
  const workers = new Workers({version: '1.0.0', start: async () => child})
  const end = await workers.execute(
    ORDER,
    {...DEFAULTS, snapshot: () => SNAPSHOT},
    new AbortController().signal,
    reporter,
  )
  return {end, log, input: await text(stdin)}
}

describe("the daemon's side of a worker", () => {
  it('a worker gets its run and settings through its input, and the daemon logs its lines and sends its alerts', async () => {
    const {end, input, log} = await executeWith([
      HELLO,
      {type: 'begun'},
      {type: 'log', text: '1 ok'},
      {type: 'alerts'},
      {type: 'ended'},
    ])

    expect(JSON.parse(input)).to.deep.equal({order: ORDER, snapshot: SNAPSHOT})
    expect({end, log}).to.deep.equal({end: {type: 'ended'}, log: ['1 ok', '(delivery)']})
  })

  it('a worker of another version gets no run', async () => {
    const {end, input} = await executeWith([{...HELLO, version: '1.1.0'}])

    expect(input).to.equal('')
    expect(end).to.have.property('reason').that.contains('1.1.0 is installed')
  })

  it('a worker that is killed while it starts has crashed', async () => {
    expect((await executeWith([HELLO], 'SIGKILL')).end).to.deep.equal({
      type: 'crashed',
      cause: 'was killed by SIGKILL, probably because it ran out of memory',
    })
  })

  it('a worker that cannot start or open the database leaves the run to the daemon', async () => {
    expect((await executeWith([])).end.type).to.equal('unavailable')
    expect((await executeWith([HELLO, {type: 'error', text: 'disk full'}])).end).to.deep.equal({
      type: 'unavailable',
      reason: 'disk full',
    })
  })
})
