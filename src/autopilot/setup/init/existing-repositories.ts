/** Tells the owner what `init` does with a restic repository that they already had. */

import {externalBackups, leftOutNotes, leftOutPaths} from '../../backup/external.js'
import type {Autopilot} from '../../core/autopilot.js'
import {destinationsOf, isInCluster, targetsOf} from '../../core/settings/target.js'
import {copiedPasswordNote} from '../add/repository-password.js'
import type {InitContext} from './context.js'
import type {InitFlags} from './flags.js'

/** Names the copies of the given password files, and the snapshots that belong to no service. */
export async function describeRepositories(
  {command}: InitContext,
  autopilot: Autopilot,
  flags: InitFlags,
): Promise<void> {
  const {drivers, settings} = autopilot
  const [ofRoot, ofCopy] = destinationsOf(settings).map(({backup}) => backup.repositoryPasswordSource)
  if (flags['password-file'] && ofRoot) command.note(copiedPasswordNote(ofRoot))
  if (flags['copy-password-file'] && ofCopy) command.note(copiedPasswordNote(ofCopy))

  const service = settings.services.find((candidate) => candidate.backup && !isInCluster(candidate))
  if (service === undefined || flags['skip-test']) return

  for (const target of targetsOf(settings, service)) {
    if (target.destination.backup.repository === undefined) continue

    const snapshots = await drivers
      .destination(target)
      .andThen((destination) => destination.list({known: [], withExternal: true}))
      .map(({external = []}) => externalBackups(autopilot, service, external))
    // The check of the destinations has reported what keeps one from being listed.
    for (const note of leftOutNotes(leftOutPaths(autopilot, snapshots.unwrapOr([])))) command.note(note)
  }
}
