import {isDeepStrictEqual} from 'node:util'
import type {FindingCode, Backup} from '../../../src/autopilot/core/state/catalog-records.js'
import {dice} from '../placement/random-clusters.js'
import type {Tamperer} from './replicas.js'
import {DESTINATIONS, openSite, type DestinationName, type Role, type Site} from './sites.js'

/** What the autopilot says about a destination that had two replicas. */
interface Verdict {
  /** State of the service. */
  readonly state: 'ok' | 'pending' | 'problem' | 'unknown'
  /** The open findings. Each has sent one alert. */
  readonly findings: readonly FindingCode[]
  /** The replicas that are still listed as verified. */
  readonly verified: readonly ('newest' | 'older')[]
}

interface Scene {
  readonly tamperer: Tamperer
  readonly older: Backup
  readonly newest: Backup
  /** Runs `status`, and throws unless the service has this state. */
  expectState(state: Verdict['state']): Promise<void>
}

interface ReplicaFault {
  readonly name: string
  inject(scene: Scene): unknown
  /** Applies to every source, destination, role and observer. */
  readonly expected: Verdict
  /** Number of alerts, if it is not one per open finding. */
  readonly alerts?: number
  /** The destinations where the fault is indistinguishable from another one, with the verdict for that one. */
  readonly looksLike?: Partial<Record<DestinationName, Verdict>>
  /** The destinations where the fault cannot be detected, with the reason. */
  readonly notOn?: Partial<Record<DestinationName, string>>
}

const INTACT: Verdict = {state: 'ok', findings: [], verified: ['newest', 'older']}
const NEWEST_DAMAGED: Verdict = {state: 'problem', findings: ['replica-damaged'], verified: ['older']}
const NEWEST_DELETED: Verdict = {state: 'ok', findings: ['history-deleted'], verified: ['older']}
/** Until someone repairs a repository, all its backups count as damaged, including new ones. */
const REPOSITORY_DAMAGED: Verdict = {...NEWEST_DAMAGED, verified: []}
const IN_SHARED_DATA = {'restic repository': REPOSITORY_DAMAGED}
const NEEDS_READ = {'Proxmox storage': 'the API cannot read a guest archive, and reports only its size'}

const FAULTS: readonly ReplicaFault[] = [
  {
    name: 'truncated',
    inject: ({newest, tamperer}) => tamperer.truncate(newest),
    expected: NEWEST_DAMAGED,
    looksLike: IN_SHARED_DATA,
  },
  {
    name: 'bit flipped',
    inject: ({newest, tamperer}) => tamperer.flipBit(newest, 'changed'),
    looksLike: IN_SHARED_DATA,
    expected: NEWEST_DAMAGED,
    notOn: NEEDS_READ,
  },
  {
    name: 'bit flipped with the same mtime',
    inject: ({newest, tamperer}) => tamperer.flipBit(newest, 'kept'),
    looksLike: IN_SHARED_DATA,
    expected: NEWEST_DAMAGED,
    notOn: NEEDS_READ,
  },
  {
    name: 'replaced by an older replica',
    inject: ({newest, older, tamperer}) => tamperer.replace(newest, older),
    looksLike: IN_SHARED_DATA,
    expected: NEWEST_DAMAGED,
  },
  {
    name: 'manifest, tags or notes forged',
    inject: ({newest, tamperer}) => tamperer.forge(newest),
    expected: NEWEST_DAMAGED,
    // A guest's backups count whatever their notes say. Only its tags connect a restic snapshot with its service.
    looksLike: {'Proxmox storage': INTACT, 'restic repository': NEWEST_DELETED},
  },
  {name: 'newest deleted', inject: ({newest, tamperer}) => tamperer.delete(newest), expected: NEWEST_DELETED},
  {
    name: 'older deleted',
    inject: ({older, tamperer}) => tamperer.delete(older),
    expected: {state: 'ok', findings: ['history-deleted'], verified: ['newest']},
  },
  {
    name: 'all deleted',
    inject({newest, older, tamperer}) {
      tamperer.delete(older)
      tamperer.delete(newest)
    },
    expected: {state: 'problem', findings: ['history-deleted'], verified: []},
  },
  {name: 'only touched', inject: ({newest, tamperer}) => tamperer.touch(newest), expected: INTACT},
  {name: 'offline', inject: ({tamperer}) => tamperer.disconnect(), expected: {...INTACT, state: 'unknown'}},
  {
    name: 'offline and connected again',
    async inject(scene) {
      const connect = await scene.tamperer.disconnect()
      await scene.expectState('unknown')
      await connect()
    },
    expected: INTACT,
  },
  {
    name: 'truncated and repaired',
    async inject(scene) {
      const repair = scene.tamperer.truncate(scene.newest)
      await scene.expectState('problem')
      repair()
    },
    expected: INTACT,
    // No alert is delivered here, so the recovery replaces the queued alert about the damage.
    alerts: 1,
  },
]

/** The first thing that runs after the fault. */
const OBSERVERS = ['status', 'backup verify', 'the next night'] as const

/** One fault at one kind of destination, once in a first replica and once in a copy. */
export interface VerdictTrial {
  readonly title: string
  readonly seed: number
  readonly fault: ReplicaFault
  readonly destination: DestinationName
  readonly observer: (typeof OBSERVERS)[number]
}

/** Returns all combinations of fault, destination and observer in a random order, and then starts over with other sources. */
export function verdictTrials(seed: number, count: number): VerdictTrial[] {
  const die = dice(seed)
  const combinations = FAULTS.flatMap((fault) =>
    DESTINATIONS.filter((destination) => fault.notOn?.[destination] === undefined).flatMap((destination) =>
      OBSERVERS.map((observer) => ({fault, destination, observer, order: die.next()})),
    ),
  ).sort((a, b) => a.order - b.order)
  return Array.from({length: count}, (_, index) => {
    const {destination, fault, observer} = combinations[index % combinations.length]!
    const title = `${destination}, ${fault.name}, seen by ${observer}`
    return {title, seed: die.between(0, 1e9), fault, destination, observer}
  })
}

/** Returns a line for each way in which the autopilot deviates from the expected verdict. */
export async function runVerdictTrial(trial: VerdictTrial): Promise<string[]> {
  const roles: readonly Role[] = ['first replica', 'copy']
  const deviations = roles.map(async (role) => {
    const site = await openSite(dice(trial.seed), trial.destination, role)
    const lines = await deviationsAt(site, trial)
      .catch((error: Error) => [String(error.stack)])
      .finally(() => site.remove())
    return lines.map((line) => `${role} of a ${site.source}: ${line}`)
  })
  return (await Promise.all(deviations)).flat()
}

async function deviationsAt(site: Site, {destination, fault, observer}: VerdictTrial): Promise<string[]> {
  const {copy, home, service, tamperer} = site
  const complaints = [...(await site.night()), ...(await site.night())]
  const [newest, older] = home.recorded(service, copy)
  if (complaints.length > 0 || newest === undefined || older === undefined) {
    return [`two ordinary nights failed: ${complaints.join('; ')}`]
  }

  const expectState = async (state: Verdict['state']): Promise<void> => {
    const status = (await home.status()).get(service.name)!
    if (status.state !== state) throw new Error(`expected the state ${state}: ${JSON.stringify(status)}`)
  }

  await fault.inject({tamperer, older, newest, expectState})
  const verdict = fault.looksLike?.[destination] ?? fault.expected
  const isNightFailed = observer === 'the next night' && verdict === REPOSITORY_DAMAGED
  // A new, intact replica ends the problem, and leaves a notice.
  const isSuperseded = observer === 'the next night' && !isNightFailed && verdict.state === 'problem'
  // A Proxmox storage goes offline with the guest's node, so the night misses the guest's backup as well.
  const isMissed = observer === 'the next night' && destination === 'Proxmox storage' && verdict.state === 'unknown'
  let expected = verdict
  if (isSuperseded) expected = {...verdict, state: 'ok'}
  if (isMissed) expected = {...verdict, state: 'problem'}

  const deviations: string[] = []
  if (observer === 'status') await home.status()
  if (observer === 'the next night') complaints.push(...(await site.night()))
  if (observer === 'backup verify' && (await home.verify(service, copy)) !== (expected === INTACT)) {
    deviations.push(`backup verify ${expected === INTACT ? 'failed' : 'passed'}`)
  }

  // No scan from here on: the observer alone must have recorded the verdict.
  const status = home.recordedStatus().get(service.name)!
  const findings = (status.findings ?? []).filter(({kind}) => kind !== 'shared-disk')
  const verified = home.recorded(service, copy).filter(({state}) => state === 'ok')
  const isVerified = ({id}: Backup): boolean => verified.some((backup) => backup.id === id)
  const actual: Verdict = {
    state: status.state,
    findings: findings.map(({kind}) => kind),
    verified: (['newest', 'older'] as const).filter((age) => isVerified(age === 'newest' ? newest : older)),
  }
  if (!isDeepStrictEqual(actual, expected)) {
    const reasons = [status.problem, ...complaints].join('; ')
    deviations.push(`${JSON.stringify(actual)} instead of ${JSON.stringify(expected)} (${reasons})`)
  }

  if (findings.some((finding) => finding.destination !== copy)) deviations.push('a finding names another destination')

  const alerts = home.alertsOf(service)
  const failureAlerts = isNightFailed && copy === undefined ? 1 : 0
  if (alerts.length !== (fault.alerts ?? expected.findings.length) + failureAlerts) {
    deviations.push(`alerts: ${JSON.stringify(alerts)}`)
  }

  if (verdict.state === 'unknown') return deviations

  const hasNewReplica = verified.some(({id}) => id !== newest.id && id !== older.id)
  if (observer === 'the next night' && !isNightFailed && !hasNewReplica) {
    deviations.push(`no new replica: ${complaints.join('; ')}`)
  }

  return [...deviations, ...(await site.lies(verified))]
}
