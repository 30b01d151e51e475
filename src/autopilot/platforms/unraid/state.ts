import {ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../core/programs/remote-host.js'
import {parseIni, type IniSection} from './ini.js'

export const STATE_FOLDER = '/var/local/emhttp'

/**
 * Shell script that reads Unraid's state files, which wakes no disk. `var.ini` also holds the web interface's token, so
 * only selected keys are printed.
 */
const READ = `cd ${STATE_FOLDER} 2>/dev/null || exit 0
grep -sE '^(mdState|fsState|startMode|mdResyncPos|sbSync[A-Za-z0-9]*)=' var.ini; printf '\\0'
grep -sE '^(\\[|(id|idSb|type|status|numErrors|fsStatus)=)' disks.ini; printf '\\0'`

/** A disk slot in an Unraid array or pool that has a disk assigned. */
export interface UnraidDisk {
  /** Name of the disk's slot in Unraid, such as `parity`, `disk1` or `cache2`. */
  readonly slot: string
  /** The disk's model and serial number. */
  readonly id: string
  /** The disk's role: `Parity`, `Data`, `Cache` or `Flash`. */
  readonly type: string
  /** Unraid's status code for the disk, such as `DISK_OK` or `DISK_DSBL`. */
  readonly status: string
  readonly errors: number
  /** Mount status of the disk's filesystem. Absent for parity disks, and for all but the first disk of a pool. */
  readonly fsStatus: string | undefined
}

export interface ParityCheck {
  readonly state: 'cancelled' | 'completed' | 'failed' | 'never' | 'running'
  readonly errors: number
}

export interface ServerState {
  /** The state of the Unraid disk array. Shares, containers and VMs are available only while it is `started`. */
  readonly array: 'in maintenance mode' | 'started' | 'stopped'
  readonly disks: readonly UnraidDisk[]
  readonly parityCheck: ParityCheck
}

/** Reads the state files of an Unraid server. Fails with `unreachable` if it is offline, and with `not-found` without the files. */
export function readServerState(host: RemoteHost | undefined, programs: Programs): ResultAsync<ServerState, Failure> {
  return query(READ, [], host, programs).andThen(([variables = '', disks = '']) =>
    parseServerState(variables, disks).mapErr((failed) => ({
      ...failed,
      message: `cannot read the state of Unraid on ${addressOf(host)}: ${failed.message}`,
    })),
  )
}

/** Parses Unraid's `var.ini` and `disks.ini`. Fails with `not-found` if either is missing or only partly written. */
export function parseServerState(variablesText: string, disksText: string): Result<ServerState, Failure> {
  const variables = parseIni(variablesText).get('')!
  const slots = [...parseIni(disksText)].filter(([slot]) => slot !== '')
  if (!variables.has('mdState') || slots.length === 0) {
    return fail('not-found', `the files in ${STATE_FOLDER} are missing or incomplete`, {
      hint: 'Check that the host runs Unraid, and that it has finished booting',
    })
  }

  const isStarted = variables.get('mdState') === 'STARTED' && variables.get('fsState') === 'Started'
  const mode = variables.get('startMode') === 'Maintenance' ? 'in maintenance mode' : 'started'
  return ok({
    array: isStarted ? mode : 'stopped',
    // Read the disks from disks.ini, because the counters in var.ini count an empty second parity slot as a disabled
    // disk.
    disks: slots.map(([slot, values]) => diskOf(slot, values)).filter((disk) => !isEmptySlot(disk)),
    parityCheck: parityCheckOf(variables),
  })
}

function diskOf(slot: string, values: IniSection): UnraidDisk {
  return {
    slot,
    // Prefer Unraid's `idSb` field, because it identifies the slot's assigned disk even while that disk is missing.
    id: values.get('idSb') || (values.get('id') ?? ''),
    type: values.get('type') ?? '',
    status: values.get('status') ?? '',
    errors: Number(values.get('numErrors')) || 0,
    fsStatus: values.get('fsStatus'),
  }
}

/**
 * True for an Unraid array slot with no disk assigned. Unraid reports an unused parity slot as "disabled". A disabled
 * data slot is not empty: its disk has failed or is missing.
 */
function isEmptySlot({id, status, type}: UnraidDisk): boolean {
  return status === 'DISK_NP' || (status === 'DISK_NP_DSBL' && type === 'Parity' && id === '')
}

const CANCELLED = -4

function parityCheckOf(variables: IniSection): ParityCheck {
  const number = (key: string): number => Number(variables.get(key)) || 0
  const errors = number('sbSyncErrs')
  if (number('mdResyncPos') > 0) return {state: 'running', errors}
  if (number('sbSynced') === 0) return {state: 'never', errors}
  if (number('sbSyncExit') === CANCELLED) return {state: 'cancelled', errors}
  if (number('sbSyncExit') !== 0) return {state: 'failed', errors}
  // Unraid reports no progress for a parity check that has just started, so treat a check without an end time as
  // running.
  return {state: number('sbSynced2') === 0 ? 'running' : 'completed', errors}
}
