import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import {draftText, type DraftChoices} from '../../config/draft.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf} from '../../core/settings/target.js'
import type {AutopilotDraft} from '../../platforms/proxmox/discovery.js'
import {checkDestination} from '../add/destination-check.js'
import type {InitContext} from './context.js'

/** Returns the settings of an unsaved config file, with a service for each guest that `guests: all` will add. */
export function draftSettings(
  init: InitContext,
  draft: AutopilotDraft | undefined,
  choices: DraftChoices,
): ResultAsync<AutopilotSettings, Failure> {
  const {file} = init
  return init.load({file, text: draftText(draft, choices)}).map((settings) => {
    const unlisted = (draft?.services ?? []).filter(({name}) => settings.services.every((own) => own.name !== name))
    const guests = unlisted.map((guest) => ({...guest, backup: true, paths: [], exclude: []}))
    return {...settings, services: [...settings.services, ...guests]}
  })
}

/** Checks each destination of an unsaved config file, and returns the warnings. Fails like `checkDestination`. */
export async function checkDestinations(
  init: InitContext,
  settings: AutopilotSettings,
): Promise<Result<Prose[], Failure>> {
  const {command} = init
  const autopilot = await init.openWith(settings, 'read')
  command.progress.start('check the destinations')
  const checked = await safeTry(async function* () {
    const warnings: Prose[] = []
    for (const destination of destinationsOf(settings)) {
      // The disk of the autopilot's container does not exist yet.
      if (destination.isPrimary && settings.deploy?.mount !== undefined) continue

      warnings.push(...(yield* checkDestination(autopilot, destination)))
    }

    return ok(warnings)
  })
  command.progress.stop()
  return checked
}
