import fs from 'node:fs'
import {expect} from 'chai'
import {filesToDeploy} from '../../../../../src/autopilot/setup/deploy/files.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

describe('the files that deploy copies into the container', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  /** Returns the contents of all deployed files as one text. */
  async function deployed(config: object | string): Promise<string> {
    const file = folder.write('homelab-autopilot.yaml', typeof config === 'string' ? config : JSON.stringify(config))
    const files = await filesToDeploy({...DEFAULTS, file}, folder.environment(), new AbortController().signal)
    return Buffer.concat(expectOk(files).map(({content}) => content)).toString()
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

  for (const [where, config] of Object.entries({
    'a comment': 'backup: {}\n# password: root-secret\n',
    'a merged section': 'global: {<<: {hypervisor: {host: pve.lan, password: root-secret}}}',
    'a section with an anchor': 'hypervisor: {host: &pve pve.lan, password: root-secret}\nservices: [{host: *pve}]',
    'the unused login of a backup server': 'backup: {proxmox_backup_server: {server: pbs, password: root-secret}}',
  })) {
    it(`deploy does not copy a password in ${where}`, async () => {
      expect(await deployed(config)).not.to.contain('root-secret')
    })
  }

  it('deploy makes plugins executable on Windows, which has no executable bit', async () => {
    const file = folder.write('homelab-autopilot.yaml', '{}')
    folder.write('plugins.d/kvm', '#!/bin/sh', 0o644)
    const environment = folder.environment({uid: undefined})
    const files = await filesToDeploy({...DEFAULTS, file}, environment, new AbortController().signal)
    expect(expectOk(files).find(({path}) => path === 'plugins.d/kvm')?.isProgram).to.equal(true)
  })

  it('deploy refuses a link that would bring the saved logins along', async () => {
    const file = folder.write('homelab-autopilot.yaml', '{}')
    folder.write('secrets/pve', 'root-secret')
    fs.mkdirSync(`${folder.path}/services.d`)
    fs.symlinkSync(folder.write('web.yaml', '{}'), `${folder.path}/services.d/web.yaml`)
    const files = await filesToDeploy({...DEFAULTS, file}, folder.environment(), new AbortController().signal)
    expect(expectErr(files).message).to.contain('secrets/pve')
  })

  it('deploy does not take the log file for a secret', async () => {
    expect(await deployed({log_file: `${folder.path}/missing.log`})).not.to.contain('log_file')
  })
})
