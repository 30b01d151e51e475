import {ok, safeTry} from 'neverthrow'
import type {Stream} from '../../core/drivers/payload.js'
import type {Capturer} from '../../core/drivers/source.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {withHooks} from '../files/hooks.js'
import {FEATURES, PluginHost} from './host.js'
import {exportGuest} from './transfer.js'

/** Backs a guest up as the tar archive that its plugin exports. */
export function pluginCapturer(host: PluginHost, guest: string, service: ServiceSettings): Capturer {
  const check = () => host.require(FEATURES.backup, 'back up guests').andThen(() => host.checkExists(guest))
  return {
    check,
    capture: (_context, use) =>
      safeTry(async function* () {
        yield* check()
        const hasCleanup = (yield* host.missing(['cleanup'])).length === 0
        const cleanUp = async (_service: ServiceSettings, programs: Programs) =>
          hasCleanup ? new PluginHost(host.plugin, programs).call('cleanup', {guest}).map(() => {}) : ok()

        const captured = yield* withHooks(service, {thaw: cleanUp}, host.programs, () =>
          safeTry(async function* () {
            const components = yield* host.components(guest)
            const stream: Stream = {
              format: 'tar',
              isOpaque: true,
              read: (sink) =>
                safeTry(async function* () {
                  // An export that was killed together with the autopilot may have left its snapshot behind.
                  yield* await cleanUp(service, host.programs)
                  return exportGuest(host, guest, components, sink)
                }),
            }
            return ok({value: yield* use({stream}), components})
          }),
        )
        return ok({...captured, ...captured.value, warnings: []})
      }),
  }
}
