import {Flags, type Interfaces} from '@oclif/core'
import {textFlag, textsFlag} from '../../../cli/flags.js'
import {namesFolder} from '../add/destination.js'
import {rootLoginFlags} from '../add/repository-password.js'

/** The flags for logging in to the ESXi hosts that are given with `--host`. */
const esxiFlags = {
  'esxi-fingerprint': textsFlag(
    'Trust the ESXi host whose TLS certificate has this SHA-256 fingerprint. Can be repeated.',
    'FINGERPRINT',
  ),
  'esxi-password-file': textFlag('Read the password for new ESXi hosts from this file.', 'FILE'),
}

/** The flags that answer the questions of `autopilot init`. */
export const answerFlags = {
  except: textsFlag(
    'Exclude a guest from the autopilot by name, VMID or selector, e.g. tag=test. Can be repeated.',
    'GUEST',
  ),
  storage: textFlag(
    'Proxmox VE storage for VM and container backups, even if a backup job later moves to another one.',
    'STORAGE',
  ),
  'fallback-storage': Flags.string({
    description: 'Proxmox VE storage for guests that no backup job covers. Default: chosen automatically.',
    helpValue: 'STORAGE',
    exclusive: ['storage', 'jobs-only'],
  }),
  'jobs-only': Flags.boolean({
    description:
      'Leave all guest backups to your Proxmox backup jobs, and report guests without a job as a problem. This is the default with a read-only login.',
    exclusive: ['storage'],
  }),
  folder: textsFlag('Back up this folder on this machine. Needs --root. Can be repeated.', 'DIR'),
  root: textFlag(
    'Folder or restic repository in which to store file backups, e.g. sftp:me@example.org:/restic.',
    'DESTINATION',
  ),
  ...rootLoginFlags,
  mount: Flags.string({
    description:
      'Store file backups on a disk of the container that `autopilot deploy` creates, e.g. nas:500GiB. Deleting the container deletes these backups.',
    helpValue: 'STORAGE:SIZE',
    exclusive: ['folder', 'root', 'start', 'first-backup'],
  }),
  backend: Flags.option({
    description:
      'How to store file backups: in a restic repository, which stores only changes, or as one full archive per backup (files). Default: restic if it is installed.',
    options: ['restic', 'files'] as const,
  })(),
  encrypt: Flags.boolean({
    description:
      'Encrypt the backups in the folders of --root, --mount and --copy-to, with passwords that stay on this machine.',
  }),
  'install-restic': Flags.boolean({
    description:
      'Install restic with the package manager of this machine if it is missing. --yes alone never installs it.',
  }),
  notify: Flags.option({
    description: 'How to receive alerts: on your phone with the ntfy app, or by email.',
    options: ['phone', 'mail'] as const,
  })(),
  'ntfy-server': textFlag('Send alerts through your own ntfy server. Default: https://ntfy.sh.', 'URL'),
  'mail-to': textFlag('Email address to send alerts to.', 'ADDRESS'),
  'mail-server': textFlag('SMTP server for email alerts, as HOST or HOST:PORT. The default port is 587.', 'SERVER'),
  'mail-user': textFlag('SMTP user name. Default: the --mail-to address.', 'USER'),
  'mail-password-file': textFlag('Read the SMTP password from this file.', 'FILE'),
  updates: Flags.option({
    description:
      'Report the updates of all guests and Compose projects (report), or install them at night (apply). Updates run as root in the guests.',
    options: ['report', 'apply'] as const,
  })(),
  'copy-to': textFlag(
    'Copy all backups to a second destination: a folder, a Proxmox VE storage or a restic repository, e.g. sftp:me@example.org:/homelab.',
    'DESTINATION',
  ),
  'copy-password-file': textFlag('Read the password of the repository in --copy-to from this file.', 'FILE'),
  removable: Flags.boolean({
    description: 'Treat the --copy-to destination as a removable disk that is not always connected.',
  }),
}
export type AnswerFlags = Partial<Interfaces.InferredFlags<typeof answerFlags>>

/** The flags that control what `autopilot init` does after writing the config file, such as making the first backup. */
const startFlags = {
  start: Flags.boolean({
    description: 'Make the first backup, start the autopilot as a systemd service, and print the dashboard link.',
  }),
  'first-backup': Flags.boolean({allowNo: true, description: 'Make the first backup. Default: on with --start.'}),
}

/** All flags of `autopilot init`. */
export const initFlags = {
  ...answerFlags,
  host: textsFlag(
    'Add the Compose projects, Docker containers and libvirt VMs found on this SSH host. Pass localhost to scan this machine, or esxi:[USER@]ADDRESS for the VMs of an ESXi host. Can be repeated.',
    'HOST',
  ),
  'exclude-mount': textsFlag(
    'Leave this mount, such as a film library, out of the backups of the Docker applications that --host adds. Use its path on the host. Can be repeated.',
    'PATH',
  ),
  ...esxiFlags,
  ...startFlags,
  'skip-test': Flags.boolean({description: 'Do not check the destinations, for example while a server is offline.'}),
  replace: Flags.boolean({
    description: 'Write a new autopilot config file for the current cluster, and keep a copy of the old file.',
  }),
  yes: Flags.boolean({char: 'y', description: 'Accept the defaults without prompting.', env: 'HOMELAB_YES'}),
}
export type InitFlags = Interfaces.InferredFlags<typeof initFlags>

type SetupFlags = AnswerFlags & {host?: string[] | undefined}

/** True if this machine would back up or store files. Otherwise `deploy` could take the config file to the cluster. */
export function handlesFilesHere(flags: SetupFlags, isDeployed: () => boolean): boolean {
  const {folder, host: hosts = [], root} = flags
  if (folder !== undefined || root !== undefined || namesFolder(flags['copy-to'])) return true
  return hosts.includes('localhost') || (hosts.length > 0 && flags.mount === undefined && !isDeployed())
}
