import {expect} from 'chai'
import {Hints} from '../../../../src/cli/output/hints.js'
import {Interruption} from '../../../../src/cli/terminal/interruption.js'
import {ConnectionNotes, waitOptionsFrom} from '../../../../src/cli/terminal/wait-options.js'
import {failure} from '../../../../src/domain/failure.js'

describe('ConnectionNotes', () => {
  const lost = failure('unreachable', 'no answer in time')
  let said: string[]
  let notes: ConnectionNotes
  beforeEach(() => {
    said = []
    notes = new ConnectionNotes((text) => said.push(text))
  })

  it('says once that the server is silent, and once that it answers again', () => {
    const [first, second] = [notes.slow(10), notes.slow(10)]
    expect(said).to.deep.equal(['no response from the server for 10 seconds, still waiting'])
    first(true)
    expect(said).to.have.length(1)
    second(true)
    expect(said.slice(1)).to.deep.equal(['the server is responding again'])
    notes.slow(10)
    expect(said).to.have.length(3)
  })

  it('does not say it again when the silence becomes a lost connection', () => {
    const end = notes.slow(10)
    end(false)
    notes.notify('task', lost)
    notes.slow(10)(false)
    expect(said).to.have.length(1)
    notes.notify('task', undefined)
    expect(said.slice(1)).to.deep.equal(['the server is responding again'])
  })
})

describe('waiting for a task', () => {
  const options = (flags: Parameters<typeof waitOptionsFrom>[0], isTTY = false) => {
    const said: string[] = []
    const say = (...text: unknown[]) => void said.push(text.join(' '))
    const interruption = new Interruption()
    const wait = waitOptionsFrom(flags, {
      hints: new Hints('linux'),
      runtime: {now: () => 1000, stderr: {isTTY}} as never,
      interruption,
      progress: {update: say} as never,
      connection: new ConnectionNotes(say),
      onWarning: say,
    })
    return {interruption, said, wait}
  }

  it('a task wait times out after 30 minutes, or as the flags specify', () => {
    expect(options({}).wait).to.include({deadline: 1_801_000}).and.not.to.have.property('pollIntervalMs')
    expect(options({timeout: 0, 'poll-interval': 5}).wait).to.include({deadline: 1000, pollIntervalMs: 5})
  })

  it('steps are always reported, but percentages only on a terminal', () => {
    const {said, wait} = options({}, true)
    wait.onStep?.({text: 'copy', fraction: 0.5, detail: '1 GiB'})
    expect(said).to.deep.equal(['copy 0.5 1 GiB'])
    expect([wait.stepsOnly, options({}).wait.stepsOnly]).to.deep.equal([false, true])
  })

  it('an interruption names the running task', () => {
    const {interruption, wait} = options({})
    wait.onTask?.(undefined)
    wait.onTask?.('UPID:a:')
    expect(interruption.running).to.deep.equal(['UPID:a:'])
    wait.onTask?.(undefined)
    expect(interruption.running).to.deep.equal([])
  })
})
