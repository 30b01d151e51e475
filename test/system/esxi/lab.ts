import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {Runtime} from '../../../src/cli/process/runtime.js'
import {systemClock} from '../../../src/domain/time/clock.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand, type RunningCommand, type RunOutcome} from '../../helpers/cli/run-command.js'
import type {DiskLayer} from './disks.js'
import type {HostModel} from './host.js'
import {EsxiProxy} from './proxy.js'
import {PASSWORD} from './simulator.js'

/** An installation of the autopilot with the service `web` on an ESXi host. Each test has an empty host and a new installation. */
export class EsxiLab {
  proxy!: EsxiProxy
  folder!: ConfigFolder
  /** The pauses that the commands have asked for, in ms. They last only 1 ms. */
  readonly pauses: number[] = []

  /** Registers the hooks in the current suite. */
  constructor() {
    before(async () => (this.proxy = await EsxiProxy.start()))
    after(() => this.proxy.stop())
    beforeEach(() => {
      this.folder = new ConfigFolder()
      this.folder.write('password', PASSWORD)
      this.pauses.length = 0
      this.configure()
    })
    afterEach(async () => {
      this.folder.remove()
      await this.proxy.sdk.expireSessions()
      await this.host.clear()
      this.proxy.reset()
    })
  }

  get host(): HostModel {
    return this.proxy.host
  }

  at(name: string): string {
    return path.join(this.folder.path, name)
  }

  configure(service: object = {}, {backup = {}, host = {}}: {backup?: object; host?: object} = {}): void {
    const {address, fingerprint} = this.proxy
    const config = {
      backup: {root: this.at('backups'), backend: 'files', compression: false, export_cluster: false, ...backup},
      esxi_hosts: [{name: 'esx1', address, fingerprint, password_file: this.at('password'), ...host}],
      monitoring: {failure_threshold: 1, timeout: '2m'},
      services: [{name: 'web', type: 'esxi', ...service}],
    }
    this.folder.write('homelab-autopilot.yaml', JSON.stringify(config))
  }

  start(line: string | readonly string[], runtime: Partial<Runtime> = {}): RunningCommand {
    const sleep: Runtime['sleep'] = (milliseconds, signal) => {
      this.pauses.push(milliseconds)
      return systemClock.sleep(1, signal)
    }

    const argv = ['autopilot', ...(typeof line === 'string' ? line.split(' ') : line), '--json']
    return runCommand(argv, {configDir: this.folder.path, env: {HOME: this.folder.path}, runtime: {sleep, ...runtime}})
  }

  /** Runs a command, and checks its exit code and that it has not printed the password. */
  async run(line: string | readonly string[], exitCode = 0, runtime: Partial<Runtime> = {}): Promise<RunOutcome> {
    const outcome = await this.start(line, runtime)
    const output = outcome.stdout + outcome.stderr
    expect(outcome.exitCode, `${String(line)}\n${output}`).to.equal(exitCode)
    expect(output).not.to.contain('c0rrect')
    return outcome
  }

  /** Runs a command that fails, and returns all of its output. */
  async fails(line: string | readonly string[], exitCode: number): Promise<string> {
    const {stderr, stdout} = await this.run(line, exitCode)
    return stdout + stderr
  }

  // oxlint-disable-next-line typescript/no-explicit-any -- tests look into it field by field
  async backUp(): Promise<any> {
    return (await this.run('backup run web')).json().results[0]
  }

  /** The stored archives of the service. */
  get archives(): string[] {
    const folder = this.at('backups/web')
    const names = fs.existsSync(folder) ? fs.readdirSync(folder) : []
    return names.filter((name) => name.endsWith('.tar')).map((name) => path.join(folder, name))
  }

  /** Saves what a guest sees on a disk now, as read by qemu-img. */
  image({file}: DiskLayer, name = 'original.raw'): string {
    execFileSync('qemu-img', ['convert', '-f', 'vmdk', '-O', 'raw', file, this.at(name)])
    return this.at(name)
  }
}

/** Lets `qemu-img compare` judge a restored disk. */
export function expectSameDisk(image: string, descriptor: string): void {
  const output = execFileSync('qemu-img', ['compare', '-f', 'raw', '-F', 'vmdk', image, descriptor], {encoding: 'utf8'})
  expect(output).to.equal('Images are identical.\n')
}

/** Returns the disk space that a file uses. */
export const allocatedBytes = (file: string): number => fs.statSync(file).blocks * 512
