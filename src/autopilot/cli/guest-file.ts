import fs from 'node:fs'
import path from 'node:path'
import {downloadedText, planDownload} from '../../cli/backup/download.js'
import {runChange} from '../../cli/change.js'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {homelab, joinProse, prose, runOn} from '../../domain/text/advice.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {makePlan} from '../../services/operation/plan.js'
import {shortBackupId} from '../backup/catalog/selection.js'
import type {Backup} from '../core/state/catalog-records.js'
import {isDeployed} from '../platforms/proxmox/deployed.js'
import {checkRestoreFlags, restorePath, type RestoreCommand} from './chosen-backup.js'

/**
 * Restores one file or folder of a Proxmox guest to this machine. If the files in the backup cannot be read, ends the
 * command with `usage`, and with the commands that fetch the file from a temporary VM.
 */
export async function restoreGuestFile(context: RestoreCommand, backup: Backup, wanted: string) {
  const {autopilot, command, flags, service} = context
  if (parseBackupVolume(backup.id)?.server === true) return download(context, backup, wanted)
  if (autopilot.drivers.source(service).capabilities.hasFiles) {
    checkRestoreFlags(context)
    return restorePath(context, backup, wanted)
  }

  // The last command deletes the VM with this name, so no other VM may have it.
  const suffix = autopilot.timing.now().toString(36)
  const vm = `file-restore-${suffix}`
  const source = /^(?:\/|[A-Za-z]:[/\\])/.test(wanted) ? wanted : `/${wanted}`
  const folder = flags.to ?? '.'
  const usual = path.join(folder, path.win32.basename(source))
  // `file pull` overwrites its target. A deployed autopilot cannot see the user's files.
  const mayExist = (await isDeployed(autopilot)) || fs.existsSync(path.resolve(command.runtime.cwd, usual))
  const target = mayExist ? `${usual}.${suffix}` : usual
  const from = backup.place === undefined ? [] : ['--from', backup.place]
  const lines = [
    ...(flags.to === undefined ? [] : [runOn('this-computer')`mkdir -p ${folder}`]),
    homelab`autopilot restore ${service.name} --backup ${shortBackupId(backup.id)} ${from} --as ${vm}`,
    homelab`proxmox vm start ${vm} --wait-for agent ${contextFlag(context)}`,
    homelab`proxmox vm file pull ${vm} ${source} ${target} ${contextFlag(context)}`,
    homelab`proxmox vm delete ${vm} --force ${contextFlag(context)}`,
  ]
  return command.fail(
    'usage',
    `cannot read single files from this backup of ${service.name}: it is a disk image that is not on Proxmox Backup Server`,
    {
      hint: joinProse(
        [
          'Fetch the file from a temporary VM, whose network is disconnected. This needs the guest agent, and works for files up to 16 MiB:',
          ...lines.map((line) => prose`  ${line}`),
        ],
        '\n',
      ),
    },
  )
}

async function download(context: RestoreCommand, {id}: Backup, wanted: string) {
  const {autopilot, command, flags} = context
  if (flags.to === undefined && (await isDeployed(autopilot))) {
    command.fail('refused', 'the autopilot runs in a container, so it cannot save the file on your machine', {
      hint: prose`To download it: ${homelab`proxmox backup files ${id} ${wanted} --to . ${contextFlag(context)}`}`,
    })
  }

  const pve = await command.unwrap(autopilot.cluster())
  const backup = await command.unwrap(pve.service(BackupInventoryService).find(id))
  const folder = path.resolve(command.runtime.cwd, flags.to ?? '.')
  const {apply, preview} = await command.unwrap(planDownload(pve, backup, wanted, folder))
  return runChange(command, makePlan({preview, apply}), flags, {
    planned: ({path: source, target}) => `would download ${source} to ${target}`,
    done: downloadedText,
    progress: `download ${wanted}`,
    nameKey: 'target',
  })
}

/** Returns the flag that selects the autopilot's cluster. */
function contextFlag({autopilot}: RestoreCommand): string[] {
  const {context} = autopilot.settings
  return context === undefined ? [] : ['--context', context]
}
