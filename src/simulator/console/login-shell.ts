import {Hangup, type Tty} from './tty.js'

/** The simulated computer that a shell runs on. */
interface Machine {
  readonly hostname: string
  /** First line of the login prompt: `Debian GNU/Linux 12 dns tty1`. */
  readonly issue: string
  /** The output of `pveversion`; absent in a guest. */
  readonly pveversion?: string
}

/** The login prompt on the console of a container or VM. It accepts every name without a password, and returns after each logout. */
export async function getty(tty: Tty, machine: Machine): Promise<void> {
  for (;;) {
    tty.write(`\n${machine.issue}\n\n`)
    await login(tty, machine)
  }
}

/** A single login, as on the console of a node. */
export async function login(tty: Tty, machine: Machine): Promise<void> {
  const user = await askName(tty, machine)
  tty.write('Password: ')
  const password = await tty.read({hidden: true})
  tty.write('\n')
  if (password.kind === 'text') await shell(tty, machine, user)
}

/** A login shell with a handful of commands, until `exit` or Ctrl-D. */
export async function shell(tty: Tty, machine: Machine, user: string): Promise<void> {
  const root = user === 'root'
  for (;;) {
    tty.write(`${user}@${machine.hostname}:~${root ? '#' : '$'} `)
    const line = await tty.read()
    if (line.kind === 'interrupt') continue
    if (line.kind === 'end') {
      tty.write('logout\n')
      return
    }

    for (const command of line.text.split(';')) {
      const words = command.trim().split(/\s+/)
      if (words[0] === 'exit' || words[0] === 'logout') {
        tty.write('logout\n')
        return
      }

      await execute(tty, {machine, user, words, line: command.trim()})
    }
  }
}

async function askName(tty: Tty, {hostname}: Machine): Promise<string> {
  for (;;) {
    tty.write(`${hostname} login: `)
    const line = await tty.read()
    if (line.kind === 'text' && line.text.trim() !== '') return line.text.trim()
    if (line.kind !== 'text') tty.write('\n')
  }
}

interface Command {
  readonly machine: Machine
  readonly user: string
  readonly words: readonly string[]
  readonly line: string
}

async function execute(tty: Tty, {line, machine, user, words}: Command): Promise<void> {
  switch (words[0]) {
    case '': {
      return
    }

    case 'cat': {
      await cat(tty)
      return
    }

    case 'echo': {
      tty.write(`${line.slice('echo'.length).trim()}\n`)
      return
    }

    case 'hostname': {
      tty.write(`${machine.hostname}\n`)
      return
    }

    case 'pveversion': {
      tty.write(`${machine.pveversion ?? '-bash: pveversion: command not found'}\n`)
      return
    }

    case 'stty': {
      const {columns, rows} = tty.size ?? {columns: 0, rows: 0}
      tty.write(words[1] === 'size' ? `${rows} ${columns}\n` : 'usage: stty size\n')
      return
    }

    case 'whoami': {
      tty.write(`${user}\n`)
      return
    }

    default: {
      tty.write(`-bash: ${words[0]}: command not found\n`)
    }
  }
}

/** Repeats every line until Ctrl-D or Ctrl-C. */
async function cat(tty: Tty): Promise<void> {
  for (let line = await tty.read(); line.kind === 'text'; line = await tty.read()) tty.write(`${line.text}\n`)
}

/** A program that ends when its terminal does. */
export function untilHangup(program: Promise<void>): Promise<void> {
  return program.catch((error: unknown) => {
    if (!(error instanceof Hangup)) throw error
  })
}
