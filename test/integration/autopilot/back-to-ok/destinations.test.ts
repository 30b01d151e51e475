import {backToOk, succeed} from '../../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../../helpers/autopilot/folder-site.js'

describe('the way back to ok: destinations', () => {
  let site: FolderSite
  const backUp = () => succeed(site, 'autopilot', 'backup', 'run')

  beforeEach(() => {
    site = new FolderSite()
  })
  afterEach(() => site.remove())

  backToOk('backup-too-old', 'the missed backup is made up', () => site, {
    async cause() {
      await backUp()
      site.days += 5
    },
    follow: (advice) => advice.run('autopilot backup run'),
  })
})
