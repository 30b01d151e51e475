import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import type {Setup, StartPlan} from './start.js'

/**
 * Lists the commands that set up what a new config file still lacks, such as alerts or a second copy.
 */
export function nextSteps(
  settings: AutopilotSettings,
  plan: StartPlan &
    Pick<Setup, 'backupArgs'> & {
      readonly isRunning: boolean
      readonly needsDeploy: boolean
      readonly needsProgram: boolean
    },
): Prose[] {
  const backsUpAll = plan.backupArgs?.length === 0
  const deploy = {
    command: plan.needsProgram ? homelab`autopilot deploy --program homelab-linux-amd64` : homelab`autopilot deploy`,
    purpose: 'run it on your cluster',
    isOpen: true,
  }
  const steps = [
    {
      command: homelab`autopilot backup run`,
      purpose: 'back up everything now',
      isOpen: backsUpAll && !plan.firstBackup,
    },
    {
      command: homelab`autopilot status`,
      purpose: 'show the existing backups',
      isOpen: !backsUpAll && settings.monitoring.cluster,
    },
    {
      command: homelab`autopilot install --start`,
      purpose: 'run everything on schedule',
      isOpen: plan.daemon === undefined && !plan.isRunning,
    },
    {command: homelab`autopilot add folder`, purpose: 'back up a folder', isOpen: true},
    {command: homelab`autopilot add compose`, purpose: 'back up a Docker Compose project', isOpen: true},
    {
      command: homelab`autopilot add copy`,
      purpose: 'copy backups to a USB disk or server',
      isOpen: settings.copies.length === 0,
    },
    {
      command: homelab`autopilot add alert`,
      purpose: 'get alerts when something fails',
      isOpen: settings.channels.length === 0,
    },
  ].filter(({isOpen}) => isOpen)
  // The other steps work once the autopilot is deployed.
  const shown = plan.needsDeploy && !plan.isRunning ? [deploy] : steps
  const width = Math.max(...shown.map(({purpose}) => purpose.length)) + 1
  // The purpose comes first, because zsh would pass a pasted comment as arguments.
  return ['Next steps:', ...shown.map(({command, purpose}) => prose`  ${`${purpose}:`.padEnd(width)}  ${command}`)]
}
