/** The commands that restore a backup without homelab. docs/reference/backup-formats.md describes the formats. */

import path from 'node:path'
import {runOn} from '../../../domain/text/advice.js'
import {repositoryAddress, withoutLogin} from '../../core/settings/location.js'
import type {AutopilotSettings, DestinationSettings} from '../../core/settings/settings.js'
import {destinationsOf, isEncrypted} from '../../core/settings/target.js'
import {passwordFile} from '../../destinations/restic/login.js'

const run = runOn('this-computer')

export interface ManualRestore {
  readonly destination: string
  /** Completes "To …". */
  readonly why: string
  /** SERVICE stands for the name of a service, and ARCHIVE for a file in its folder. */
  readonly command: string
}

/** Returns the plain restic or tar commands for each destination that is a folder or a repository. */
export function manualRestores(settings: AutopilotSettings): ManualRestore[] {
  return destinationsOf(settings).flatMap((destination) =>
    commandsFor(destination).map((step) => ({destination: destination.name, ...step})),
  )
}

function commandsFor({backup}: DestinationSettings): Omit<ManualRestore, 'destination'>[] {
  const address = repositoryAddress(backup)
  if (address === undefined) {
    if (backup.root === undefined) return []

    const archive = path.posix.join(backup.root, 'SERVICE', 'ARCHIVE')
    const command = String(run`tar -xpf ${archive} --numeric-owner --one-top-level=restored`)
    return [{why: 'unpack an ARCHIVE (the newest .tar file in its folder)', command}]
  }

  // A login in the address would show in the process list.
  const hasLogin = withoutLogin(address) !== address
  const isGenerated = !isEncrypted(backup) && path.posix.isAbsolute(address)
  const login = [
    ...(hasLogin ? ['--repository-file', 'address.txt'] : ['--repo', address]),
    ...(isGenerated ? ['--password-file', passwordFile(address)] : []),
  ]
  const newest = ['latest', '--tag', 'homelab,service=SERVICE']
  return [
    {
      why: `restore the newest backup${hasLogin ? ', with the repository and its login saved in address.txt' : ''} (some are one tar or VMA archive)`,
      command: String(run`restic ${login} restore ${newest} --target restored`),
    },
  ]
}
