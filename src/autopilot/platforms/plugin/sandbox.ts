import {createHash} from 'node:crypto'
import {ok, okAsync, safeTry} from 'neverthrow'
import {failAsync} from '../../../domain/failure.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import type {Sandbox, TestGuest} from '../../core/drivers/restorer.js'
import {TEMPORARY_GUEST} from '../../core/programs/plugin.js'
import {tarOf} from '../files/unpack.js'
import {FEATURES, type PluginHost} from './host.js'
import {importGuest} from './transfer.js'

const TEST_GUEST = new RegExp(String.raw`^${TEMPORARY_GUEST.test}(\d{8}-\d{6}-[0-9a-z]{4})-[0-9a-f]{8}$`)
const NO_PROGRAMS = 'a plugin cannot run programs in the guest'

/** Returns an eight-digit hash of a text for use in a guest's name, because hypervisors limit the length of names. */
export function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 8)
}

/**
 * Returns the restore test environment for a hypervisor plugin. Test guests are booted with the plugin's `test_boot`
 * action.
 */
export function pluginSandbox(host: PluginHost, service: string): Sandbox {
  const {name, options} = host.plugin
  return {
    scope: `plugin:${name}:${shortHash(JSON.stringify(options))}`,
    form: 'stream',
    list: (isSelected) =>
      host.guests().map((guests) =>
        guests
          .filter((guest) => {
            const run = TEST_GUEST.exec(guest)?.[1]
            return run !== undefined && isSelected(run)
          })
          .map((guest) => testGuest(host, guest)),
      ),
    prepare: () => host.require(FEATURES['restore-test'], 'test restores').map(() => ({silent: NO_PROGRAMS})),
    restore: (run, {backup, open}) =>
      safeTry(async function* () {
        const guest = `${TEMPORARY_GUEST.test}${run}-${shortHash(service)}`
        const stream = yield* tarOf(yield* open(), backup.id).mapErr(notTestable)
        yield* importGuest(host, guest, true, stream)
        return ok(testGuest(host, guest))
      }),
  }
}

/**
 * Returns a restore test's temporary guest on a plugin-managed hypervisor. `isolate` and `start` do nothing here. The
 * plugin's `test_boot` action does both, so the guest never boots with its network connected.
 */
function testGuest(host: PluginHost, guest: string): TestGuest {
  return {
    name: guest,
    label: guest,
    isolate: () => okAsync(),
    start: () => okAsync(),
    watch: () => host.call('test_boot', {guest}).map(({booted}) => booted),
    execute: () => failAsync('not-supported', NO_PROGRAMS),
    delete: () => host.delete(guest),
  }
}
