import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {RunOptions, RunOutcome} from '../cli/run-command.js'
import type {TestCluster} from '../proxmox/cluster.js'

/** A folder of resource files with its own configuration and history, and the commands that work on it. */
export class ResourceFolder {
  readonly #root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-resources-'))
  readonly path = path.join(this.#root, 'cluster')
  readonly configDir = path.join(this.#root, 'config')

  constructor(public cluster: TestCluster) {
    fs.mkdirSync(this.path)
    fs.mkdirSync(this.configDir, {mode: 0o700})
  }

  write(name: string, text: string): this {
    fs.mkdirSync(path.dirname(path.join(this.path, name)), {recursive: true})
    fs.writeFileSync(path.join(this.path, name), text)
    return this
  }

  read(name: string): string {
    return fs.readFileSync(path.join(this.path, name), 'utf8')
  }

  /** The options with which commands run next to the folder. */
  runOptions(env: RunOptions['env'] = {}): RunOptions {
    return {configDir: this.configDir, cwd: this.#root, env: {HOMELAB_POLL_INTERVAL: '5ms', ...env}}
  }

  /** Runs any command next to the folder, which is named `cluster`. */
  async run(argv: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<RunOutcome> {
    return this.cluster.run(argv, this.runOptions(env))
  }

  export(...argv: string[]): Promise<RunOutcome> {
    return this.run(['export', ...argv, '--to', 'cluster'])
  }

  diff(...argv: string[]): Promise<RunOutcome> {
    return this.run(['diff', '-f', 'cluster', ...argv])
  }

  apply(...argv: string[]): Promise<RunOutcome> {
    return this.run(['apply', '-f', 'cluster', '--yes', ...argv])
  }

  remove(): void {
    fs.rmSync(this.#root, {recursive: true, force: true})
  }
}

/** Runs something, and returns the write requests that it sent, as `PUT /storage/nas`. */
export async function writesDuring(cluster: TestCluster, run: () => Promise<unknown>): Promise<string[]> {
  const start = cluster.requests.length
  await run()
  const writes = cluster.requests.slice(start).filter(({method}) => method !== 'GET')
  return writes.map((request) => `${request.method} ${request.path}`)
}
