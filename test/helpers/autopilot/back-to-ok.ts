/** Scenarios that cause a problem, follow the printed advice, and check that the autopilot is ok again. */

import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import type {FindingStatus, ServiceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import type {Message, Notification} from '../../../src/autopilot/core/settings/notification.js'
import {FINDING_CODES, type FindingCode} from '../../../src/autopilot/core/state/catalog-records.js'
import type {RunOutcome} from '../cli/run-command.js'

export const FAILURE_KINDS = [
  'failed backup',
  'failed copy',
  'failed restore test',
  'failed update',
  'failed health check',
] as const

type ProblemKind = (typeof FAILURE_KINDS)[number] | FindingCode

/** An installation of any kind, as its owner sees it. */
export interface Site {
  /** The service that gets the problem. */
  readonly service: string
  /** The file of the `alertChannel` in the config file. */
  readonly alertFile: string
  /** Runs `homelab` with these arguments. */
  homelab(...argv: string[]): PromiseLike<RunOutcome>
}

/** What the owner was told about a problem. */
interface Advice {
  /** The next steps of the finding, or the status line of a failure, followed by the alerts. */
  readonly text: string
  /** Runs the printed command that starts with `homelab PREFIX`, and expects it to succeed. */
  run(prefix: string, ...extraArguments: string[]): Promise<RunOutcome>
}

interface Scenario {
  /** Causes the problem, and runs the job that notices it. */
  cause(): unknown
  follow(advice: Advice): unknown
  /** Default: a backup of the service, which must succeed. */
  nextRun?(): unknown
  /** The code of the notice that remains, and may take over the hold. */
  readonly leavesNotice?: FindingCode
  /** Default: one for a problem or failure, and none for a notice or warning. */
  readonly allClears?: number
  /** Where the previewed restore would write. Default: `--in-place`. */
  readonly restoreFlags?: readonly string[]
}

/** Returns an entry for `notifications` in the config file, which appends each message to a file. */
export function alertChannel(file: string): object {
  return {type: 'command', command: ['sh', '-c', 'cat >>"$0"', file]}
}

/** Returns the delivered notifications, oldest first. */
export function alertsOf({alertFile}: Site): Notification[] {
  const lines = fs.existsSync(alertFile) ? fs.readFileSync(alertFile, 'utf8').split('\n').filter(Boolean) : []
  return lines.flatMap((line) => (JSON.parse(line) as Message).notifications)
}

/** Runs `homelab`, and expects exit code 0. */
export async function succeed(site: Site, ...argv: string[]): Promise<RunOutcome> {
  const outcome = await site.homelab(...argv)
  expect(outcome.exitCode, `homelab ${argv.join(' ')}\n${outcome.stdout}${outcome.stderr}`).to.equal(0)
  return outcome
}

export async function statusOf(site: Site): Promise<ServiceStatus> {
  return (await site.homelab('autopilot', 'status', site.service, '--json')).json()
}

/**
 * Registers a scenario as a test.
 * @param kind must be a string literal, because a project test searches for it
 * @param getSite returns the installation, which the caller's hooks set up and remove
 */
export function backToOk(kind: ProblemKind, title: string, getSite: () => Site, scenario: Scenario): Mocha.Test {
  return it(`${kind}: ${title}`, async () => {
    const site = getSite()
    const earlierAlerts = alertsOf(site).length
    const newAlerts = () => alertsOf(site).slice(earlierAlerts)
    const allClears = () => newAlerts().filter(({phase}) => phase === 'ends')

    await scenario.cause()
    const {isProblem, steps} = expectReported(kind, await statusOf(site))
    const alerts = newAlerts().filter(({phase}) => phase === 'begins')
    if (isProblem) expect(alerts, 'alerts about the problem').not.to.have.length(0)

    expect(allClears(), 'all-clears before the repair').to.deep.equal([])

    await scenario.follow(adviceFrom(site, [...steps, ...alerts.map(({text}) => text)].join('\n')))
    await (scenario.nextRun ? scenario.nextRun() : succeed(site, 'autopilot', 'backup', 'run', site.service))

    const notices = expectClosed(kind, await statusOf(site), scenario)
    await expectNewestRestored(site, notices, scenario)
    const expectedAllClears = scenario.allClears ?? (isProblem ? 1 : 0)
    expect(allClears(), `all-clears in ${JSON.stringify(newAlerts(), null, 2)}`).to.have.length(expectedAllClears)
  })
}

function expectReported(kind: ProblemKind, status: ServiceStatus): {isProblem: boolean; steps: string[]} {
  if (!FINDING_CODES.some((code) => code === kind)) {
    expect(status.state, JSON.stringify(status)).not.to.equal('ok')
    return {isProblem: true, steps: [String(status.problem ?? '')]}
  }

  const findings = (status.findings ?? []).filter((finding) => finding.kind === kind)
  expect(findings, `${kind} in ${JSON.stringify(status)}`).not.to.have.length(0)
  return {
    isProblem: findings.some(({severity}) => severity === 'problem'),
    steps: findings.flatMap(({nextSteps}) => nextSteps.map(String)),
  }
}

function adviceFrom(site: Site, text: string): Advice {
  return {
    text,
    run(prefix, ...extraArguments) {
      const start = text.indexOf(`homelab ${prefix}`)
      expect(start, `"homelab ${prefix}" in the advice:\n${text}\n`).not.to.equal(-1)
      const [line] = text.slice(start).split(/\n|[.,;] | && /)
      // Bash splits the words, as it does for a pasted command.
      const words = execFileSync('bash', ['-c', `printf '%s\\0' ${line}`], {encoding: 'utf8'}).split('\0')
      return succeed(site, ...words.slice(1, -1), ...extraArguments)
    },
  }
}

/** Returns the notices that remain. Other warnings may stay, because all folders of a test share a disk. */
function expectClosed(kind: ProblemKind, status: ServiceStatus, {leavesNotice}: Scenario): FindingStatus[] {
  const report = JSON.stringify(status, null, 2)
  const open = (status.findings ?? []).filter((finding) => finding.severity !== 'warning' || finding.kind === kind)
  const labels = new Set(open.map((finding) => `${finding.severity} ${finding.kind}`))
  expect([...labels], report).to.deep.equal(leavesNotice === undefined ? [] : [`notice ${leavesNotice}`])
  expect(status.state, report).to.equal('ok')
  return open
}

/** Runs a restore that must ask for a choice, and repeats it with the oldest backup that it offers. */
export async function restoreOldestOffer(site: Site, ...words: string[]): Promise<void> {
  const argv = ['autopilot', 'restore', ...words, '--yes']
  const {exitCode, stderr} = await site.homelab(...argv)
  expect(exitCode, stderr).to.equal(2)
  await succeed(site, ...argv, '--backup', /--backup (\S+)/.exec(stderr)![1]!)
}

/** Checks that only the remaining notices hold backups, and that a default restore takes the newest backup. */
async function expectNewestRestored(site: Site, notices: readonly FindingStatus[], scenario: Scenario): Promise<void> {
  const listed = await succeed(site, 'autopilot', 'backup', 'list', site.service, '--json')
  const backups = listed.json<{id: string; heldBy?: string[]}[]>()
  // The baseline of the comparison is not held by a finding.
  const allowedHolders = ['baseline', ...notices.map(({id}) => id)]
  expect(allowedHolders, 'holders of backups').to.include.members(backups.flatMap(({heldBy = []}) => heldBy))

  const {restoreFlags = ['--in-place']} = scenario
  const preview = await succeed(site, 'autopilot', 'restore', site.service, ...restoreFlags, '--dry-run', '--json')
  expect(preview.stderr).not.to.contain('skipped the newer backup')
  expect(preview.stdout, 'the default restore').to.contain(backups[0]!.id)
}
