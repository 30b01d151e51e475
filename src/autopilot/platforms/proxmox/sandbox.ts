import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {guestNameOrId, type Guest} from '../../../domain/guest.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {BOOT_MS} from '../../../domain/restore-test/boot-watch.js'
import type {BackupTest} from '../../../domain/restore-test/result.js'
import {testRunOf} from '../../../domain/restore-test/test-guest.js'
import {BackupTestService} from '../../../services/backup-test/backup-test.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import {TestGuests} from '../../../services/restore-test/test-guests.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {GuestTester, GuestTestRequest} from '../../core/drivers/restorer.js'
import {guestAccess, GuestPrograms} from '../../core/programs/guest-programs.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isDeployed, TEST_POOL} from './deployed.js'
import {LeftoverClaims} from './leftovers.js'
import {stage, unstage} from './staging.js'

/** The default of `--timeout`. A large guest takes hours to restore. */
const RESTORE_MS = 12 * 3_600_000

/** Tests the backups of a Proxmox guest with the engine of `backup test`. */
export function guestTester(service: ServiceSettings, autopilot: Autopilot): GuestTester {
  return {
    scope: 'proxmox',
    form: 'native',
    list: (isSelected) =>
      safeTry(async function* () {
        const {access, pve, settings} = yield* connect(autopilot)
        const guests = new TestGuests(pve, settings, access)
        const found = yield* guests.list(isSelected)
        return ok(
          found.map((guest) => ({name: guestNameOrId(guest), delete: () => deleteLeftover(autopilot, guests, guest)})),
        )
      }),
    test: (request) =>
      safeTry(async function* () {
        const {backup} = request
        const payload = yield* request.open()
        if (payload.native?.ref !== undefined) return testVolume(autopilot, payload.native.ref, request)

        const volume = yield* stage(autopilot, service, backup, payload).mapErr((failed) =>
          failed.kind === 'check-failed' ? failed : notTestable(failed),
        )
        const tested = await testVolume(autopilot, volume, request)
        warnOnFailure(await unstage(autopilot, volume), `delete the uploaded archive ${volume}`, autopilot.installation)
        const copy = {volume: backup.id, time: new Date(backup.time).toISOString(), sizeBytes: backup.sizeBytes}
        return tested.map((test) => ({...test, backup: copy}))
      }),
  }
}

function deleteLeftover(autopilot: Autopilot, guests: TestGuests, guest: Guest): ResultAsync<void, Failure> {
  const {node, tags, type, vmid} = guest
  const claims = new LeftoverClaims(autopilot)
  // The tags prove this guest, so the claim needs nothing to recognize a restore task.
  const claim = {run: testRunOf(tags) ?? '', vmid, type, node, user: '', claimedMs: 0}
  return new ResultAsync(guests.delete(guest))
    .andTee(() => claims.remove(claim))
    .orElse((failed) => claims.add({...claim, obstacle: failed.message}).andThen(() => err(failed)))
}

function connect(autopilot: Autopilot) {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {acceptedKeys, storage, vmids} = autopilot.settings.restoreTests
    const pool = (await isDeployed(autopilot)) ? TEST_POOL : undefined
    const access = guestAccess(autopilot)
    const ssh: NodeShell = (node, words) => new GuestPrograms(pve, access).onNode(node, words)
    return ok({pve, settings: {acceptedKeys, pool, storage, vmids}, access: {ssh, waitOptions: access.waitOptions}})
  })
}

function testVolume(autopilot: Autopilot, volume: string, request: GuestTestRequest): ResultAsync<BackupTest, Failure> {
  const {checks, overrides = {}, run, signal} = request
  const {delayMs, keep} = autopilot.settings.restoreTests
  return safeTry(async function* () {
    const {access, pve, settings} = yield* connect(autopilot)
    await identifyCluster(pve, autopilot.testRecord)
    const {timeoutMs = RESTORE_MS} = overrides
    const waitOptions = () => ({...autopilot.installation.waitOptions(timeoutMs), signal})
    const engine = new BackupTestService(pve, {
      ...settings,
      ...access,
      keep,
      full: false,
      bootTimeoutMs: BOOT_MS,
      ...overrides,
      ...defined({earlierTests: autopilot.testRecord?.list()}),
      checks: [...checks, ...(overrides.checks ?? [])],
      claims: new LeftoverClaims(autopilot),
      lingerMs: delayMs,
      run,
      waitOptions,
    })
    await engine.removeLeftovers()
    const plan = await engine.plan({names: [volume], selectors: [], all: false})
    if (plan.isErr()) return err(notTestable(plan.error))

    const {tests} = yield* plan.value.apply(waitOptions())
    return ok(tests[0]!)
  })
}
