import {spawnSync} from 'node:child_process'
import type {RawStreams} from './runtime.js'

/** Resets terminal settings that a program may have left behind: a hidden cursor, mouse reports, bracketed paste, keypad keys, colours. */
const SOFT_RESET =
  '\u001B[?25h\u001B[?1000l\u001B[?1002l\u001B[?1003l\u001B[?1006l\u001B[?2004l\u001B[?1l\u001B>\u001B[0m'

/** The streams of the current process. */
export function processStreams(platform = process.platform): RawStreams {
  const {stdin} = process
  return {
    isTerminal: Boolean(stdin.isTTY),
    raw() {
      if (!stdin.isTTY) return () => {}

      // Node's raw mode still converts line feeds, which breaks full-screen programs.
      const enter = (): void => {
        stdin.setRawMode(true)
        if (platform !== 'win32') spawnSync('stty', ['-opost'], {stdio: ['inherit', 'ignore', 'ignore']})
      }

      // After the process was suspended and resumed, the shell has changed the terminal's settings.
      const again = (): void => {
        stdin.setRawMode(false)
        enter()
      }

      enter()
      process.on('SIGCONT', again)
      return () => {
        process.off('SIGCONT', again)
        stdin.setRawMode(false)
        if (process.stdout.isTTY) process.stdout.write(SOFT_RESET)
      }
    },
    onInput(take) {
      let listening = true
      const onData = (bytes: Buffer): void => {
        stdin.pause()
        // Do not wait for keys that are no longer needed.
        void take(bytes).finally(() => listening && stdin.resume())
      }

      const onEnd = (): void => void take(undefined)
      stdin.on('data', onData)
      stdin.on('end', onEnd)
      stdin.resume()
      return () => {
        stdin.off('data', onData)
        stdin.off('end', onEnd)
        listening = false
        stdin.pause()
      }
    },
    write(bytes) {
      const {stdout} = process
      if (stdout.write(bytes)) return undefined
      return new Promise((resolve) => {
        stdout.once('drain', () => resolve())
        stdout.once('close', () => resolve())
      })
    },
    size() {
      const screen = screenOf()
      // Some pseudo-terminals have no size.
      return screen === undefined || screen.columns === 0 || screen.rows === 0
        ? undefined
        : {columns: screen.columns, rows: screen.rows}
    },
    onResize(changed) {
      const screen = screenOf()
      screen?.on('resize', changed)
      return () => screen?.off('resize', changed)
    },
  }
}

/** The stream of the terminal: stdout, or stderr if stdout is redirected. */
function screenOf(): NodeJS.WriteStream | undefined {
  return [process.stdout, process.stderr].find((stream) => stream.isTTY)
}
