import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import {createInterface} from 'node:readline'

const LOGIN = {user: 'homelab', password: 'rest-secret'}

/** `rclone serve restic` for one repository in a folder. */
export class RestServer {
  /** The requests that the server has received: `DELETE /locks/1a2b`. */
  readonly requests: string[] = []
  #process: ChildProcess | undefined

  private constructor(
    readonly folder: string,
    readonly port: number,
  ) {}

  static async start(folder: string, {isAppendOnly = true} = {}): Promise<RestServer> {
    fs.mkdirSync(folder, {recursive: true})
    const server = new RestServer(folder, await freePort())
    await server.restart({isAppendOnly})
    return server
  }

  /** The value for `repository` in the config file, with the login. */
  get repository(): string {
    return `rest:http://${LOGIN.user}:${LOGIN.password}@127.0.0.1:${this.port}/`
  }

  async restart({isAppendOnly = true} = {}): Promise<void> {
    await this.stop()
    const options = [`--addr=127.0.0.1:${this.port}`, `--user=${LOGIN.user}`, `--pass=${LOGIN.password}`]
    // With its cache, rclone would not notice what a test changes in the folder.
    const args = ['serve', 'restic', '-vv', '--config=', '--cache-objects=false', ...options, this.folder]
    const child = spawn('rclone', isAppendOnly ? [...args, '--append-only'] : args, {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    this.#process = child
    await new Promise<void>((resolve, reject) => {
      child.once('error', reject).once('exit', () => reject(new Error('rclone has ended')))
      createInterface({input: child.stderr}).on('line', (line) => {
        if (line.includes('Serving restic REST API')) resolve()

        const [request] = /\b(?:DELETE|GET|HEAD|POST) \/\S*/.exec(line) ?? []
        if (request !== undefined) this.requests.push(request)
      })
    })
  }

  async stop(): Promise<void> {
    const child = this.#process
    this.#process = undefined
    if (child?.kill('SIGKILL') === true) await once(child, 'close')
  }
}

async function freePort(): Promise<number> {
  const listener = net.createServer().listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const {port} = listener.address() as net.AddressInfo
  await once(listener.close(), 'close')
  return port
}
