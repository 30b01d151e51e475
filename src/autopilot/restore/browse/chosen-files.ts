import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {TaskResult} from '../../../services/operation/plan.js'
import {openBackup} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {BackupPart} from '../../core/drivers/restorer.js'
import {fsPath, isLossy, lossyForms, plainPart, toText} from '../../core/programs/file-names.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {confined} from '../../platforms/files/confinement/confinement.js'
import {extract} from '../../platforms/files/restore-files.js'
import {isInContainerMount, restoreToHost} from '../../platforms/files/restore-to-host.js'
import {discardFolder} from '../../platforms/files/temporary.js'
import {tryFiles} from '../../platforms/files/unpack.js'
import {findPart, type WantedPath} from './listing.js'

/** The JSON output of restoring one file or folder. */
export interface ChosenFile extends TaskResult {
  readonly service: string
  readonly backup: string
  /** Path in the backup. */
  readonly path: string
  /** Path of the restored file or folder. */
  readonly target: string
  readonly files: number
  readonly sizeBytes: number
}

interface PathChoice extends WantedPath {
  /** Absolute path of the folder into which the chosen file or folder is restored. */
  readonly folder: string
  /** The result of `findPart`, if the caller has it already. */
  readonly part?: BackupPart
}

interface PathPlan {
  readonly preview: ChosenFile
  apply(): ResultAsync<ChosenFile, Failure>
}

/** Plans to restore one file or folder to a folder on this machine. Fails with `not-found` or `already-exists`. */
export function planPathRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  choice: PathChoice,
): ResultAsync<PathPlan, Failure> {
  const {programs} = confined(autopilot, service)
  const {folder} = choice
  programs.viewOn(undefined)?.coverTarget(folder)
  return safeTry(async function* () {
    const part = choice.part ?? (yield* findPart(autopilot, service, backup, choice))
    const {files, path: chosen, sizeBytes} = part
    const target = path.join(folder, path.basename(chosen))
    if (exists(target)) {
      return fail('already-exists', `${target} already exists`, {hint: 'Choose another folder: --to DIR'})
    }

    const preview = {service: service.name, backup: backup.id, path: chosen, target, files, sizeBytes}
    const apply = (): ResultAsync<ChosenFile, Failure> =>
      safeTry(async function* () {
        const open = () => openBackup(autopilot, service, backup)
        if (await isInContainerMount(folder, programs)) {
          const site = {...service, host: undefined, programs, service: service.name}
          return restoreToHost(site, folder, {backup, open, part, target: folder}).map(() => preview)
        }

        const payload = yield* open()
        // Extract to a temporary folder first, so that the restored file appears under its final name only after its
        // data has been verified.
        const temporary = yield* tryFiles(`write to ${folder}`, () => {
          fs.mkdirSync(folder, {recursive: true})
          return fs.mkdtempSync(path.join(fs.realpathSync(folder), '.homelab-'))
        })
        const restored = extract(payload, {backup, part}, temporary, programs).andThen(() =>
          tryFiles(`write ${target}`, () => moveOut(temporary, exactPath(temporary, chosen), folder)),
        )
        const result = restored.map((written) => ({...preview, target: written}))
        return withCleanup(result, () => discardFolder(temporary, programs))
      })
    return ok({preview, apply})
  })
}

/** Returns the exact path of an extracted file whose path may be lossy. */
function exactPath(temporary: string, chosen: string): string {
  if (!isLossy(chosen)) return chosen

  const parent = exactPath(temporary, path.dirname(chosen))
  const names = fs.readdirSync(fsPath(temporary + parent), 'latin1').map(toText)
  const matching = names.filter((name) => [name, ...lossyForms(name)].includes(path.basename(chosen)))
  if (matching.length === 1) return path.join(parent, matching[0]!)

  const advice = `Restore or download the folder ${plainPart(chosen)} instead`
  throw new Error(`${matching.length} files have this name in the list, because their names are not UTF-8. ${advice}`)
}

/** Returns the new path. */
function moveOut(temporary: string, chosen: string, folder: string): string {
  const target = path.join(folder, path.basename(chosen))
  const restored = path.join(fs.realpathSync(temporary), chosen)
  const parent = path.dirname(restored)
  // Refuse if a parent folder of the restored file is a symbolic link. A forged backup could use such a link to make
  // the rename below move any file on this machine.
  if (toText(fs.realpathSync.native(fsPath(parent), 'latin1')) !== parent) {
    throw new Error(
      `the path ${path.dirname(chosen)} in the backup contains a symbolic link, which is unsafe to follow`,
    )
  }

  if (exists(target)) throw new Error('another program created the target path during the restore')

  // Make the restored directory and its parent writable before the move. Without root, moving fails if either is
  // read-only.
  const stats = fs.lstatSync(fsPath(restored))
  const isReadOnly = stats.isDirectory() && (stats.mode & fs.constants.S_IWUSR) === 0
  if (chosen !== '/') fs.chmodSync(fsPath(parent), 0o700)
  if (isReadOnly) fs.chmodSync(fsPath(restored), stats.mode | fs.constants.S_IWUSR)

  fs.renameSync(fsPath(restored), fsPath(target))
  if (isReadOnly) fs.chmodSync(fsPath(target), stats.mode)
  return target
}

/** Unlike `fs.existsSync`, this is also true for a dangling symbolic link. */
function exists(file: string): boolean {
  try {
    fs.lstatSync(fsPath(file))
    return true
  } catch {
    return false
  }
}
