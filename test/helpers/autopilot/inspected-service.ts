import {canAcknowledge, noticeExpiry, reconcile} from '../../../src/autopilot/backup/catalog/findings.js'
import {expiredReplicas} from '../../../src/autopilot/backup/catalog/retention.js'
import type {History} from '../../../src/autopilot/backup/changes/input.js'
import {backupsToCompare, inspect} from '../../../src/autopilot/backup/changes/inspection.js'
import type {Component} from '../../../src/autopilot/core/settings/component.js'
import {
  toRecord,
  type FileEntry,
  type StoredFinding,
  type Receipt,
} from '../../../src/autopilot/core/state/catalog-records.js'
import type {Retention} from '../../../src/domain/backup/retention.js'

const DAY_MS = 86_400_000
const START = Date.UTC(2027, 0, 1, 3, 30)

/** Returns a generator of numbers from 0 up to 1. */
export function seededRandom(seed: number): () => number {
  let state = seed * 7919 + 1
  return () => {
    state = (state * 48_271) % 2_147_483_647
    return state / 2_147_483_647
  }
}

interface Options {
  readonly paths?: readonly string[]
  /** Without checksums, the file lists are those of restic. */
  readonly hasChecksums?: boolean
  readonly retention?: Retention
  readonly volatile?: readonly string[]
  readonly pre?: string
  readonly isGuest?: boolean
  /** The time between two backups. Default: 24. */
  readonly intervalHours?: number
}

/** A service with files in memory, whose backups are inspected, held and pruned as the backup job does it. */
export class InspectedService {
  readonly files = new Map<string, FileEntry>()
  components: Component[]
  configuredPaths: readonly string[]
  volatile: readonly string[]
  notBackedUp: readonly string[] = []
  exclude: readonly string[] = []
  warnings: string[] = []
  retired: readonly string[] = []
  sizeBytes = 1000
  history: History | undefined
  findings: readonly StoredFinding[] = []
  /** Every finding that was ever opened. */
  readonly opened: StoredFinding[] = []
  backups: {receipt: Receipt; files: FileEntry[]}[] = []
  #nights = 0
  private writes = 0

  constructor(private readonly options: Options = {}) {
    this.configuredPaths = options.paths ?? ['/srv']
    this.volatile = options.volatile ?? []
    this.components = this.configuredPaths.map((name) => ({name, identity: 'first disk'}))
  }

  /** In ms since 1970. */
  get nextBackupAt(): number {
    return START + (this.#nights * (this.options.intervalHours ?? 24) * DAY_MS) / 24
  }

  /** Writes new contents, an hour before the next backup. No two writes get the same modification time. */
  write(path: string, sizeBytes = 4000, ageDays = 0): void {
    this.writes++
    const modifiedAt = (this.nextBackupAt - ageDays * DAY_MS + this.writes) / 1000 - 3600
    this.files.set(path, {path, type: 'file', sizeBytes, modifiedAt, sha256: `contents ${this.writes}`})
  }

  /** Imports photos that are a year old. */
  fill(directory: string, count: number, first = 0): void {
    for (let index = first; index < first + count; index++) this.write(`${directory}/img${index}.jpg`, 4000, 365)
  }

  corrupt(path: string): void {
    this.files.set(path, {...this.files.get(path)!, sha256: `noise ${++this.writes}`})
  }

  move(from: string, to: string): void {
    const file = this.files.get(from)
    this.files.delete(from)
    if (file !== undefined) this.files.set(to, {...file, path: to})
  }

  below(directory: string): string[] {
    return [...this.files.keys()].filter((path) => path.startsWith(`${directory}/`))
  }

  remove(paths: readonly string[]): void {
    for (const path of paths) this.files.delete(path)
  }

  /** Acknowledges the selected findings, as far as `autopilot ack` would. */
  acknowledge(isSelected: (finding: StoredFinding) => boolean = () => true): void {
    const acknowledgedAt = this.nextBackupAt
    this.findings = this.findings.map((finding) =>
      canAcknowledge(finding) && isSelected(finding) ? {...finding, acknowledgedAt} : finding,
    )
  }

  get open(): StoredFinding[] {
    return this.findings.filter(({acknowledgedAt}) => acknowledgedAt === undefined)
  }

  /** Returns how many of these file versions are in a backup that retention has kept. */
  recoverable(files: readonly FileEntry[]): number {
    const kept = new Set(this.backups.flatMap((backup) => backup.files.map(({sha256}) => sha256)))
    return files.filter(({sha256}) => kept.has(sha256)).length
  }

  nights(count: number, change: (night: number) => void = () => {}): void {
    for (let night = 0; night < count; night++) {
      change(night)
      this.backUp()
    }
  }

  /** @param options `restored` is the run whose backup was restored in place at `path` since the last backup */
  backUp({
    canReadLists = true,
    restored = '',
    path = '/',
    kept = [] as string[],
    refilled = [] as string[],
  } = {}): void {
    const {hasChecksums = true, retention = {last: 1}, pre, isGuest = false} = this.options
    const label = {run: `run${this.#nights}`, time: this.nextBackupAt}
    this.#nights++
    this.acknowledge((finding) => noticeExpiry(finding)! < label.time)

    const files = [...this.files.values()]
    const listed = (entries: FileEntry[]) => (hasChecksums ? entries : entries.map(({sha256: _, ...entry}) => entry))
    const previous = this.backups.find(({receipt}) => receipt.run === restored && path === '/') ?? this.backups.at(-1)
    const isModified = ({path, sha256}: FileEntry) => (this.files.get(path)?.sha256 ?? sha256) !== sha256
    const modifiedOf = (entries: FileEntry[]) => new Set(entries.filter(isModified).map(({path}) => path))
    const wanted = canReadLists ? backupsToCompare(this.history, this.findings) : []
    const held = this.backups.filter(({receipt}) => wanted.some(({run}) => run === receipt.run))
    const references = this.backups.filter(({receipt}) =>
      this.history?.references?.some(({run}) => run === receipt.run),
    )
    const compared = previous === undefined ? held : [...held, previous]
    const {components, findings, history} = inspect({
      service: {
        name: 'app',
        paths: this.configuredPaths,
        exclude: this.exclude,
        volatile: this.volatile,
        notBackedUp: this.notBackedUp,
        ...(pre && {pre}),
      },
      current: {
        ...label,
        sizeBytes: this.sizeBytes,
        components: this.components,
        warnings: this.warnings,
        retired: this.retired,
        ...(!isGuest && {files: listed(files)}),
        ...(!hasChecksums && {
          modified: new Map(compared.map((backup) => [backup.receipt.run, modifiedOf(backup.files)])),
        }),
      },
      ...(previous && {
        previous: {receipt: previous.receipt, ...(canReadLists && !isGuest && {files: listed(previous.files)})},
      }),
      ...(this.history && {history: this.history}),
      earlier: this.backups.map(({receipt}) => receipt).toReversed(),
      earlierFiles: new Map(
        [...held, ...(canReadLists ? references : [])].map((backup) => [backup.receipt.run, listed(backup.files)]),
      ),
      findings: this.findings,
      refilled,
      restores: restored === '' ? [] : [{run: restored, path, kept}],
    })
    const changes = reconcile(this.findings, {service: 'app'}, findings, label.time)
    this.findings = changes.current
    this.opened.push(...changes.opened)
    this.history = JSON.parse(JSON.stringify(history)) as History
    this.backups.push({
      receipt: {...label, id: label.run, sizeBytes: this.sizeBytes, components, findings: this.open.map(toRecord)},
      files,
    })

    const replicas = this.backups.map(({receipt}) => ({
      receipt,
      observations: [{kind: 'read', at: receipt.time, sizeBytes: receipt.sizeBytes} as const],
    }))
    const holds = [
      ...history.baselines,
      ...(history.references ?? []),
      ...this.open.flatMap((finding) => finding.holds ?? []),
    ]
    const expired = expiredReplicas(replicas, {retention, holds, timeZone: 'UTC', until: label.time})
    this.backups = this.backups.filter(({receipt}) => !expired.some((replica) => replica.receipt === receipt))
  }
}
