import fs from 'node:fs'
import path from 'node:path'
import type {BaseCommand} from '../../../cli/base-command.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isFolderResponsive} from '../../core/backup-folder.js'
import type {Programs} from '../../core/programs/program.js'
import type {BackupSettings} from '../../core/settings/settings.js'
import {hasArchives} from '../../platforms/files/backup-folders.js'

type Backend = BackupSettings['backend']

/** Package managers, and the commands with which they install restic. Homebrew refuses to run as root. */
const INSTALLERS = [
  // Install restic even if `apt-get update` fails. A single bad package source, such as the Proxmox VE enterprise
  // repository, makes the update fail.
  {manager: 'apt-get', commands: ['apt-get update', 'apt-get install --yes restic']},
  {manager: 'dnf', commands: ['dnf install --assumeyes restic']},
  {manager: 'pacman', commands: ['pacman --sync --noconfirm restic']},
  {manager: 'zypper', commands: ['zypper --non-interactive install restic']},
  {manager: 'apk', commands: ['apk add restic']},
  {manager: 'brew', commands: ['brew install restic']},
] as const

const WITHOUT_RESTIC = prose`restic is not installed, so each backup of files is a full archive, and about 30 are kept. To store only changes, install restic and set "backend: restic" before the first backup: ${homelab`autopilot edit`}`

interface BackendChoice {
  readonly backend?: Backend | undefined
  readonly 'install-restic'?: boolean | undefined
  readonly root: string | undefined
  /** True if the new config file needs file-based backups. */
  readonly storesFiles: boolean
  /** True if the user may be asked whether to install restic. */
  readonly isAsked: boolean
  readonly uid: number | undefined
}

/**
 * Chooses the backup backend (restic or plain files) for a new config file. Installs restic only if the user agrees or
 * has passed `--install-restic`.
 */
export async function chooseBackend(command: BaseCommand, choice: BackendChoice, programs: Programs): Promise<Backend> {
  const {root} = choice
  const existing = root === undefined ? undefined : await existingBackend(root)
  const wanted = choice.backend ?? existing
  if (choice.backend === undefined && existing === 'files') {
    command.note(
      `${root} already has archives, so backups will still be full archives. To store only changes, add --backend restic`,
    )
  } else if (existing !== undefined && existing !== wanted) {
    await command.warning(
      `the backups that are already in ${root} can be restored only with the setting "backend: ${existing}"`,
    )
  }

  if (wanted === 'files') return wanted
  if ((await isInstalled('restic', programs)) || (await offerRestic(command, choice, programs))) return 'restic'

  if (wanted === 'restic') {
    await command.warning(
      'restic is not installed, so backups of files will fail. Install restic before the first backup',
    )
  } else if (choice.storesFiles) {
    await command.warning(WITHOUT_RESTIC)
  }

  return wanted ?? 'files'
}

/** Installs restic if the user agrees or has passed `--install-restic`. Returns true if restic was installed. */
async function offerRestic(command: BaseCommand, choice: BackendChoice, programs: Programs): Promise<boolean> {
  const isRequested = choice['install-restic'] === true
  if (!isRequested && !choice.isAsked) return false

  const line = await installCommand(programs, choice.uid)
  if (line === undefined) {
    await command.warning('cannot install restic: no known package manager. To download it: https://restic.net')
    return false
  }

  const question = `With restic, backups of files store only changes. Install it (${line})?`
  if (!isRequested && !(await command.unwrap(command.prompt.confirm(question, '--install-restic', true)))) return false

  // No progress display, because sudo may ask for a password on the terminal.
  command.note('installing restic')
  const installed = await programs.run({command: '/bin/sh', args: ['-c', line]})
  if (installed.isErr()) await command.warning(`cannot install restic: ${installed.error.message}`)
  return installed.isOk() && isInstalled('restic', programs)
}

async function isInstalled(program: string, programs: Programs): Promise<boolean> {
  return (await programs.run({command: '/bin/sh', args: ['-c', 'command -v "$0"', program]})).isOk()
}

/** Returns the shell command that installs restic on this machine; undefined if it has no known package manager. */
async function installCommand(programs: Programs, uid: number | undefined): Promise<string | undefined> {
  for (const {commands, manager} of INSTALLERS) {
    if (!(await isInstalled(manager, programs))) continue

    const prefix = uid === 0 || manager === 'brew' ? '' : 'sudo '
    return commands.map((command) => prefix + command).join('; ')
  }

  return undefined
}

/**
 * Returns the backend (restic or plain files) that wrote the existing backups in a folder. The new config must use the
 * same backend, because the other one would neither list nor prune those backups.
 */
async function existingBackend(root: string): Promise<Backend | undefined> {
  if (!(await isFolderResponsive(root))) return undefined
  if (fs.existsSync(path.join(root, 'restic', 'config'))) return 'restic'
  return hasArchives(root) ? 'files' : undefined
}
