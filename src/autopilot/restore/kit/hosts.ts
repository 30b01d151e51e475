import type {Autopilot} from '../../core/autopilot.js'
import {kindOf} from '../../platforms/service-kinds.js'

/** Returns the notes about hosts for a recovery kit, with one section for each host that could be read. */
export async function hostsInKit({programs, settings}: Autopilot): Promise<{
  readonly sections: Readonly<Record<string, readonly string[]>>
  readonly missing: readonly string[]
}> {
  const sections: Record<string, readonly string[]> = {}
  const missing: string[] = []
  for (const service of settings.services) {
    const notes = await kindOf(service).kitNotes?.(service, programs)
    if (notes === undefined) continue
    if (notes.isOk()) sections[`host ${service.name}`] = notes.value
    else missing.push(`the details needed to rebuild ${service.name}, which could not be read: ${notes.error.message}`)
  }

  return {sections, missing}
}
