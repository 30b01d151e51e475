import {Flags} from '@oclif/core'
import {WATCH_MINUTES} from '../../domain/restore-test/boot-watch.js'
import {backupTimeoutFlag} from '../backup/run-flags.js'
import {
  bandwidthFlag,
  confirmFlags,
  dryRunFlag,
  durationFlag,
  selectorFlags,
  textFlag,
  textsFlag,
  waitFlags,
} from '../flags.js'
import {memoryCeilingFlag} from '../placement-flags.js'

export const backupTestFlags = {
  ...selectorFlags,
  report: textFlag('Write an HTML report with screenshots to this file.', 'FILE'),
  exec: textsFlag(
    'Shell command that must succeed in the booted guest within a minute of retries; repeatable.',
    'COMMAND',
  ),
  keep: Flags.boolean({description: 'Keep the isolated test guest for inspection. Implies --full.'}),
  full: Flags.boolean({
    description:
      'Read the whole backup of a VM on Proxmox Backup Server, even if the server has verified it. Otherwise such a test ends after the boot.',
  }),
  node: textFlag('Node to test on. Default: the node of the original, or another if the guest does not fit.', 'NODE'),
  storage: textFlag('Storage for the disks of the test guests. Default: the original storages.', 'STORAGE'),
  pool: textFlag('Create the test guests in this resource pool.', 'POOL'),
  'accept-key': textsFlag(
    'Boot a test guest even if this unknown configuration key cannot be removed from it; repeatable.',
    'KEY',
  ),
  bwlimit: bandwidthFlag({
    aliases: ['bandwidth'],
    description: 'Limit the bandwidth of each restore per second, e.g. 50MiB. A number without a unit means KiB.',
  }),
  ...memoryCeilingFlag,
  'boot-timeout': durationFlag({
    description: `Time limit for each boot and each --exec command. Default: ${WATCH_MINUTES}m.`,
  }),
  'poll-interval': waitFlags['poll-interval'],
  ...backupTimeoutFlag,
  ...confirmFlags,
  ...dryRunFlag,
}
