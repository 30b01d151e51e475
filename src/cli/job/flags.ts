import {Flags} from '@oclif/core'
import {ok, Result} from 'neverthrow'
import {notesTemplate} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {
  BACKUP_MODES,
  MAIL_NOTIFICATION_MODES,
  NOTIFICATION_MODES,
  UNSETTABLE,
  type Unsettable,
} from '../../domain/job/job.js'
import type {JobRequest} from '../../services/job/request.js'
import {choicesFlag, bandwidthFlag, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {keepFlags, retentionOf} from '../storage/keep-flags.js'

/** A flag for a comma-separated list of guests, e.g. `web,db`. */
const nameList = Flags.custom<string[]>({
  helpValue: 'GUEST,…',
  parse: async (text) =>
    text
      .split(',')
      .map((name) => name.trim())
      .filter((name) => name !== ''),
})

export const jobFlags = {
  all: Flags.boolean({description: 'Back up all guests, including guests created later.', helpGroup: 'Selection'}),
  pool: textFlag('Back up all guests in this resource pool.', 'POOL', 'Selection'),
  exclude: nameList({
    description: 'Exclude these guests from the backup job when you use --all or --pool.',
    helpGroup: 'Selection',
  }),
  node: textFlag('Back up only the guests on this node.', 'NODE'),
  mode: Flags.string({
    description:
      'Backup mode. The guest keeps running in snapshot mode, pauses in suspend mode and shuts down in stop mode.',
    options: [...BACKUP_MODES],
  }),
  compress: Flags.string({
    description: 'Compression algorithm for backups. Ignored by Proxmox Backup Server.',
    options: ['zstd', 'gzip', 'lzo', 'none'],
  }),
  ...keepFlags,
  notes: textFlag(
    'Notes to save with each backup. Can contain {{guestname}}, {{vmid}}, {{node}} and {{cluster}}.',
    'TEMPLATE',
  ),
  protected: Flags.boolean({allowNo: true, description: 'Protect the backups from pruning and deletion.'}),
  fleecing: textFlag(
    'Enable backup fleecing on this storage, so that a slow backup does not slow down the VM. Requires Proxmox VE 8.2 or later.',
    'STORAGE',
  ),
  bandwidth: bandwidthFlag({
    description: 'Limit the bandwidth per second, e.g. 50MiB. The default unit is KiB.',
  }),
  'repeat-missed': Flags.boolean({
    allowNo: true,
    description: 'If a scheduled backup is missed, run the backup job as soon as possible.',
  }),
  comment: textFlag('Description of the backup job.', 'TEXT'),
  mailto: nameList({
    description:
      'Email addresses to notify about the backup job. --mailto applies to Proxmox VE 7.4, and to later versions with --notification-mode legacy-sendmail.',
    helpGroup: 'Notification',
    helpValue: 'ADDRESS,…',
  }),
  'mail-notification': Flags.string({
    description: 'Choose whether to send an email after every run or only after a failure.',
    helpGroup: 'Notification',
    options: [...MAIL_NOTIFICATION_MODES],
  }),
  'notification-mode': Flags.string({
    description:
      'Report by direct email or through the Proxmox VE notification system. Requires Proxmox VE 8.2 or later. The mode none turns notifications off, and requires 9.3.',
    helpGroup: 'Notification',
    options: [...NOTIFICATION_MODES],
  }),
}

export const scheduleFlag = {
  description: `Backup schedule in the nodes' local time, e.g. "02:00", "sat 03:00", "mon..fri 22:30" or "*/6:00".`,
  helpValue: 'SCHEDULE',
}

export const jobGuestFlags = {
  add: nameList({description: 'Add these guests to the backup job.', helpGroup: 'Selection'}),
  remove: nameList({description: 'Remove these guests from the backup job.', helpGroup: 'Selection'}),
}

export const unsetFlag = choicesFlag<Unsettable>({
  choices: Object.keys(UNSETTABLE) as Unsettable[],
  description: 'Remove these settings from the backup job.',
})

type JobFlagValues = FlagValues<typeof jobFlags> & {
  readonly schedule?: string | undefined
  readonly storage?: string | undefined
}

/** Builds the job settings from the flags. Fails with `usage` for an invalid retention policy or invalid notes. */
export function jobRequest(flags: JobFlagValues): Result<JobRequest, Failure> {
  const {comment, exclude, fleecing, node, notes, pool, schedule, storage} = flags
  const noNotes = ok<string | undefined, Failure>(undefined)
  return Result.combine([
    retentionOf(flags) ?? ok(undefined),
    notes === undefined ? noNotes : notesTemplate(notes),
  ]).map(([keep, template]) =>
    defined({
      comment,
      exclude,
      keep,
      node,
      pool,
      schedule,
      storage,
      all: flags.all ? true : undefined,
      mode: flags.mode,
      compress: flags.compress === 'none' ? '0' : flags.compress,
      notesTemplate: template,
      protected: flags.protected,
      fleecing: fleecing === undefined ? undefined : `enabled=1,storage=${fleecing}`,
      bandwidthKib: flags.bandwidth,
      repeatMissed: flags['repeat-missed'],
      mailTo: flags.mailto,
      mailNotification: flags['mail-notification'],
      notificationMode: flags['notification-mode'],
    }),
  )
}
