import {type CommandResult, failed, type Machine, NotSimulated, runInShell, type Shell} from '../system/shell.js'
import type {Tty} from './tty.js'

/** Bash switches bracketed paste on while it reads a line. */
const PASTE_ON = '\u001B[?2004h'
const PASTE_OFF = '\u001B[?2004l\r'
const NOT_FOUND = 127

/** The console of a container with `cmode=shell`: a root shell without a login, with the same programs as `pct exec`. */
export async function rootShell(tty: Tty, machine: Machine): Promise<void> {
  const shell: Shell = {
    machine: {...machine, run: (words, input) => orNotFound(() => machine.run(words, input))},
    args: ['bash'],
    variables: new Map([['?', '0']]),
  }
  for (;;) {
    tty.write(`${PASTE_ON}root@${machine.name}:/# `)
    const line = await tty.read()
    tty.write(PASTE_OFF)
    if (line.kind !== 'text') continue

    const script = Buffer.from(line.text).toString('latin1')
    const {stderr, stdout} = orNotFound(() => runInShell(shell, script, () => ''))
    tty.write(Buffer.from(stdout + stderr, 'latin1').toString())
  }
}

function orNotFound(run: () => CommandResult): CommandResult {
  try {
    return run()
  } catch (error) {
    if (!(error instanceof NotSimulated)) throw error
    return failed(`the simulator cannot ${error.message}`, NOT_FOUND)
  }
}
