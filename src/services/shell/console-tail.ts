import {stripVTControlCharacters} from 'node:util'
import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {CONSOLE_LENGTH} from '../../domain/restore-test/boot-watch.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {Pve} from '../../repositories/pve.js'
import {ConsoleService, type ConsoleStreams} from './console.js'

const SHOWN_LINES = 20

/**
 * Collects the latest output of a VM's serial console until it is closed. Collects nothing if the VM has no serial
 * port, or if Proxmox VE does not let this login open the console.
 */
export class ConsoleTail {
  text = ''
  /** When the last output arrived, or else when the console was opened, in epoch ms. */
  lastOutputAt: number
  /** True if the console could not be opened, or if its connection has ended. */
  hasEnded = false
  /** Sends input. Does nothing until the console is connected. */
  press = async (_keys: Uint8Array): Promise<void> => {}
  private readonly end = new AbortController()
  private readonly session: ResultAsync<unknown, Failure>

  /** @param lastLine the text ends with this, if it appears */
  constructor(pve: Pve, vm: Guest, lastLine?: string) {
    this.lastOutputAt = awakeTime(pve.clock)
    const consoles = pve.service(ConsoleService)
    const decoder = new TextDecoder()
    const nothing = (): void => {}
    const streams: ConsoleStreams = {
      begin: () => nothing,
      onResize: () => nothing,
      size: () => undefined,
      onInput: (take) => {
        this.press = take
        return nothing
      },
      write: (bytes) => {
        let text = this.text + decoder.decode(bytes, {stream: true})
        if (lastLine !== undefined && text.includes(lastLine)) text = text.slice(0, text.indexOf(lastLine)) + lastLine

        this.text = text.slice(-CONSOLE_LENGTH)
        this.lastOutputAt = awakeTime(pve.clock)
        return undefined
      },
    }
    const request = {escape: undefined, lingerMs: 0, signal: this.end.signal}
    const markEnded = (): void => {
      this.hasEnded = true
    }

    this.session = consoles
      .openGuest(vm)
      .andThen((waiting) => consoles.attach(waiting, streams, request))
      .andTee(markEnded)
      .orTee(markEnded)
  }

  async close(): Promise<void> {
    this.end.abort()
    ignoreFailure(await this.session, 'a console that cannot be read only leaves the text empty')
  }
}

/** The last lines of console output, without terminal sequences. */
export function lastConsoleLines(text: string): string[] {
  return trimmedLines(stripVTControlCharacters(text)).slice(-SHOWN_LINES)
}
