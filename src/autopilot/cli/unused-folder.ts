import fs from 'node:fs'
import path from 'node:path'
import type {Autopilot} from '../core/autopilot.js'
import {folderHost, suggestedFolder} from '../core/settings/host-folder.js'
import type {ServiceSettings} from '../core/settings/settings.js'

/**
 * Suggests a new folder for the restored files of a service: on its host, or else in the local folder `parent`, where a
 * name that is taken gets a number.
 */
export function unusedFolder(autopilot: Autopilot, service: ServiceSettings, parent: string): string {
  const onHost = unusedHostFolder(autopilot, service)
  if (onHost !== undefined) return onHost

  const name = `${service.name}-restored`
  for (let number = 1; ; number++) {
    const folder = path.join(parent, number === 1 ? name : `${name}-${number}`)
    if (!fs.existsSync(folder)) return folder
  }
}

/** Suggests `HOST:DIR`, if the service has a host. The time makes the name new without a connection to the host. */
export function unusedHostFolder({drivers, timing}: Autopilot, service: ServiceSettings): string | undefined {
  const host = folderHost(service, drivers.source(service).capabilities)
  if (host === undefined) return undefined

  const time = new Date(timing.now()).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  return suggestedFolder(host, service.paths, `${service.name}-restored-${time}`)
}
