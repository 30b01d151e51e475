import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {parse, stringify} from 'yaml'
import {runCommand, type RunOutcome} from '../cli/run-command.js'
import type {TestImage} from '../programs/docker.js'
import {UnraidServer} from './unraid-server.js'
import {CSRF_TOKEN} from './unraid-state.js'

export const HOST = 'root@tower'
/** No output and no alert may contain it. */
export const PASSWORD = 'hunter2-in-a-template'

/** Returns an image that refuses data that a later version has migrated. */
export function release(version: number, then = 'exec /busybox sleep 1000'): TestImage {
  return {version: String(version), runs: `[ ! -e /config/migrated ] || exit 1; ${then}`}
}

/** Runs the commands of the autopilot against an `UnraidServer`, and receives their alerts. */
export class UnraidLab {
  readonly server = new UnraidServer()
  readonly alerts: {title: string; text: string}[] = []
  /** The services that `discover` has found. */
  found: {name: string}[] = []
  /** The folder with the config file, the state and the backups. */
  home = ''
  readonly #receiver = http.createServer((request, response) => {
    void text(request).then((body) => {
      this.alerts.push(JSON.parse(body) as {title: string; text: string})
      response.end()
    })
  })

  async start(): Promise<void> {
    await once(this.#receiver.listen(0, '127.0.0.1'), 'listening')
    await this.server.start()
  }

  async stop(): Promise<void> {
    this.#receiver.close()
    await this.server.stop()
  }

  /** Starts with a new installation of the autopilot, and a healthy array. */
  reset(): void {
    this.home = fs.mkdtempSync(this.server.docker.at('home-'))
    this.server.setState()
    this.server.takeCalls()
    this.alerts.length = 0
  }

  async discover(): Promise<void> {
    this.reset()
    await this.homelab(`init --host ${HOST} --root ${this.home}/backups --yes`)
    this.found = (parse(fs.readFileSync(this.#file, 'utf8')) as {services: {name: string}[]}).services
  }

  async homelab(line: string, exitCode = 0): Promise<RunOutcome> {
    const {home} = this
    const env = {...this.server.env, HOME: home, XDG_STATE_HOME: `${home}/state`, XDG_CACHE_HOME: `${home}/cache`}
    const outcome = await runCommand(['autopilot', ...line.split(' ')], {configDir: home, env})
    const output = outcome.stdout + outcome.stderr
    expect(outcome.exitCode, `${line}\n${output}`).to.equal(exitCode)
    for (const secret of [PASSWORD, CSRF_TOKEN]) expect(output + JSON.stringify(this.alerts)).not.to.contain(secret)
    return outcome
  }

  /** Writes a config file with the server, and with services that `discover` has found or that are given in full. */
  configure(services: Readonly<Record<string, object>>, backup: object = {}): void {
    const settings = {
      backup: {root: path.join(this.home, 'backups'), backend: 'files', export_cluster: false, ...backup},
      monitoring: {failure_threshold: 1, timeout: '2m'},
      notifications: [{type: 'webhook', url: `http://127.0.0.1:${(this.#receiver.address() as AddressInfo).port}/`}],
      services: Object.entries({tower: {}, ...services}).map(([name, more]) => ({
        name,
        host: HOST,
        ...this.found.find((service) => service.name === name),
        ...more,
      })),
    }
    fs.writeFileSync(this.#file, stringify(settings), {mode: 0o600})
  }

  /** Returns the titles of the alerts since the last call. */
  takeTitles(): string[] {
    return this.alerts.splice(0).map(({title}) => title)
  }

  /** Returns the image version and the status of a container: `1 running`. */
  stateOf(container: string): string {
    const format = '{{index .Config.Labels "org.opencontainers.image.version"}} {{.State.Status}}'
    return this.server.run(`docker container inspect --format '${format}' ${container}`)
  }

  get #file(): string {
    return path.join(this.home, 'homelab-autopilot.yaml')
  }
}
