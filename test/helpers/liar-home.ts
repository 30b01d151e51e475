import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {ok} from 'neverthrow'
import {Outbox} from '../../src/autopilot/channels/outbox.js'
import {Autopilot} from '../../src/autopilot/autopilot.js'
import {BackupCheck, type FoundBackup} from '../../src/autopilot/backup/check.js'
import {FileRestore} from '../../src/autopilot/backup/restore.js'
import {BackupRuns} from '../../src/autopilot/backup/runs.js'
import {serviceStatus, type ServiceStatus} from '../../src/autopilot/backup/status.js'
import {loadAutopilot} from '../../src/autopilot/file/load.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {failureText} from '../../src/autopilot/runs/service-runs.js'
import {Database} from '../../src/autopilot/state/database.js'
import {HealthRecords} from '../../src/autopilot/state/health-records.js'
import {loadSqlite} from '../../src/autopilot/state/sqlite.js'
import {AutopilotState} from '../../src/autopilot/state/state.js'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import {fail} from '../../src/domain/failure.js'
import {systemClock} from '../../src/domain/time/clock.js'
import type {Pve} from '../../src/repositories/pve.js'
import {removeFolder} from './remove-folder.js'
import {QUICK_PASSWORD, quickRepository} from './copy-lab.js'
import {fakeSsh} from './fake-ssh.js'
import {DOCKER, contentsOf, differences, restoredIn, type Contents, type LiarService} from './liar-services.js'

const DAY_MS = 86_400_000

/** A home whose clock is set by hand, with all that the commands of the autopilot work with. */
export class LiarHome {
  readonly folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-liar-')))
  readonly #ssh = fakeSsh()
  /** What was there to back up, by service and second. */
  readonly #truth = new Map<string, Contents>()
  #autopilot: Autopilot | undefined
  #database: Database | undefined
  now = Date.now() - 30 * DAY_MS

  constructor(readonly backend: string) {
    for (const name of ['bin', 'faulty', 'data']) fs.mkdirSync(this.at(name))
    this.program('bin', 'dump-database', 'cat "$1" >"${2:-/dev/stdout}"')
    this.program('bin', 'docker', `data=${this.at('data')}\n${DOCKER}`)
    // restic takes the time of a backup from the clock of the computer.
    const dated = `shift; set -- backup --time "$(cat ${this.at('time')})" "$@"`
    this.program('bin', 'restic', `if [ "$1" = backup ]; then ${dated}; fi; exec "$real" "$@"`)
  }

  at(...names: readonly string[]): string {
    return path.join(this.folder, ...names)
  }

  /** Puts a program before the real one, which is `$real` in the script. */
  program(folder: 'bin' | 'faulty', name: string, script: string): void {
    const others = [...(folder === 'faulty' ? [this.at('bin')] : []), this.#ssh.env.PATH]
    const real = `real=$(PATH='${others.join(':')}' command -v ${name})`
    fs.writeFileSync(this.at(folder, name), `#!/bin/bash\n${real}\n${script}\n`, {mode: 0o755})
  }

  /** Lets all programs work again. */
  clearFaults(): void {
    for (const name of fs.readdirSync(this.at('faulty'))) fs.rmSync(this.at('faulty', name))
  }

  async open(services: readonly Pick<LiarService, 'settings'>[], backup: object, pve?: Pve): Promise<void> {
    const file = this.at('homelab-autopilot.yaml')
    if (this.backend === 'restic')
      for (const [name, data] of quickRepository()) {
        fs.mkdirSync(path.dirname(this.at('backups/restic', name)), {recursive: true})
        fs.writeFileSync(this.at('backups/restic', name), data)
      }

    const settings = {
      backup: {root: this.at('backups'), backend: this.backend, repository_password: QUICK_PASSWORD, ...backup},
      notifications: [{type: 'command', command: ['true'], on: ['failure']}],
      monitoring: {alert_cooldown: '0s'},
      services: services.map((service) => service.settings),
    }
    fs.writeFileSync(file, JSON.stringify(settings), {mode: 0o600})
    const {signal} = new AbortController()
    const environment = {configDir: this.folder, cwd: this.folder, dataDir: this.folder, env: {}, home: this.folder}
    const loaded = await loadAutopilot(
      {...environment, unique: () => randomUUID(), uid: process.getuid?.(), version: '0'},
      {file, signal, timeZone: 'UTC', onUnapproved: () => {}},
    )
    this.#database = Database.open(this.at('state'), await loadSqlite())._unsafeUnwrap()
    const now = (): number => this.now
    this.#autopilot = new Autopilot({
      ...{settings: loaded._unsafeUnwrap(), folderUse: 'create', signal, keyFile: this.at('state', 'key')},
      timing: {now, random: Math.random, sleep: systemClock.sleep},
      programs: new Programs({
        ...{HOME: this.folder, XDG_CACHE_HOME: this.at('cache')},
        ...this.#ssh.env,
        PATH: `${this.at('faulty')}:${this.at('bin')}:${this.#ssh.env.PATH}`,
      }),
      state: new AutopilotState(this.#database, now, process.pid),
      health: new HealthRecords(this.#database),
      connect: async () => (pve === undefined ? fail('unreachable', 'no cluster') : ok(pve)),
      login: async () => 'root@pam',
      ssh: async () => undefined,
      waitOptions: () => ({deadline: Number.POSITIVE_INFINITY, pollIntervalMs: 20}),
    })
  }

  /** As a new process sees it. */
  private get autopilot(): Autopilot {
    return this.#autopilot!.anew()
  }

  /** Remembers what there is to back up today. */
  remember(service: LiarService): void {
    this.#truth.set(`${service.name} ${secondOf(this.now)}`, contentsOf(service))
  }

  /** Backs up services, and returns the complaints about each. */
  async backUp(services: readonly Pick<LiarService, 'name'>[]): Promise<ReadonlyMap<string, readonly string[]>> {
    fs.writeFileSync(this.at('time'), new Date(this.now).toISOString().slice(0, 19).replace('T', ' '))
    const {autopilot} = this
    const named = autopilot.settings.services.filter(({name}) => services.some((one) => one.name === name))
    const options = {accept: false, parallel: 4, signal: autopilot.signal}
    const {results} = await new BackupRuns(autopilot).start(named, options)
    return new Map(
      results.map((one) => [one.target, one.ok ? (one.value.warnings ?? []) : [failureText(one.error)]] as const),
    )
  }

  async status(): Promise<ReadonlyMap<string, ServiceStatus>> {
    const {autopilot} = this
    const {settings, state} = autopilot
    await new BackupCheck(autopilot).look(settings.services)
    return new Map(serviceStatus(settings, state, this.now).map((one) => [one.name, one]))
  }

  /** What all messages about a service say that have not been sent yet. */
  messagesOf({name}: Pick<LiarService, 'name'>): string {
    const waiting = this.autopilot
      .part(Outbox)
      .waiting()
      .filter(({service}) => service === name)
    return waiting.map(({text}) => text).join('\n')
  }

  private serviceOf(name: string): ServiceSettings {
    return this.autopilot.settings.services.find((one) => one.name === name)!
  }

  /** The backups of a service that count as good. */
  async good({name}: Pick<LiarService, 'name'>): Promise<readonly FoundBackup[]> {
    const listed = await new BackupCheck(this.autopilot).list(this.serviceOf(name))
    return listed.unwrapOr([]).filter(({state}) => state === 'verified')
  }

  /** Restores each backup that counts as good, and returns what is wrong in it. */
  async lies({name}: LiarService): Promise<string[]> {
    const {autopilot} = this
    const service = this.serviceOf(name)
    // On another computer there is no cache of restic, which hides damage.
    fs.rmSync(this.at('cache'), {recursive: true, force: true, maxRetries: 10})
    const wrong: string[] = []
    for (const backup of await this.good({name})) {
      const target = this.at('restored', name)
      const plan = await new FileRestore(autopilot).plan(service, backup, {target, isNamed: true})
      const restored = await plan.asyncAndThen(({apply}) => apply({deadline: Number.POSITIVE_INFINITY}))
      const found = restored.match(
        () => differences(this.#truth.get(`${name} ${secondOf(backup.time)}`) ?? new Map(), restoredIn(target)),
        (failed) => [failureText(failed)],
      )
      if (found.length > 0) wrong.push(`${backup.id}: ${found.slice(0, 3).join(', ')}`)
      fs.rmSync(target, {recursive: true, force: true, maxRetries: 10})
    }

    return wrong
  }

  remove(): void {
    this.#database?.close()
    this.#ssh.remove()
    removeFolder(this.folder)
  }
}

export function secondOf(time: number): number {
  return Math.floor(time / 1000)
}
