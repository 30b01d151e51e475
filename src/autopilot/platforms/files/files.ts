import type {Autopilot} from '../../core/autopilot.js'
import type {Source} from '../../core/drivers/source.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileCapturer} from './capture.js'
import type {ServiceFiles} from './kind.js'
import {findRestoreObstacles} from './restorability.js'
import {fileRestorer} from './restore-files.js'
import {findSharedPaths} from './shared-paths.js'
import {surveyFiles} from './survey.js'

/** Returns the backup and restore operations for a service whose data is backed up as files. */
export function fileSource(service: ServiceSettings, files: ServiceFiles, autopilot: Autopilot): Source {
  const canSurvey = files.freeze === undefined && files.write === undefined
  const {misnamedImages} = files
  return {
    ...fileCapturer(service, files, autopilot),
    ...fileRestorer(service, files, autopilot),
    ...(misnamedImages && {misnamedImages: (known) => misnamedImages(service, known, autopilot.programs)}),
    sharedPaths: (backup) => findSharedPaths({service, files, autopilot}, backup),
    obstacles: (scope) => findRestoreObstacles({service, files, autopilot}, scope),
    ...(canSurvey && {survey: () => surveyFiles(service, files, autopilot)}),
  }
}
