import {PassThrough} from 'node:stream'
import {expect} from 'chai'
import {processStreams} from '../../../../src/cli/process/raw-streams.js'

type Name = 'stderr' | 'stdin' | 'stdout'

/** Streams in the place of those of the process while something runs. */
async function withStreams(streams: Partial<Record<Name, object>>, run: () => Promise<void> | void): Promise<void> {
  const names = Object.keys(streams) as Name[]
  const own = names.map((name) => Object.getOwnPropertyDescriptor(process, name)!)
  for (const name of names) Object.defineProperty(process, name, {configurable: true, value: streams[name]})

  try {
    await run()
  } finally {
    for (const [at, name] of names.entries()) Object.defineProperty(process, name, own[at]!)
  }
}

describe('console streams', () => {
  it('a raw terminal passes every key unchanged, and is reset afterwards', async () => {
    const modes: boolean[] = []
    const keyboard = Object.assign(new PassThrough(), {isTTY: true, setRawMode: (on: boolean) => void modes.push(on)})
    const screen = Object.assign(new PassThrough(), {isTTY: true})
    await withStreams({stdin: keyboard, stdout: screen}, () => {
      const streams = processStreams()
      const restore = streams.raw()
      // A shell that continues a stopped program has changed the terminal.
      process.emit('SIGCONT')
      expect([streams.isTerminal, ...modes]).to.deep.equal([true, true, false, true])
      restore()
      process.emit('SIGCONT')
      expect(modes.slice(3)).to.deep.equal([false])
    })
    expect(String(screen.read())).to.match(/^\u001B\[\?25h/)
  })

  it('a pipe is not switched to raw mode', async () => {
    const screen = new PassThrough()
    await withStreams({stdin: new PassThrough(), stdout: screen}, () => {
      const streams = processStreams()
      streams.raw()()
      expect(streams.isTerminal).to.equal(false)
    })
    expect(screen.read()).to.equal(null)
  })

  it('input is delivered one chunk at a time, followed by its end', async () => {
    // Node 24 ignores pause() on a destroyed stream.
    const input = new PassThrough({autoDestroy: false})
    await withStreams({stdin: input}, async () => {
      const taken: (string | undefined)[] = []
      const settle: (() => void)[] = []
      const unsubscribe = processStreams().onInput((bytes) => {
        taken.push(bytes === undefined ? undefined : String(Buffer.from(bytes)))
        return new Promise((resolve) => settle.push(resolve))
      })
      const turn = () => new Promise(setImmediate)
      input.write('a')
      await turn()
      input.write('b')
      await turn()
      expect(taken).to.deep.equal(['a'])
      settle[0]?.()
      await turn()
      expect(taken).to.deep.equal(['a', 'b'])
      settle[1]?.()
      input.end()
      await turn()
      await turn()
      expect(taken).to.deep.equal(['a', 'b', undefined])
      unsubscribe()
      expect(input.isPaused()).to.equal(true)
    })
  })

  it('output waits for a slow terminal', async () => {
    const screen = new PassThrough({highWaterMark: 2})
    await withStreams({stdout: screen}, async () => {
      const streams = processStreams()
      expect(streams.write(Buffer.from('a'))).to.equal(undefined)
      const waiting = streams.write(Buffer.from('bcd'))
      expect(waiting).to.be.a('promise')
      screen.resume()
      await waiting
    })
  })

  it('the terminal size is read from any stream that has one', async () => {
    const screen = (columns: number, rows: number) => Object.assign(new PassThrough(), {isTTY: true, columns, rows})
    const pipe = new PassThrough()
    const [wide, narrow] = [screen(120, 40), screen(80, 24)]
    for (const [stdout, stderr, size] of [
      [wide, narrow, {columns: 120, rows: 40}],
      [pipe, narrow, {columns: 80, rows: 24}],
      [pipe, pipe, undefined],
      // Some pseudo-terminals have none.
      [screen(0, 24), narrow, undefined],
      [screen(80, 0), narrow, undefined],
    ] as const) {
      await withStreams({stdout, stderr}, () => {
        expect(processStreams().size()).to.deep.equal(size)
      })
    }

    let changes = 0
    await withStreams({stdout: wide}, () => {
      const unsubscribe = processStreams().onResize(() => changes++)
      wide.emit('resize')
      unsubscribe()
      wide.emit('resize')
    })
    expect(changes).to.equal(1)
  })
})
