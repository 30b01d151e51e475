import {durationFlag} from '../flags.js'

/** The `--timeout` flag with a longer default, because backups take longer than most tasks. */
export const backupTimeoutFlag = {
  timeout: durationFlag({
    description:
      'Maximum time to wait for each guest. On timeout, the exit code is 124 and the task keeps running. Default: 12h.',
    env: 'HOMELAB_TIMEOUT',
    helpGroup: 'Waiting',
  }),
}

export const BACKUP_TIMEOUT_MS = 12 * 60 * 60 * 1000
