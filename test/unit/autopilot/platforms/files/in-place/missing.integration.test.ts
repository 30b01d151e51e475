import {missingFilesContract} from '../../../../../helpers/autopilot/missing-files.js'

describe('restores of missing files from an archive', () => {
  missingFilesContract((lab) => {
    lab.backup = {compression: 'gzip'}
  })
})
