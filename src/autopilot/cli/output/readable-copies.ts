/** Warnings about copies that are less protected than the encrypted backups from which they are made. */

import fs from 'node:fs'
import path from 'node:path'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {homelab, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import {isFolderResponsive} from '../../core/backup-folder.js'
import {repositoryAddress} from '../../core/settings/location.js'
import type {AutopilotSettings, DestinationSettings} from '../../core/settings/settings.js'
import {isEncrypted, localFolder} from '../../core/settings/target.js'
import {generatedPasswordFiles} from '../../destinations/restic/login.js'

/** Returns a warning with the remedy for each destination that its disk alone opens, although it should be encrypted. */
export async function readableCopyWarnings({copies}: AutopilotSettings, environment: AppEnvironment): Promise<Prose[]> {
  const warnings: Prose[] = []
  for (const copy of copies) {
    const folder = localFolder(copy.backup)
    if (folder === undefined || !(copy.lacksEncryption || isEncrypted(copy.backup))) continue

    const address = repositoryAddress(copy.backup)
    const isReadable = address !== undefined && !copy.isPaused && (await isFolderResponsive(folder))
    const stored = isReadable ? generatedPasswordFiles(address).filter((file) => fs.existsSync(file)) : []
    if (copy.lacksEncryption) {
      warnings.push(unencryptedWarning(copy, stored, environment))
    } else if (stored.length > 0) {
      const where = stored.join(' and ')
      warnings.push(
        `the disk of ${copy.name} still has a password for its copies, in ${where}. Keep the password on this machine, and delete it there`,
      )
    }
  }

  return warnings
}

function unencryptedWarning(
  {backup, name}: DestinationSettings,
  stored: readonly string[],
  environment: AppEnvironment,
): Prose {
  const problem = `the backups are encrypted, but anyone who has the disk of ${name} can read their copies`
  const accept = `To accept that instead, set "encrypt: false" for ${name}`
  const [password] = stored
  if (backup.backend !== 'restic') {
    return `${problem}, because backend: files has no encryption. Replace the destination with an encrypted one. ${accept}`
  }

  const file = path.join(secretsFolder(environment), `autopilot-${name}-password`)
  const move =
    password === undefined
      ? `Move the password from ${generatedPasswordFiles(repositoryAddress(backup)!)[1]}, if it has copies already, to ${file}`
      : prose`Move the password off the disk: ${runOn('this-computer')`install -D -m 600 ${password} ${file}`} and ${runOn('this-computer')`rm ${stored}`}`
  return prose`${problem}. ${move}. Add "repository_password_file: ${file}" to ${name} in backup.copies: ${homelab`autopilot edit`}. Then print the kit: ${homelab`autopilot recovery-kit`}. ${accept}`
}
