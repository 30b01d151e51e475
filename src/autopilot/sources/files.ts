import type {Autopilot} from '../autopilot.js'
import type {Source} from '../catalog/source.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fileCapturer} from './capture.js'
import type {ServiceFiles} from './kind.js'
import {fileRestorer} from './restore-files.js'

/** Returns the source of a service that is backed up and restored as files. */
export function fileSource(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Source {
  return {...fileCapturer(service, files, autopilot), ...fileRestorer(service, files, autopilot)}
}
