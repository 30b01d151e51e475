/**
 * Migrates a database of version 24, which 0.13.0 writes: the histories in the table `subjects` become the problems of
 * the ledger. Version 24 knew a subject only by its display name, so this is the one place that takes such names apart.
 */

import {defined} from '../../../../domain/defined.js'
import {jsonOf} from '../../../../domain/unknown-value.js'
import type {Row, Sqlite} from '../sqlite.js'

const PROBLEMS = `
create table problems (
  id integer primary key,
  kind text not null,
  key text not null,
  thread text not null,
  closed_at integer,
  pending integer,
  problem text not null
) strict;
create index problems_by_subject on problems (kind, key);
create index problems_by_thread on problems (thread);
create index problems_by_end on problems (closed_at);
create index pending_problems on problems (pending) where pending is not null;
`

const END_EVENTS: ReadonlySet<string> = new Set([
  'backup_success',
  'restore_test_success',
  'service_recovered',
  'update_success',
])

/** One entry in the history of a subject: a problem was reported, or has ended. */
interface Turn {
  readonly at: number
  readonly event: string
  readonly text: string
  readonly title?: string
  readonly since?: number
  readonly effect?: string
  readonly severity?: string
  readonly nextStep?: string
  readonly causes?: readonly string[]
  readonly needsNightlyRun?: true
  readonly $advice?: readonly unknown[]
}

interface Subject {
  readonly kind: string
  readonly key: string
  readonly name: string
  readonly service?: string
  readonly destination?: string
  readonly examined?: {readonly check: string; readonly item: string}
}

/** Runs inside the migration's transaction. */
export function migrateTo25(sqlite: Sqlite): void {
  sqlite.exec(PROBLEMS)
  const insert = sqlite.prepare('insert into problems values (null, ?, ?, ?, ?, ?, ?)')
  // A thread keeps the key of its subject, under which the outbox has recorded what each channel has received.
  const add = (
    thread: string,
    subject: Subject,
    turns: readonly Turn[],
    closed: Closed | undefined,
    isPending: boolean,
  ) => {
    const problem = JSON.stringify(problemOf(subject, turns, closed))
    const pending = isPending ? (closed ?? turns.at(-1)!).at : null
    insert.run(subject.kind, subject.key, thread, closed?.at ?? null, pending, problem)
  }

  for (const row of sqlite.prepare('select * from subjects order by rowid').all() as Row[]) {
    const thread = String(row['key'])
    const subject = subjectOf(thread, String(row['name']))
    const turns = turnsIn(row)
    let reported: Turn[] = []
    for (const turn of turns) {
      if (!END_EVENTS.has(turn.event)) {
        reported.push(turn)
      } else if (reported.length > 0) {
        add(thread, subject, reported, {at: turn.at, event: turn.event, text: turn.text}, row['is_settled'] === 0)
        reported = []
      }
    }

    if (reported.length > 0) add(thread, subject, reported, undefined, true)

    // A problem that ended without an all-clear has left only its alert.
    const alert = turns.length === 0 ? lastAlert(sqlite, thread) : undefined
    if (alert !== undefined) add(thread, subject, [alert], {at: alert.at, text: 'it was closed'}, false)
  }

  sqlite.exec('drop table subjects')
  sqlite.exec('alter table outbox add column recipient text')
  addFindingOwners(sqlite)
  // An interrupted update compares the redirects of its health checks with those from before, which have lost a prefix.
  sqlite.exec(`update steps set result = replace(result, '"cannot check: the redirect of ', '"the redirect of ')
    where iif(json_valid(result), result ->> 'redirects', null) is not null`)
}

interface Closed {
  readonly at: number
  readonly text: string
  readonly event?: string
}

function turnsIn({turns}: Row): Turn[] {
  const parsed = jsonOf(String(turns))
  return Array.isArray(parsed) ? (parsed as (Turn | null)[]).filter((turn) => turn !== null) : []
}

function lastAlert(sqlite: Sqlite, thread: string): Turn | undefined {
  const sql = `select coalesce(seen, created_at) as at, event, severity, title, text, next_step as nextStep from outbox
    where subject = ? and phase = 'begins' and sent_at is not null order by rowid desc limit 1`
  const row = sqlite.prepare(sql).get(thread) as Row | undefined
  const fields = Object.entries(row ?? {}).filter(([, value]) => value !== null)
  return row && (Object.fromEntries(fields) as unknown as Turn)
}

function problemOf(subject: Subject, turns: readonly Turn[], closed: Closed | undefined): object {
  const occurrences = turns.map(({$advice: _, causes, effect, event, ...same}) => {
    const [, kind, steps] = /^Missed ([\w-]+)s: (.*?)\.(?: The autopilot retries .*)?$/.exec(effect ?? '') ?? []
    return {
      ...same,
      code: event,
      impact: effect,
      missed: steps && {kind, steps: steps.split(', ')},
      causes: causes?.map((key) => subjectOf(key, key.slice(key.indexOf(' ') + 1))),
      isRedirect: same.text.startsWith('cannot check: the redirect of ') || undefined,
    }
  })
  const {at: _, ...latest} = occurrences.at(-1)!
  const openedAt = turns[0]!.since ?? turns[0]!.at
  return {...latest, subject, openedAt, occurrences, closed, $advice: turns.flatMap(({$advice = []}) => $advice)}
}

/** @param stored a topic and an ID, such as `health node pve2` or `backup #1a2b3c` */
function subjectOf(stored: string, name: string): Subject {
  const [, topic = '', id = ''] = /^(\S+) (.*)$/s.exec(stored) ?? []
  if (topic === 'health') return monitoredNamed(id)
  if (topic === 'finding') return doctorSubject(id, name)
  if (topic === 'channel') {
    const [, part, key = ''] = /^(part of )?channel (.*)$/s.exec(id) ?? []
    return {kind: part === undefined ? 'channel' : 'recipient', key, name}
  }

  if (id.startsWith('#')) return {kind: 'finding', key: id.slice(1), name}

  // Only the name of a service or a copy has no space.
  const [, service, destination] = /^([^\s@]+)(?:@(\S+))?$/.exec(name) ?? []
  return {kind: topic, key: id, name, ...defined({service, destination})}
}

function doctorSubject(id: string, name: string): Subject {
  const [, check = '', item = ''] = /^(\S+) (.*?):/s.exec(id) ?? []
  const isLock = check === 'locks' && /^\d+$/.test(item) && id.endsWith(': guest-locked')
  return {kind: isLock ? 'lock' : 'doctor', key: isLock ? item : id, name, examined: {check, item}}
}

/** For each kind of monitored item: its display name, and its key in terms of the groups. */
const MONITORED: readonly (readonly [kind: string, name: RegExp, key: string])[] = [
  ['internet', /^internet connection$/, ''],
  ['api', /^Proxmox VE API$/, ''],
  ['quorum', /^cluster quorum$/, ''],
  ['memory', /^memory of this machine$/, ''],
  ['heartbeat', /^heartbeat URL$/, ''],
  ['state', /^state of the autopilot$/, ''],
  ['external', /^(\S+) \(external URL\)$/, '$1'],
  ['certificate', /^(\S+) \(certificate of (.*)\)$/s, '$1/$2'],
  ['component', /^(\S+) \((.*)\)$/s, '$1/$2'],
  ['docker', /^Docker on this machine$/, 'localhost'],
  ['docker', /^Docker on (.*)$/s, '$1'],
  ['node', /^node (.*)$/s, '$1'],
  ['capacity', /^capacity of (.*)$/s, '$1'],
  ['folder', /^backup folder (.*)$/s, '$1'],
  ['file', /^config file (.*)$/s, '$1'],
  ['storage', /^storage (\S+) on (\S+)$/, '$2/$1'],
  ['storage', /^storage (.*)$/s, '$1'],
]

function monitoredNamed(name: string): Subject {
  const [kind, pattern, replacement] = MONITORED.find(([, known]) => known.test(name)) ?? ['service', /^/, '']
  const key = name.replace(pattern, replacement)
  const isOfService = ['certificate', 'component', 'external', 'service'].includes(kind)
  return {kind, key, name, ...defined({service: isOfService ? key.split('/')[0] : undefined})}
}

/** Gives the problems of findings their service and destination. */
function addFindingOwners(sqlite: Sqlite): void {
  const patch = sqlite.prepare(
    "update problems set problem = json_patch(problem, ?) where kind = 'finding' and key = ?",
  )
  for (const {finding, id, service} of sqlite.prepare('select * from findings').all() as Row[]) {
    const {destination, guestDisk} = (jsonOf(String(finding)) ?? {}) as {
      destination?: string
      guestDisk?: {service?: string}
    }
    patch.run(
      JSON.stringify({subject: {service: guestDisk?.service ?? (service || undefined), destination}}),
      String(id),
    )
  }
}
