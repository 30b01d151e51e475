import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, failure, failureDocument, type Failure} from '../../domain/failure.js'
import {guestLabel, guestNameOrId, type GuestRef} from '../../domain/guest.js'
import {notDeletedText, type BackupTest, type TestResult} from '../../domain/restore-test/result.js'
import {testGuestDeletion} from '../../domain/restore-test/test-guest.js'
import {joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {counted, oneLine} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {formatDuration} from '../../domain/time/duration.js'
import {withCreatedAt, type WithCreatedAt} from '../../domain/time/output.js'
import type {TestPreview} from '../../services/backup-test/backup-test.js'
import {asTime} from '../output/human.js'
import {singleLine} from '../output/wrap.js'

type Outcome = BackupTest | TestPreview

/** Describes a planned test, or why it cannot run. */
export function previewText(preview: TestPreview): Prose {
  const label = guestLabel(preview)
  if ('result' in preview) return indented([`${label}: ${preview.result}: ${preview.reason}`, preview.hint])

  const {backup, memoryBytes, node, restore, storages} = preview
  const size = backup?.sizeBytes === undefined ? '' : ` (${formatSize(backup.sizeBytes)})`
  const needs = [
    ...storages.map(({bytes, storage}) => `${formatSize(bytes)} on ${storage}`),
    `${formatSize(memoryBytes)} of memory`,
  ]
  return indented([`${label}: test ${backup?.volume}${size}`, `${restore} restore on ${node}: ${needs.join(', ')}`])
}

/** Describes each test, and counts the results in the last line. */
export function testsText(tests: readonly BackupTest[]): Prose {
  const others = (['failed', 'unconfirmed', 'skipped'] as const)
    .filter((result) => count(tests, result) > 0)
    .map((result) => `${count(tests, result)} ${result}`)
  const summary = [`${count(tests, 'booted')} of ${counted(tests.length, 'guest')} booted`, ...others].join(', ')
  return joinProse([...tests.map(testText), summary], '\n')
}

function testText(test: BackupTest): Prose {
  const {backup, bootSeconds, keptAs, leftOut, removed, restore, restoreSeconds} = test
  const times = [
    backup && `backup of ${asTime(backup.time)}`,
    restoreSeconds !== undefined && `fully restored in ${formatDuration(restoreSeconds)}`,
    bootSeconds !== undefined && `booted in ${formatDuration(bootSeconds)}`,
  ]
  return indented([
    `${guestLabel(test)}: ${test.result}: ${test.reason}`,
    times.filter(Boolean).join(', '),
    restore === 'live' && 'live restore: only part of the backup was read. To read all of it, add --full',
    leftOut.length > 0 && `not in the backup: ${leftOut.join(', ')}`,
    removed.length > 0 && `tested without: ${removed.join(', ')}`,
    ...test.warnings,
    keptAs !== undefined &&
      prose`kept as ${keptAs}. To delete it: ${testGuestDeletion({type: test.type, vmid: keptAs})}`,
    test.hint,
  ])
}

/** Text from a guest must not be able to start a line of its own, which could pose as a result. */
function indented(lines: readonly (Prose | false | undefined)[]): Prose {
  const shown = compact(lines).filter((line) => line !== '')
  return joinProse(shown.map(singleLine), '\n  ')
}

/** Unlike a plain `Omit`, this keeps the fields that only some kinds of outcome have. */
type OutcomeFields<T> = T extends unknown ? Partial<Omit<T, 'backup' | 'screenshot'>> : never

/** A test or its preview, as it is printed. */
type TestJson = GuestRef &
  OutcomeFields<Outcome> &
  Partial<ReturnType<typeof failureDocument>> & {
    readonly target: string
    readonly ok: boolean
    readonly dryRun?: true
    readonly backup?: WithCreatedAt<NonNullable<Outcome['backup']>>
  }

/** Returns the JSON document of tests or their previews. Only a test without a failure, or one that can run, is `ok`. */
export function testsDocument(outcomes: readonly Outcome[], more: {readonly dryRun?: true} = {}) {
  const results = outcomes.map((outcome): TestJson => {
    const backup = outcome.backup && withCreatedAt(outcome.backup)
    const fields = {
      target: guestNameOrId(outcome),
      ok: true,
      ...more,
      ...defined({...outcome, backup, screenshot: undefined}),
    }
    const failed = failureOf(outcome)
    return failed === undefined ? fields : {...fields, ok: false, ...failureDocument(failed)}
  })
  const summary = {
    ok: results.filter(({ok}) => ok).length,
    failed: count(outcomes, 'failed'),
    unconfirmed: count(outcomes, 'unconfirmed'),
    skipped: count(outcomes, 'skipped'),
  }
  return {results, summary}
}

/** Returns an error for each test that is not `ok` in the JSON document. */
export function testErrors(outcomes: readonly Outcome[]): Failure[] {
  const errors: Failure[] = []
  for (const outcome of outcomes) {
    const failed = failureOf(outcome)
    if (failed === undefined || !('result' in outcome)) continue

    errors.push({...failed, message: oneLine(`${guestNameOrId(outcome)}: ${outcome.result}: ${failed.message}`)})
  }

  return errors
}

function failureOf(outcome: Outcome): Failure | undefined {
  if (!('result' in outcome)) return undefined

  const {hint, reason, result, type} = outcome
  if (result !== 'booted') return failure(result === 'failed' ? 'check-failed' : 'partial', reason, defined({hint}))

  const vmid = 'leftAs' in outcome ? outcome.leftAs : undefined
  if (vmid === undefined) return undefined
  return failure('partial', notDeletedText(vmid), {hint: prose`To delete it: ${testGuestDeletion({type, vmid})}`})
}

/** Returns 10 if a test failed, 9 if one was skipped, is unconfirmed or has left its guest, and otherwise 0. */
export function exitCodeOfTests(outcomes: readonly Outcome[]): number {
  if (count(outcomes, 'failed') > 0) return EXIT_CODES['check-failed']
  return testErrors(outcomes).length > 0 ? EXIT_CODES.partial : 0
}

function count(outcomes: readonly Outcome[], result: TestResult): number {
  return outcomes.filter((outcome) => 'result' in outcome && outcome.result === result).length
}
