import fs from 'node:fs'
import type {ServiceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import type {Backup} from '../../../src/autopilot/core/state/catalog-records.js'
import type {Retained} from '../../../src/domain/backup/retention.js'
import {marksByDefinition, ZONES} from '../autopilot/trials/retention-rules.js'
import {dice, type Dice} from '../placement/random-clusters.js'
import {FAULTS, type FaultPlace} from './faults.js'
import {TrialHome, secondOf} from './home.js'
import {contentsOf, liveOn, makeService, type TrialService} from './services.js'

const HOUR_MS = 3_600_000
const SERVICES = 10
const KEEP_LAST = 3

/** The trial results, with one line for each wrong verdict of the autopilot. */
export interface TrialReport {
  /** Backups that are reported as good but differ from the source. */
  readonly differences: string[]
  /** Faults that no alert mentions. */
  readonly silent: string[]
  /** Alerts about healthy services. */
  readonly falseAlarms: string[]
}

/**
 * Backs up random services for several days, injects one fault into each, and compares the reported status with the
 * stored data.
 */
export async function faultTrials({
  backend,
  seed,
  services,
  withFaults,
}: {
  readonly seed: number
  readonly services: number
  readonly withFaults: boolean
  readonly backend?: string | undefined
}): Promise<TrialReport> {
  const report: TrialReport = {differences: [], silent: [], falseAlarms: []}
  for (let first = 0; first < services; first += SERVICES) {
    const die = dice(seed + first)
    const home = new TrialHome(backend ?? die.pick(['files', 'files', 'files', 'restic']))
    try {
      const made = makeServices(home, die, Math.min(SERVICES, services - first))
      await home.open(made, {retention: {keep_last: KEEP_LAST}})
      await liveWell(home, made, die, report)
      if (withFaults) for (const service of made) await goWrong(home, service, die, report)
    } finally {
      home.remove()
    }
  }

  return report
}

function makeServices(home: TrialHome, die: Dice, count: number): TrialService[] {
  return Array.from({length: count}, (_, index) => {
    const name = `service-${index}`
    fs.mkdirSync(home.at('data', name))
    return makeService(die, name, home.at('data', name))
  })
}

async function liveWell(
  home: TrialHome,
  services: readonly TrialService[],
  die: Dice,
  report: TrialReport,
): Promise<void> {
  for (let day = die.between(2, 4); day > 0; day--) {
    for (const service of services) home.remember(service)

    const complaints = await home.backUp(services)
    const states = await home.status()
    for (const {name} of services) {
      const status = states.get(name)
      const said = [...complaints.get(name)!, ...(status?.state === 'ok' ? [] : [JSON.stringify(status)])]
      if (said.length > 0) report.falseAlarms.push(`${home.backend}, ${name}: ${said.join('\n')}`)
    }

    home.now += 24 * HOUR_MS
    for (const service of services) liveOn(die, service)
  }
}

/**
 * Backs up services at random times with random retention rules and occasional failures. After each prune, every backup
 * that the rules keep must be restorable. Returns the violations.
 */
export async function retentionTrials(seed: number, services: number, backend: string): Promise<string[]> {
  const die = dice(seed)
  const home = new TrialHome(backend)
  const rules = {
    last: die.between(1, 3),
    daily: die.between(0, 3),
    weekly: die.between(0, 2),
    monthly: die.between(0, 2),
  }
  const wrong: string[] = []
  try {
    const made = makeServices(home, die, services)
    const retention = Object.fromEntries(Object.entries(rules).map(([rule, count]) => [`keep_${rule}`, count]))
    await home.open(made, {retention})
    const kept = new Map<string, readonly Retained[]>(made.map(({name}) => [name, []]))
    for (let round = 0; round < 8; round++) {
      const fault = die.chance(0.2) ? {tar: 'exit 2', restic: '[ "$1" != backup ] && exec "$real" "$@"; exit 1'} : {}
      for (const [name, script] of Object.entries(fault)) home.program('faulty', name, script)

      for (const service of made) home.remember(service)

      const complaints = await home.backUp(made)
      home.clearFaults()
      for (const service of made) {
        if (complaints.get(service.name)!.length > 0) continue

        const all = [...kept.get(service.name)!, {time: secondOf(home.now), group: service.name}]
        const marks = marksByDefinition(all, rules, ZONES[0]!)
        const expected = all.filter((_, index) => marks[index] === 'keep')
        kept.set(service.name, expected)
        const good = (await home.good(service)).map(({time}) => secondOf(time))
        const lost = expected.filter(({time}) => !good.includes(time))
        wrong.push(
          ...lost.map(({time}) => `${service.name}: the backup of ${new Date(time * 1000).toISOString()} is gone`),
        )
        if (expected.length < all.length) wrong.push(...(await home.lies(service)))
      }

      home.now += die.pick([3, 20, 24, 30, 100]) * HOUR_MS
      for (const service of made) liveOn(die, service)
    }

    return wrong
  } finally {
    home.remove()
  }
}

async function goWrong(home: TrialHome, service: TrialService, die: Dice, report: TrialReport): Promise<void> {
  const places = Array.from({length: 20}, (): FaultPlace => ({
    die,
    service,
    part: die.pick(service.parts),
    backend: home.backend,
    root: home.at('backups'),
  }))
  const fault = die.pick(FAULTS.filter((candidate) => places.some((place) => candidate.fits(place))))
  const place = places.find((candidate) => fault.fits(candidate))!
  const before = contentsOf(service)
  const lastNight = home.remembered(service)
  home.remember(service)
  fault.before?.(place)
  const after = contentsOf(service)
  if (fault.losesFiles) home.remember(service)

  for (const [name, script] of Object.entries(fault.programs?.(place) ?? {})) home.program('faulty', name, script)

  const complaints = await home.backUp([service])
  home.clearFaults()
  fault.repair?.(place)
  fault.after?.(place)
  home.now += HOUR_MS
  const status = (await home.status()).get(service.name)
  const said = [...complaints.get(service.name)!, ...(status?.state === 'ok' ? [] : [JSON.stringify(status)])].join(
    '\n',
  )
  const title = `${home.backend}, ${fault.name}, ${service.name}`
  const isNamed = fault.names(place).some((word) => said.includes(word))
  if (!isNamed) report.silent.push(`${title}: ${said}`)

  const lies = await home.lies(service, await promised(home, service, status))
  report.differences.push(...lies.map((line) => `${title}: ${line}`))
  fault.cleanUp?.(place)
  if (!fault.losesFiles) return

  // Without a hold, these backups would displace all earlier ones.
  for (let round = 0; round < KEEP_LAST; round++) {
    await home.backUp([service])
    home.now += HOUR_MS
  }

  const changed = [...before].filter(([file, digest]) => after.get(file) !== digest)
  const lost = new Map(changed.flatMap(([file]) => (lastNight.has(file) ? [[file, lastNight.get(file)!]] : [])))
  const unrecoverable = await home.unrecoverable(service, lost)
  report.differences.push(...unrecoverable.map((file) => `${title}: no held backup has ${file}`))
}

/** Returns the verified backups, except for those that were stored with a problem which the status still reports. */
async function promised(home: TrialHome, service: TrialService, status: ServiceStatus | undefined): Promise<Backup[]> {
  const problems = new Set(status?.findings?.filter(({severity}) => severity === 'problem').map(({id}) => id))
  return (await home.good(service)).filter(({findings = []}) => !findings.some(({id}) => problems.has(id)))
}
