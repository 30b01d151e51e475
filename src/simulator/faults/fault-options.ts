import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {BackupDamage, FaultKind, FaultSpec, Moment} from './fault.js'

/** The options of all kinds of faults on the command line; `KINDS` lists those of each kind. */
interface FaultOptions {
  readonly method?: string | undefined
  readonly path?: string | undefined
  readonly node?: string | undefined
  readonly status?: number | undefined
  readonly text?: string | undefined
  readonly data?: string | undefined
  readonly when?: Moment | undefined
  readonly seconds?: number | undefined
  readonly type?: string | undefined
  readonly vmid?: number | undefined
  readonly lock?: string | undefined
  readonly command?: string | undefined
  readonly storage?: string | undefined
  readonly freeBytes?: number | undefined
  readonly damage?: BackupDamage | undefined
  readonly nth?: number | undefined
  readonly every?: number | undefined
  readonly times?: number | 'always' | undefined
}

type Option = keyof FaultOptions

/** All options, in the order in which a fault shows them. */
const OPTIONS: readonly Option[] = [
  'command',
  'damage',
  'data',
  'every',
  'lock',
  'method',
  'node',
  'nth',
  'path',
  'status',
  'storage',
  'text',
  'type',
  'vmid',
  'when',
  'times',
  'seconds',
  'freeBytes',
]
const COUNTED = ['nth', 'every', 'times'] as const
const REQUEST = ['method', 'path', 'node', ...COUNTED] as const
const TASK = ['type', 'vmid', 'node', ...COUNTED] as const

/** Required and optional options of each kind of fault. */
const KINDS: Readonly<Record<FaultKind, {readonly needs?: readonly Option[]; readonly takes?: readonly Option[]}>> = {
  fail: {takes: [...REQUEST, 'status', 'text', 'when']},
  drop: {takes: [...REQUEST, 'when']},
  delay: {needs: ['seconds'], takes: [...REQUEST, 'when']},
  truncate: {takes: REQUEST},
  answer: {needs: ['data'], takes: REQUEST},
  'task-fail': {takes: [...TASK, 'text']},
  'task-hang': {takes: TASK},
  'task-kill': {takes: TASK},
  'task-warn': {takes: [...TASK, 'text']},
  'worker-fail': {takes: [...TASK, 'text']},
  lock: {needs: ['vmid'], takes: ['lock']},
  'agent-refusal': {needs: ['vmid', 'command'], takes: ['text']},
  'agent-hang': {needs: ['vmid']},
  'guest-disk-full': {needs: ['vmid']},
  'bad-update': {needs: ['vmid']},
  'needs-reboot': {needs: ['vmid']},
  'foreign-snapshot': {needs: ['vmid']},
  'leftover-snapshot': {needs: ['vmid']},
  'root-squash': {needs: ['storage']},
  'install-fail': {takes: ['vmid']},
  'cloud-init-hang': {takes: ['vmid']},
  'boot-hang': {needs: ['vmid']},
  'init-missing': {needs: ['vmid']},
  'kernel-panic': {needs: ['vmid']},
  'emergency-mode': {needs: ['vmid']},
  'unit-fail': {needs: ['vmid']},
  'unit-crash-loop': {needs: ['vmid']},
  'storage-full': {needs: ['storage'], takes: ['node', 'freeBytes']},
  'storage-offline': {needs: ['storage']},
  'storage-hang': {needs: ['storage']},
  'nfsd-down': {needs: ['storage']},
  'storage-unmounted': {needs: ['storage']},
  'zfs-errors': {needs: ['storage']},
  'backup-damage': {needs: ['vmid'], takes: ['storage', 'damage']},
  'backup-verify': {needs: ['storage']},
  'tickets-expired': {},
  'node-offline': {needs: ['node']},
  'node-online': {needs: ['node']},
  'api-down': {needs: ['node']},
  'daemon-down': {needs: ['node']},
  'pvestatd-hang': {needs: ['node']},
  'pvestatd-resume': {needs: ['node']},
  'no-quorum': {takes: ['node']},
  certificate: {takes: ['node']},
}

/** All kinds of faults, in the order of the help text. */
export const FAULT_KINDS = Object.keys(KINDS) as FaultKind[]

/** The flag of an option. */
const flagOf = (option: string): string => `--${option === 'freeBytes' ? 'free' : option}`

/**
 * Creates a fault from options. Other properties, such as global flags, are ignored.
 * @returns `usage` for an unsupported or missing option
 */
export function faultSpec(kind: FaultKind, options: FaultOptions): Result<FaultSpec, Failure> {
  const {needs = [], takes = []} = KINDS[kind]
  const given = OPTIONS.map((option) => [option, options[option]] as const).filter(([, value]) => value !== undefined)
  const missing = needs.find((option) => options[option] === undefined)
  if (missing !== undefined) {
    return fail('usage', `${kind} needs ${flagOf(missing)}`, {
      hint: prose`See what each takes: ${homelab`simulator fault add --help`}`,
    })
  }

  const wrong = given.find(([option]) => ![...needs, ...takes].includes(option))
  if (wrong) {
    const possible = [...needs, ...takes].map(flagOf)
    return fail('usage', `${kind} takes no ${flagOf(wrong[0])}`, {
      hint: possible.length === 0 ? 'it takes no flags' : `it takes ${possible.join(', ')}`,
    })
  }

  return ok({kind, ...Object.fromEntries(given)} as FaultSpec)
}
