import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {runCommand, type RunningCommand} from '../cli/run-command.js'
import {alertChannel, type Site} from './back-to-ok.js'

/** An installation in a temporary folder, which backs up the folder `photos` to `main`. */
export class FolderSite implements Site {
  readonly service = 'photos'
  readonly home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-site-')))
  readonly alertFile = this.at('alerts')
  readonly env: Record<string, string> = {HOME: this.home}
  /** The number of days that have passed. */
  days = 0

  constructor() {
    this.write('photos/cat.jpg', randomBytes(50_000))
    this.configure()
  }

  at(name: string): string {
    return path.join(this.home, name)
  }

  write(name: string, contents: string | Uint8Array): void {
    fs.mkdirSync(path.dirname(this.at(name)), {recursive: true})
    fs.writeFileSync(this.at(name), contents, {mode: 0o600})
  }

  /** Writes the config file, with additional settings for `backup` and for the service. */
  configure(backup: object = {}, service: object = {}): void {
    const config = {
      backup: {root: this.at('main'), ...backup},
      notifications: [alertChannel(this.alertFile)],
      services: [{name: this.service, type: 'generic', backup_paths: [this.at('photos')], ...service}],
    }
    this.write('homelab-autopilot.yaml', JSON.stringify(config))
  }

  homelab(...argv: string[]): RunningCommand {
    const now = (): number => Date.now() + this.days * DAY_MS
    return runCommand(argv, {configDir: this.home, cwd: this.home, env: this.env, runtime: {now}})
  }

  remove(): void {
    fs.rmSync(this.home, {recursive: true, force: true, maxRetries: 10})
  }
}
