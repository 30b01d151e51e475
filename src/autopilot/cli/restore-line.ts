import path from 'node:path'
import {Flags} from '@oclif/core'
import {textFlag} from '../../cli/flags.js'
import type {FlagValues} from '../../cli/list-command.js'
import {overcommitDataFlag} from '../../cli/placement-flags.js'
import {expandHome} from '../../config/locations.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, joinProse, type Advice} from '../../domain/text/advice.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {shortBackupId} from '../backup/catalog/selection.js'
import {isEmptyOrNew} from '../platforms/files/restore-files.js'
import type {backupFlags} from './chosen-backup.js'

/** The flags that say where and how `autopilot restore` writes. */
export const placeFlags = {
  to: textFlag(
    'Folder to restore files to, or HOST:DIR for a folder on the host of the service. The folder must be new or empty, unless you select files with --path.',
    'DIR',
  ),
  as: textFlag('Name of the restored VM or container. Default: NAME-restored.', 'NAME'),
  'in-place': Flags.boolean({
    description: 'Overwrite the original files, VM or container.',
    exclusive: ['as', 'to'],
  }),
  'no-safety-copy': Flags.boolean({
    description: 'Overwrite a Proxmox guest without backing it up first. If the restore fails, the guest is lost.',
    dependsOn: ['in-place'],
  }),
  overcommit: Flags.boolean({
    description: `${overcommitDataFlag.overcommit.description} With --to, skip the check of the free space.`,
  }),
  path: textFlag('Restore only this file or folder.', 'PATH'),
  'allow-other-disk': Flags.boolean({
    description: 'Restore files although the disk that usually holds them is not mounted.',
    exclusive: ['as', 'to', 'undo'],
  }),
}

type PlaceFlags = Partial<FlagValues<typeof backupFlags & typeof placeFlags>> & {readonly 'dry-run'?: boolean}

/** Returns the command that repeats a restore with the backup that has this ID. */
export function restoreLine(service: string, backup: string, flags: PlaceFlags, cwd: string): Advice {
  // A failed restore may have left the readable files in the folder, and a whole backup needs an empty one.
  const folder = flags.to === undefined ? undefined : path.resolve(cwd, flags.to)
  const isUsed = folder !== undefined && flags.path === undefined && !isEmptyOrNew(folder)
  const values = defined({from: flags.from, path: flags.path, as: flags.as, to: isUsed ? `${folder}-older` : flags.to})
  const words = Object.entries(values).flatMap(([flag, value]) => [`--${flag}`, value])
  for (const flag of ['in-place', 'allow-other-disk', 'overcommit', 'dry-run'] as const) {
    if (flag === 'allow-other-disk' && folder !== undefined) continue
    if (flags[flag]) words.push(`--${flag}`)
  }

  return homelab`autopilot restore ${service} --backup ${shortBackupId(backup)} ${words}`
}

/** Adds the restore command to the failure to load a config file, because users often mistake `--file` for `--path`. */
export function fileFlagFailure(failed: Failure, file: string, service: string): Failure {
  const hint = `To restore that file, use --path instead of --file: ${shellLine(['restore', service, '--path', file])}`
  if (/\.(?:json|ya?ml)$/.test(file)) return {...failed, hint: joinProse([failed.hint, hint], '\n')}
  return failure('usage', `--file selects the config file of the autopilot, but ${file} is not one`, {hint})
}

/** No shell expands the `~` in `--to=~/out`. */
export function withHomeExpanded<Flags extends {readonly to?: string | undefined}>(flags: Flags, home: string): Flags {
  return flags.to === undefined ? flags : {...flags, to: expandHome(flags.to, home)}
}
