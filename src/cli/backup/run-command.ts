import {Args, type Interfaces} from '@oclif/core'
import {err} from 'neverthrow'
import {nameOf, guestLabel, type Guest} from '../../domain/guest.js'
import {formatSize} from '../../domain/text/size.js'
import {BackupStorages} from '../../services/backup/choose-storage.js'
import {BackupRunService, type BackupPreview, type BackupResult} from '../../services/backup/run.js'
import type {BackupRequest} from '../../services/backup/send.js'
import {GuestService} from '../../services/lookup/guests.js'
import {BaseCommand} from '../base-command.js'
import {runChanges} from '../change.js'
import {dryRunFlag, parallelFlags, selectorFlags, textFlag, waitFlags, warningsFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {BACKUP_TIMEOUT_MS, backupTimeoutFlag, backupRequest, backupRequestFlags} from './run-flags.js'

const backupRunFlags = {
  ...selectorFlags,
  pool: textFlag('Back up all guests in this resource pool.', 'POOL'),
  ...backupRequestFlags,
  ...waitFlags,
  ...backupTimeoutFlag,
  ...dryRunFlag,
  ...parallelFlags,
  ...warningsFlag,
}

type RunFlags = FlagValues<typeof backupRunFlags>

export interface ChosenBackups {
  readonly guests: readonly Guest[]
  readonly request: BackupRequest
  /** Print a list of results even for a single guest. */
  readonly several: boolean
  /** True to choose a storage for each guest, instead of leaving that to the node's vzdump settings. */
  readonly choosesStorage?: boolean
}

/** Backs up guests that are chosen by name, selector, pool, or all. */
export abstract class BackupRunCommand extends BaseCommand {
  static override strict = false
  static override args: Interfaces.ArgInput = {
    guest: Args.string({description: 'Names or VMIDs of the guests.', required: false}),
  }
  static override flags: Interfaces.FlagInput = backupRunFlags

  async run(): Promise<object> {
    const {argv, flags: parsed} = await this.parse()
    const flags = {...(parsed as unknown as RunFlags), timeout: parsed['timeout'] ?? BACKUP_TIMEOUT_MS} as RunFlags
    const {choosesStorage, guests, several, request} = await this.choose(argv as string[], flags)
    const service = await this.use(BackupRunService)
    if (guests.length === 0) this.note('no guests found')
    const onBusy = (guest: Guest, upids: readonly string[]): void =>
      this.note(`${guestLabel(guest)} is waiting for other backups on ${guest.node}: ${upids.join(', ')}`)
    const storages = await this.use(BackupStorages)
    const planBackup = async (guest: Guest, settled: BackupRequest) =>
      flags['dry-run'] ? service.plan(guest, settled) : service.planQueued(guest, settled, onBusy)
    return runChanges<Guest, Partial<BackupPreview>, BackupResult>(
      this,
      {
        targets: guests,
        several,
        nameOf,
        queueOf: ({node}) => node,
        plan: async (guest) => {
          if (choosesStorage !== true) return planBackup(guest, request)
          const choice = await storages.choose(guest, request)
          if (choice.isErr()) return err(choice.error)
          for (const warning of choice.value.warnings) await this.warning(warning)
          this.note(choice.value.note)
          return planBackup(guest, choice.value.request)
        },
      },
      flags,
      {
        planned: ({storage}, guest) => `would back up ${guestLabel(guest)} on ${guest.node} to ${storage}`,
        done: backupText,
        progress: 'backup',
        summary: ({summary: {failed, ok, skipped}}) =>
          `${ok} ${flags.wait ? 'backed up' : 'started'}, ${failed} failed${skipped === undefined ? '' : `, ${skipped} not started`}`,
      },
    )
  }

  /** Finds the guests to back up, and reads the options from the flags. */
  protected async choose(names: readonly string[], flags: RunFlags): Promise<ChosenBackups> {
    const request = this.unwrap(backupRequest(flags))
    const selectors = [...(flags.selector ?? []), ...(flags.pool === undefined ? [] : [`pool=${flags.pool}`])]
    const finder = await this.use(GuestService)
    const guests = await this.unwrap(finder.select(undefined, {names, selectors, all: flags.all}))
    return {
      guests,
      request,
      several: flags.all || selectors.length > 0 || names.length > 1,
      choosesStorage: request.storage === undefined,
    }
  }
}

function backupText(made: BackupResult): string {
  if (!('volume' in made)) return made.upid
  const size = made.sizeBytes === undefined ? '' : `, ${formatSize(made.sizeBytes)}`
  const how = made.adopted === true ? ' (was already running)' : ''
  const warned = made.task.outcome === 'warnings' ? ` with warnings (${made.task.exitStatus})` : ''
  const excluded = (made.excludedDisks ?? []).map(({key}) => key).join(', ')
  const without = excluded === '' ? '' : `, without ${excluded}`
  return `${guestLabel(made)} on ${made.node} backed up${warned}: ${made.volume}${size}${without}${how}`
}
