import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {lacksControlSocket, SSH_FAILED} from '../../../domain/shell/ssh-messages.js'

/** How long a connection stays open without a command. Its logins are then too rare for a rule such as `ufw limit`. */
const IDLE_MS = 30_000
/** How long a command may take to start before its host is suspected. With `RETRY_SECONDS`, the usual ConnectTimeout. */
const SUSPECT_MS = 3000
const RETRY_SECONDS = 7
/** How long a slow host that has just accepted a new login is trusted. */
const TRUST_MS = 60_000

/**
 * Shell script that ends the connection in the folder $0 when its input ends, which also happens if the autopilot is
 * killed. In that case, it first leaves time for paused containers to resume.
 */
const CLOSER = `read -r line || sleep 15
[ ! -S "$0/socket" ] || ssh -S "$0/socket" -O exit localhost
rm -rf "$0"`

type Environment = Readonly<Record<string, string | undefined>>

/** The arguments of ssh that come before the remote command: options, `--` and the destination. */
type Login = readonly string[]

interface SshEnd {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** A command that runs over a shared connection. */
export interface SshSession {
  /** The options that make ssh use the connection. */
  readonly options: readonly string[]
  /** Call it when the first output shows that the command has started. */
  started(): void
  /** Call it when the command has ended. */
  end(): void
}

/**
 * Keeps one OpenSSH connection (`ControlMaster`) for each host, port, user and key, until it has been idle for 30
 * seconds. Where sharing is impossible, each command logs in by itself.
 */
export class SshConnections {
  readonly #current = new Map<string, Connection>()
  /** Also has connections that were replaced, but still carry commands. */
  readonly #all = new Set<Connection>()

  /**
   * Creates a pool without connections.
   * @param parent the folder for sockets. Not TMPDIR, because the path of a socket is limited to about 100 bytes.
   */
  constructor(
    private readonly environment: Environment,
    private readonly parent = '/tmp',
  ) {}

  /** Logs in unless there is a connection. Returns the error of ssh if the login has failed. */
  connect(login: Login): Promise<string | undefined> {
    return this.#connectionOf(login).loginError
  }

  /**
   * Registers a command. Returns undefined if it must log in by itself.
   * @param onUnreachable called with the error of ssh if the command does not start, and a new login fails too. A dead
   * connection would otherwise hold the command for a minute, until its keepalives give up.
   */
  session(login: Login, onUnreachable: (error: string) => void): SshSession | undefined {
    const connection = this.#connectionOf(login)
    if (connection.socket === undefined) return undefined

    let isWaiting = true
    const checkHost = async (): Promise<void> => {
      const error = await this.#renewed(login, connection).loginError
      if (error !== undefined && isWaiting) onUnreachable(error)
    }

    const timer = setTimeout(() => void checkHost(), SUSPECT_MS)
    const started = (): void => {
      isWaiting = false
      clearTimeout(timer)
    }

    const release = connection.hold()
    const end = (): void => {
      started()
      release()
    }

    return {options: ['-oControlMaster=no', `-oControlPath=${connection.socket}`], started, end}
  }

  /** Ends the connections, and removes their sockets. One that still carries a command ends with this process. */
  async close(): Promise<void> {
    const unused = [...this.#all].filter((connection) => !connection.hasCommands())
    await Promise.all(unused.map((connection) => connection.close()))
  }

  #connectionOf(login: Login): Connection {
    const known = this.#current.get(login.join('\0'))
    return known?.isUsable() ? known : this.#open(login, [])
  }

  /** Returns a connection that is newer than a suspected one, unless that one has just passed the same test. */
  #renewed(login: Login, suspect: Connection): Connection {
    const known = this.#current.get(login.join('\0'))
    if (known?.isUsable() && (known !== suspect || known.isTrusted)) return known

    const renewed = this.#open(login, [`-oConnectTimeout=${RETRY_SECONDS}`])
    renewed.isTrusted = true
    setTimeout(() => (renewed.isTrusted = false), TRUST_MS).unref()
    return renewed
  }

  #open(login: Login, options: readonly string[]): Connection {
    const connection = new Connection([...options, ...login], this.environment, this.parent, () =>
      this.#all.delete(connection),
    )
    this.#all.add(connection)
    this.#current.set(login.join('\0'), connection)
    return connection
  }
}

/** One attempt to share a login. If the attempt has shown that sharing is impossible, it has no socket. */
class Connection {
  /** Resolves when the attempt has ended: to the error of ssh if the login has failed. */
  readonly loginError: Promise<string | undefined>
  socket: string | undefined
  isTrusted = false
  readonly #closing = new AbortController()
  #removeSocket: (() => Promise<unknown>) | undefined
  #closed: Promise<void> | undefined
  #users = 0
  #idleTimer: NodeJS.Timeout | undefined

  constructor(
    login: Login,
    private readonly environment: Environment,
    parent: string,
    private readonly onClosed: () => void,
  ) {
    const release = this.hold()
    this.loginError = this.#logIn(login, parent).finally(release)
    // A failure is not remembered: the host may be back for the next command.
    void this.loginError.then((error) => (error === undefined ? undefined : this.close()))
  }

  /** False if the connection was closed, or lost: ssh then removes its socket. */
  isUsable(): boolean {
    return this.#closed === undefined && (this.socket === undefined || fs.existsSync(this.socket))
  }

  hasCommands(): boolean {
    return this.socket !== undefined && this.#users > 0
  }

  /** Keeps the connection open until the returned function is called. */
  hold(): () => void {
    clearTimeout(this.#idleTimer)
    this.#users++
    return () => {
      if (--this.#users === 0) this.#idleTimer = setTimeout(() => void this.close(), IDLE_MS).unref()
    }
  }

  close(): Promise<void> {
    this.#closing.abort()
    this.#closed ??= this.loginError.then(() => this.#removeSocket?.()).then(this.onClosed)
    return this.#closed
  }

  async #logIn(login: Login, parent: string): Promise<string | undefined> {
    // With a ControlPath, the user shares connections already. Without ControlMaster, this ssh is not OpenSSH.
    const {stdout: config} = await this.#ssh(['-G', ...login, 'true'])
    if (!/^controlmaster /m.test(config) || /^controlpath /m.test(config)) return undefined

    const folder = await fs.promises.mkdtemp(path.join(parent, 'homelab-ssh-')).catch(() => undefined)
    if (folder === undefined) return undefined

    this.#startCloser(folder)
    const socket = path.join(folder, 'socket')
    // ControlPersist matters only if the closer is killed too.
    const options = ['-f', '-N', '-oControlMaster=yes', '-oControlPersist=45', `-oControlPath=${socket}`]
    const {code, stderr} = await this.#ssh([...options, ...login])
    if (code === 0) this.socket = socket

    return code === SSH_FAILED && !lacksControlSocket(stderr) ? stderr.trimEnd() : undefined
  }

  #startCloser(folder: string): void {
    // In a process group of its own, the script survives a signal to the autopilot's whole group.
    const closer = spawn('/bin/sh', ['-c', CLOSER, folder], {
      detached: true,
      env: this.environment,
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    const ended = once(closer, 'close').catch(() => {})
    closer.stdin.on('error', () => {})
    closer.unref()
    this.#removeSocket = () => {
      closer.ref()
      closer.stdin.end('close\n')
      return ended
    }
  }

  #ssh(args: readonly string[]): Promise<SshEnd> {
    const env = {...this.environment, LC_ALL: 'C'}
    // Detached, so that Ctrl-C does not end the connection's proxy before the cleanup has run.
    const child = spawn('ssh', args, {
      detached: true,
      env,
      signal: this.#closing.signal,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const output = {stdout: '', stderr: ''}
    child.stdout.setEncoding('utf8').on('data', (text: string) => (output.stdout += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (output.stderr = (output.stderr + text).slice(-4096)))
    return new Promise((resolve) => {
      const end = (code: number | null): void => {
        child.stdout.destroy()
        child.stderr.destroy()
        resolve({code, ...output})
      }

      child.on('error', () => end(null)).on('close', end)
      // Before OpenSSH 8.5, the connection keeps the pipes open in the background.
      if (args.includes('-f')) child.on('exit', (code) => code === 0 && end(code))
    })
  }
}
