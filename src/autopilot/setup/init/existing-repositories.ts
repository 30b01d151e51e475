/** Tells the owner what `init` does with a restic repository that they already had. */

import {externalBackups, leftOutNotes, leftOutPaths} from '../../backup/external.js'
import type {Autopilot} from '../../core/autopilot.js'
import {copyTargets, isInCluster, primaryTarget} from '../../core/settings/target.js'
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
  const passwords = [
    {given: flags['password-file'], saved: settings.backup.repositoryPasswordSource},
    {given: flags['copy-password-file'], saved: settings.copies[0]?.backup.repositoryPasswordSource},
  ]
  for (const {given, saved} of passwords) {
    if (given !== undefined && saved !== undefined) command.note(copiedPasswordNote(saved))
  }

  const service = settings.services.find((candidate) => candidate.backup && !isInCluster(candidate))
  if (service === undefined || flags['skip-test']) return

  for (const target of [primaryTarget(settings, service), ...copyTargets(settings, [service])]) {
    if (target.destination.backup.repository === undefined) continue

    const snapshots = await drivers
      .destination(target)
      .andThen((destination) => destination.list({known: [], withExternal: true}))
      .map(({external = []}) => externalBackups(autopilot, service, external))
    // The check of the destinations has reported what keeps one from being listed.
    for (const note of leftOutNotes(leftOutPaths(autopilot, snapshots.unwrapOr([])))) command.note(note)
  }
}
