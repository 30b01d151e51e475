import {okAsync} from 'neverthrow'
import type {Async} from '../../../core/drivers/payload.js'
import type {RestorePlan, RestoreRequest} from '../../../core/drivers/restorer.js'
import type {Context} from './steps.js'

/**
 * Extends the plan of an in-place restore with the containers to stop and the paths to replace. Returns the failures of
 * `ServiceFiles.previewRestore`.
 */
export function withPreview(
  plan: RestorePlan,
  {autopilot: {programs}, files, service}: Context,
  {backup, inPlace, part, undo}: RestoreRequest,
): Async<RestorePlan> {
  if (files.previewRestore === undefined || !inPlace || part !== undefined || undo !== undefined) return okAsync(plan)
  const storedPaths = (backup.components ?? []).filter(({leftOut}) => leftOut === undefined).map(({name}) => name)
  // Skip dumps of remote database servers. They have no data directory, and a restore does not load them.
  const dumps = (backup.components ?? []).filter(
    ({database, paths = []}) => database?.method === 'dump' && paths.length > 1,
  )
  return files.previewRestore(service, storedPaths, programs).map(({replaced, stopped, warnings}) => {
    const steps = [
      ...(stopped.length === 0 ? [] : [`stop ${stopped.join(', ')}`]),
      ...replaced.map((path) => `replace ${path}`),
      ...dumps.map(({name}) => `load the dump of ${name}`),
      `start ${service.name} with the image versions of the backup, and run its health checks`,
    ]
    return {
      ...plan,
      preview: {...plan.preview, stopped, replaced},
      text: [plan.text, ...steps.map((step) => `  ${step}`)].join('\n'),
      warnings: [...plan.warnings, ...warnings],
    }
  })
}
