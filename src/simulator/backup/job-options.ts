import {listItems} from '../../domain/text/lines.js'
import {propertyObject} from '../config/sections.js'
import {hasIdentities, identityIn} from '../guest/identity.js'
import type {Call, Params} from '../kernel/call.js'
import {die, paramError, PveError} from '../kernel/pve-error.js'
import type {GuestRecord, PropertyRecord, StorageRecord} from '../kernel/state.js'
import type {Store} from '../kernel/store.js'
import type {World} from '../kernel/world.js'
import {type KeepOptions, parseKeep} from './prune.js'
import {fromMaxfiles} from './retention.js'

/** Options of a backup job, planned or running, as Proxmox VE stores them. */
export type JobOptions = {readonly [option: string]: PropertyRecord[string]}

const ROOT_ONLY = ['dumpdir', 'job-id', 'script', 'tmpdir']
const SYSTEM_WIDE = ['bwlimit', 'ionice', 'performance']
const LISTS = new Set(['exclude', 'mailto', 'vmid'])
/** Options that are returned as objects. */
const OBJECTS = ['fleecing', 'performance', 'prune-backups']
const BOOLEANS = ['enabled', 'keep-all']
const SELECTIONS = ['all', 'exclude', 'pool', 'vmid'] as const

/** Checks that the caller may set the options: some need root, others privileges on the node or the storage. */
export function checkOptionRights(call: Call): void {
  const {params} = call
  if (!call.isRootPam) {
    for (const option of ROOT_ONLY) {
      if (params[option] !== undefined) paramError({[option]: 'Only root may set this option.'})
    }
  }

  if (SYSTEM_WIDE.some((option) => params[option] !== undefined)) call.check('/', 'Sys.Modify')
  if (params['dumpdir'] === undefined && (params['prune-backups'] !== undefined || params['maxfiles'] !== undefined)) {
    call.check(`/storage/${call.text('storage') ?? 'local'}`, 'Datastore.Allocate')
  }

  const fleecing = /(?:^|,)storage=([^,]+)/.exec(call.text('fleecing') ?? '')?.[1]
  if (fleecing !== undefined) call.check(`/storage/${fleecing}`, 'Datastore.AllocateSpace')
}

/**
 * Refuses contradictory selections of guests.
 * @throws PveError 400 with one error
 */
export function checkSelection(world: World, options: JobOptions, {mustSelect}: {readonly mustSelect: boolean}): void {
  const is = (option: string): boolean =>
    options[option] !== undefined && options[option] !== 0 && options[option] !== ''
  for (const option of ['all', 'exclude', 'pool'] as const) {
    if (is(option) && is('vmid')) paramError({[option]: "option conflicts with option 'vmid'"})
  }

  if (is('all') && is('pool')) paramError({all: "option conflicts with option 'pool'"})
  if (is('prune-backups') && options['maxfiles'] !== undefined) {
    paramError({'prune-backups': "option conflicts with option 'maxfiles'"})
  }

  const template = options['notes-template']
  if (typeof template === 'string') checkNotesTemplate(world, template)
  if (mustSelect && !is('all') && !is('exclude') && !is('pool') && !is('vmid') && !is('stop')) {
    paramError({vmid: 'property is missing'})
  }
}

/** Like `checkSelection`, but for errors while the file is locked: status 500 with the text of the 400. */
export function checkSelectionLocked(world: World, options: JobOptions): void {
  try {
    checkSelection(world, options, {mustSelect: true})
  } catch (error) {
    if (error instanceof PveError && error.errors) throw new PveError(500, lockedText(error.errors))

    throw error
  }
}

/** Formats errors of parameters as one text: `400 Parameter verification failed.` and the errors. */
export function lockedText(errors: Readonly<Record<string, string>>): string {
  const lines = Object.entries(errors).map(([key, text]) => `${key}: ${text}`)
  return ['400 Parameter verification failed.', ...lines].join('\n')
}

/** Converts parameters to options as a job stores them: lists as text with commas, numbers and booleans as numbers. */
export function jobOptions(params: Params, isNumber: (option: string) => boolean): JobOptions {
  const options: {[option: string]: PropertyRecord[string]} = {}
  for (const [option, value] of Object.entries(params)) {
    if (value === undefined || value === null) continue
    if (LISTS.has(option)) options[option] = listText(value)
    else if (isNumber(option)) options[option] = typeof value === 'boolean' ? Number(value) : Number(value)
    else options[option] = Array.isArray(value) ? value.map(String) : String(value)
  }

  if (options['exclude'] !== undefined && options['pool'] === undefined) options['all'] = 1
  return options
}

/** Converts the property strings among a job's options to objects, as the API returns them. */
export function withObjects(options: PropertyRecord): PropertyRecord {
  const result: {[option: string]: PropertyRecord[string]} = {...options}
  for (const option of OBJECTS) {
    const value = result[option]
    if (typeof value === 'string') result[option] = propertyObject(value, {defaultKey: 'enabled', booleans: BOOLEANS})
  }

  return result
}

/** Applies changes to the options of a job. A new kind of selection replaces the old one. */
export function mergeJobOptions(old: JobOptions, changes: JobOptions, remove: readonly string[]): JobOptions {
  const merged: {[option: string]: PropertyRecord[string]} = {...old}
  for (const option of remove) delete merged[option]

  const chosen = SELECTIONS.filter((option) => changes[option] !== undefined)
  if (chosen.some((option) => option !== 'exclude')) {
    for (const option of ['all', 'pool', 'vmid'] as const) if (!chosen.includes(option)) delete merged[option]
    if (chosen.includes('vmid') || chosen.includes('pool')) delete merged['exclude']
  }

  return {...merged, ...changes}
}

/** The VMIDs of a list in an option. */
export function idsIn(value: unknown): readonly number[] {
  return listItems(String(value ?? '')).map(Number)
}

/** VMIDs of the guests that a job selects, on one node or on all, including guests that do not exist. VMIDs of a list keep their order. */
export function selectedVmids(world: World, options: JobOptions, node?: string): readonly number[] {
  if (options['vmid'] !== undefined) {
    const listed = [...new Set(idsIn(options['vmid']))]
    return listed.filter((vmid) => node === undefined || (world.store.of('guests').get(vmid)?.node ?? node) === node)
  }

  const excluded = new Set(idsIn(options['exclude']))
  const pool = options['pool'] === undefined ? undefined : new Set(poolMembers(world, String(options['pool'])))
  return [...world.store.of('guests').values()]
    .filter((guest) => (node === undefined || guest.node === node) && !excluded.has(guest.vmid))
    .filter(({vmid}) => pool === undefined || pool.has(vmid))
    .map(({vmid}) => vmid)
    .sort((a, b) => a - b)
}

/** Removes a purged guest from the lists and exclusions of all jobs, and deletes a job whose list becomes empty. */
export function removeFromJobs(store: Store, vmid: number): void {
  const jobs = store.of('backupJobs')
  for (const [id, job] of [...jobs.entries()]) {
    const option = job['vmid'] === undefined ? 'exclude' : 'vmid'
    const vmids = idsIn(job[option])
    if (!vmids.includes(vmid)) continue

    const rest = vmids.filter((other) => other !== vmid)
    if (rest.length === 0 && option === 'vmid') jobs.delete(id)
    else jobs.update(id, {[option]: rest.length === 0 ? undefined : rest.join(',')})
  }
}

/** VMIDs of a pool's direct members (`get_resource_pool_guest_members`). @throws PveError 500 if the pool does not exist */
function poolMembers(world: World, poolid: string): readonly number[] {
  return (world.store.of('pools').get(poolid) ?? die(`pool '${poolid}' does not exist`)).vms
}

/** The retention rules of a job, or else of its storage. Undefined if neither has any, so that all backups are kept. */
export function keepRules(options: JobOptions, storage: StorageRecord | undefined): KeepOptions | undefined {
  const own = options['prune-backups']
  if (own !== undefined) return parseKeep(typeof own === 'object' ? recordText(own as PropertyRecord) : String(own))
  if (options['maxfiles'] !== undefined) return fromMaxfiles(Number(options['maxfiles']))

  const configured = storage?.config['prune-backups']
  return configured === undefined ? undefined : parseKeep(String(configured))
}

/** `keep-last=3,keep-daily=2` of an object. */
export function recordText(record: PropertyRecord): string {
  return Object.entries(record)
    .map(([key, value]) => `${key}=${String(value)}`)
    .join(',')
}

const NOTE_VARIABLES = ['cluster', 'guestname', 'node', 'vmid'] as const

/** Fills in the placeholders of a notes template for a guest. */
export function notesOf(template: string, world: World, guest: GuestRecord): string {
  const {config, node, vmid} = guest
  const values: Readonly<Record<string, string>> = {
    cluster: world.meta.clusterName ?? 'standalone node',
    guestname: String(config['name'] ?? config['hostname'] ?? `${guest.type === 'lxc' ? 'CT' : 'VM'} ${vmid}`),
    node,
    uid: identityIn(config)?.uid ?? '',
    vmid: String(vmid),
  }
  return unescape(template).replaceAll(/\{\{([^{}]+)\}\}/g, (all, name: string) => values[name] ?? all)
}

function checkNotesTemplate(world: World, template: string): void {
  const problems: string[] = []
  const bad = /\\(?![n\\])./.exec(template.replaceAll('\\\\', ''))
  if (bad) problems.push(`unexpected escape character '${bad[0].slice(1)}'`)

  for (const [, name] of template.matchAll(/\{\{([^{}]+)\}\}/g)) {
    const isKnown = NOTE_VARIABLES.includes(name as never) || (name === 'uid' && hasIdentities(world))
    if (!isKnown) problems.push(`unexpected variable name '${name}'`)
  }

  if (problems.length > 0) paramError({'notes-template': problems[0]!})
}

function unescape(text: string): string {
  return text.replaceAll(/\\([n\\])/g, (_all, char: string) => (char === 'n' ? '\n' : '\\'))
}

function listText(value: unknown): string {
  const items = Array.isArray(value) ? value.map(String) : String(value).split(/[\s,;\0]+/)
  return items.filter((item) => item !== '').join(',')
}
