import type {Result} from 'neverthrow'
import {isScalar, parseAllDocuments, visit, type visitor} from 'yaml'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import type {Failure} from '../../../domain/failure.js'
import {homelab, inSequence, prose} from '../../../domain/text/advice.js'
import {adoptCommand} from '../../platforms/proxmox/deployed.js'
import type {Bundle} from '../bundle/bundle.js'
import type {NameMapping, Note} from './cluster/types.js'
import type {OpenedRecovery} from './open.js'
import {isOldAutopilot} from './stored-guests.js'
import type {RecoveryPlan, StepResult} from './types.js'

const SUBJECT = 'autopilot'
const NO_JOBS: Note = {
  subject: 'backups',
  message: 'no backups were scheduled for the recovered guests',
  hint: prose`Create your backup jobs again, or run: ${homelab`autopilot init`}`,
}

/**
 * Installs the recovered config file. Does not start the daemon, because only the user knows whether the previous
 * daemon has stopped. Fails with `refused` if a file cannot be written.
 */
export function installAutopilot(
  opened: OpenedRecovery,
  {mapping, request, services}: RecoveryPlan,
): Result<StepResult, Failure> {
  // With `--only`, the plan may lack parts of the mapping that the installed file already has.
  const mayUpdate = request.only.length === 0
  const adoptions = adoptionNotes(opened.bundle, services)
  return opened
    .install((text) => withMapping(text, mapping), mayUpdate)
    .map((installed) => {
      if (installed === undefined) {
        const manual = adoptions.length === 0 ? [NO_JOBS] : adoptions
        return {message: 'skipped, because a storage holds no config', manual}
      }

      const {configFile, kept} = installed
      const start = homelab`autopilot ${startCommand(opened.bundle)}`
      // `deploy` validates the config file in the container, whose folders this machine lacks.
      const command = opened.bundle.deployment ? start : inSequence(homelab`autopilot validate --online`, start)
      const manual: Note[] = [
        ...kept.map((file) => ({
          subject: SUBJECT,
          message: `${file} already exists with different content, and was not overwritten`,
          hint: `The recovered config file is ${opened.configFile}`,
        })),
        {
          subject: SUBJECT,
          message: 'scheduled backups have not been started',
          hint: prose`Make sure that the old autopilot no longer runs. Then: ${command}`,
        },
        ...adoptions,
      ]
      return {message: configFile, configFile, manual, ...(kept.length === 0 && {installedFile: configFile})}
    })
}

/** Names the next step for each old autopilot among the recovered guests. */
function adoptionNotes({guests}: Bundle, services: RecoveryPlan['services']): Note[] {
  const isRecovered = (service: string): boolean =>
    services.some(({action, name}) => name === service && action !== 'blocked')
  return guests
    .filter((guest) => guest.type === 'lxc' && isOldAutopilot(guest) && isRecovered(guest.service))
    .map(({savedConfig, service, vmid}) => {
      // Anyone who can write to the storage chooses this name, so it must not become a flag.
      const name = /^[a-z\d][\w.-]*$/i.exec(parseSavedConfig(savedConfig).values['hostname'] ?? '')?.[0] ?? 'NAME'
      return {
        subject: service,
        message: 'this container has the old autopilot, with its config and access to its backups',
        hint: prose`To use it again: ${adoptCommand(name, vmid)}. Then, to restore users, permissions, pools and backup jobs: ${homelab`autopilot recover-settings`}. To restore lost folders and Docker services: ${homelab`autopilot recover`}`,
      }
    })
}

/** Returns the `homelab autopilot` arguments that start the autopilot the same way it ran before the disaster. */
export function startCommand({deployment}: Bundle): [string, ...string[]] {
  return deployment === undefined ? ['install', '--start'] : ['deploy']
}

/**
 * Renames storages and nodes in the text of a config file, using the old-to-new names chosen for the recovery. All
 * other text is preserved.
 */
export function withMapping(text: string, mapping: readonly NameMapping[]): string {
  const edits: {readonly start: number; readonly end: number; readonly to: string}[] = []
  const visitor: visitor = {
    Pair(_, {key, value}) {
      if (!isScalar(key) || !isScalar(value) || !value.range) return

      const mapped = mapping.find(({from, kind}) => kind === key.value && from === value.value)
      if (mapped !== undefined) edits.push({start: value.range[0], end: value.range[1], to: JSON.stringify(mapped.to)})
    },
  }
  for (const document of parseAllDocuments(text)) visit(document, visitor)
  return edits.reduceRight((edited, {end, start, to}) => edited.slice(0, start) + to + edited.slice(end), text)
}
