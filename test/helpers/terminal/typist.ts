import type {RawStreams} from '../../../src/cli/process/runtime.js'

/** A simulated user who types each input after the expected output appears. */
export class Typist implements RawStreams {
  isTerminal = true
  shown = ''
  isRaw = false
  pauses = 0
  #take: ((bytes: Uint8Array | undefined) => Promise<void>) | undefined
  #seen = 0
  readonly #script: [wait: string, then: string | undefined][]

  constructor(...script: [wait: string, then: string | undefined][]) {
    this.#script = script
  }

  raw(): () => void {
    this.isRaw = true
    return () => {
      this.isRaw = false
    }
  }

  get isListening(): boolean {
    return this.#take !== undefined
  }

  onInput(take: (bytes: Uint8Array | undefined) => Promise<void>): () => void {
    this.#take = take
    this.#answerPrompts()
    return () => {
      this.#take = undefined
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    this.shown += Buffer.from(bytes).toString('utf8')
    this.pauses++
    return new Promise((resolve) => {
      setImmediate(() => {
        this.#answerPrompts()
        resolve()
      })
    })
  }

  size(): {columns: number; rows: number} {
    return {columns: 90, rows: 33}
  }

  onResize(): () => void {
    return () => {}
  }

  async sees(text: string): Promise<void> {
    while (!this.shown.includes(text)) await new Promise(setImmediate)
  }

  #answerPrompts(): void {
    const [next] = this.#script
    if (!next || !this.#take) return

    const at = this.shown.indexOf(next[0], this.#seen)
    if (at === -1) return

    this.#seen = at + next[0].length
    this.#script.shift()
    void this.#take(next[1] === undefined ? undefined : Buffer.from(next[1]))
    this.#answerPrompts()
  }
}
