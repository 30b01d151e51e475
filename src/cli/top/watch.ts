import type {RawStreams} from '../process/runtime.js'
import {press, withSample, type ForegroundCommand, type Sample, type TopState} from './state.js'
import {topLines} from './view.js'

const EVERY_MS = 2000
const ENTER_SCREEN = '\u001B[?1049h\u001B[?25l'
const LEAVE_SCREEN = '\u001B[?25h\u001B[?1049l'
/** Escape sequences of keys, or single characters. */
const KEY = /\u001B\[\d*~|\u001B\[[A-Z]|[^]/gu

interface Watched {
  readonly state: TopState
  /** A command to run before the screen is redrawn; undefined at the end. */
  readonly errand?: ForegroundCommand | 'suspend'
}

/** Shows the cluster until a key ends it or starts another command, or the signal is aborted. */
export async function watch(
  first: TopState,
  streams: RawStreams,
  {
    paint,
    read,
    signal,
    sleep,
  }: {
    readonly paint: Parameters<typeof topLines>[2]
    read(): Promise<Sample | string>
    readonly signal: AbortSignal
    sleep(ms: number, signal: AbortSignal): Promise<void>
  },
): Promise<Watched> {
  let state = first
  const over = new AbortController()
  const ended = AbortSignal.any([signal, over.signal])
  let errand: ForegroundCommand | 'suspend' | undefined
  const draw = (): void => {
    const lines = topLines(state, streams.size() ?? {columns: 80, rows: 24}, paint)
    void streams.write(Buffer.from(`\u001B[H${lines.map((line) => `${line}\u001B[K`).join('\r\n')}\u001B[J`))
  }

  const restore = streams.raw()
  const unsubscribe = [
    streams.onResize(draw),
    streams.onInput(async (bytes) => {
      for (const key of bytes === undefined ? ['q'] : (Buffer.from(bytes).toString('utf8').match(KEY) ?? [])) {
        const next = press(state, key)
        if (typeof next === 'string' || 'id' in next) {
          errand = next === 'quit' ? undefined : next
          return over.abort('pressed')
        }

        state = next
      }

      draw()
    }),
  ]
  void streams.write(Buffer.from(ENTER_SCREEN))
  try {
    draw()
    while (!ended.aborted) {
      await sleep(EVERY_MS, ended)
      if (ended.aborted) break

      const sample = await read()
      state = typeof sample === 'string' ? {...state, problem: sample} : withSample(state, sample)
      draw()
    }
  } finally {
    for (const end of unsubscribe) end()

    restore()
    void streams.write(Buffer.from(LEAVE_SCREEN))
  }

  return {state, ...(errand !== undefined && {errand})}
}

/** Stops this process, as Ctrl-Z does in a shell. */
export function suspend(): void {
  process.kill(process.pid, 'SIGTSTP')
}
