import {expect} from 'chai'
import {filesToDeploy} from '../../../../src/autopilot/setup/deploy/files.js'
import {DEFAULTS} from '../../../helpers/autopilot-settings.js'
import {ConfigFolder} from '../../../helpers/config-folder.js'

describe('the files that deploy copies into the container', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  /** Returns the contents of all deployed files as one text. */
  async function deployed(config: object): Promise<string> {
    const file = folder.write('homelab-autopilot.yaml', JSON.stringify(config))
    const files = await filesToDeploy({...DEFAULTS, file}, folder.environment(), new AbortController().signal)
    return Buffer.concat(files._unsafeUnwrap().map(({content}) => content)).toString()
  }

  it("deploy copies the password of a repository, but not that of the cluster's administrator", async () => {
    const hypervisor = {host: 'pve.lan', username: 'root@pam', password_file: folder.write('pve', 'root-secret')}
    const backup = {repository_password_file: folder.write('restic', 'restic-secret')}
    for (const config of [{hypervisor, backup}, {global: {hypervisor, backup}}]) {
      const text = await deployed(config)
      expect(text).to.contain('restic-secret')
      expect(text).not.to.contain('root-secret')
    }
  })

  it('deploy does not take the log file for a secret', async () => {
    expect(await deployed({log_file: `${folder.path}/missing.log`})).not.to.contain('log_file')
  })
})
