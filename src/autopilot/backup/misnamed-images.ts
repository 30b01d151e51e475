/** Warns while the definition of a container names another image than the one that a rollback or a restore started. */

import {ok} from 'neverthrow'
import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import type {MisnamedImage} from '../core/drivers/restorer.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {StoredValue} from '../core/state/stored-value.js'
import type {Report} from '../problems/problem.js'
import {serviceSubject} from '../problems/subject.js'

/** The images that the open warning of a service is about. */
const MISNAMED = new StoredValue<readonly MisnamedImage[]>('misnamed-images')

/** Opens the warning after a rollback or a restore in place. Returns a text for each line that the owner must edit. */
export async function warnOfMisnamedImages(autopilot: Autopilot, service: ServiceSettings): Promise<string[]> {
  if (service.type !== 'docker') return []

  const found = await autopilot.drivers.source(service).misnamedImages?.([])
  if (found?.isOk() !== true) return []

  record(autopilot, service, found.value)
  return found.value.map((image) => misnamedText(image))
}

/** Ends the warnings whose lines were edited, or whose containers were updated. Without an answer, a warning stays. */
export async function reviewMisnamedImages(autopilot: Autopilot, services: readonly ServiceSettings[]): Promise<void> {
  const {ledger, state} = autopilot
  const review = async (service: ServiceSettings): Promise<void> => {
    if (ledger.find(serviceSubject('image', service.name)) === undefined) return

    const known = MISNAMED.get(state, service.name) ?? []
    const found = (await autopilot.drivers.source(service).misnamedImages?.(known)) ?? ok([])
    if (found.isErr()) return

    // A line that names yet another version is the owner's next update.
    const isKnown = ({named, part}: MisnamedImage) => known.some((old) => old.part === part && old.named === named)
    record(autopilot, service, found.value.filter(isKnown))
  }

  await Promise.all(services.map(review))
}

function record({ledger, state}: Autopilot, {name}: ServiceSettings, images: readonly MisnamedImage[]): void {
  const subject = serviceSubject('image', name)
  const report: Report = {
    subject,
    code: 'image_mismatch',
    text: images.map((image) => misnamedText(image)).join('. '),
    nextStep: nextStep('To check afterwards', homelab`autopilot status ${name}`),
  }
  state.transaction(() => {
    if (images.length === 0) MISNAMED.delete(state, name)
    else MISNAMED.set(state, name, images)

    ledger.report([subject], images.length === 0 ? [] : [report], {text: 'the line was edited, or its image runs'})
  })
}

function misnamedText({named, part, place, running}: MisnamedImage): string {
  return `${part} runs ${running}, but would get another version, ${named}, when it is recreated. To prevent that, change the image to ${running} in ${place}`
}
