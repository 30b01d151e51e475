import {expect} from 'chai'
import {parse} from 'yaml'
import {portableConfig} from '../../../../../src/autopilot/restore/bundle/portable-config.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'

describe('the config file in an encrypted recovery bundle', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  async function exported(config: string): Promise<string> {
    const file = folder.write('homelab-autopilot.yaml', config)
    const options = {signal: new AbortController().signal, withSecrets: true}
    const {files} = await portableConfig({...DEFAULTS, file}, folder.environment(), options)
    return files[0]!.text
  }

  it("keeps the user's comments", async () => {
    expect(await exported('backup:\n  root: /mnt/a # second disk\n')).to.contain('# second disk')
  })

  it('keeps a value whose anchor is in the removed cluster login', async () => {
    const text = await exported('hypervisor: {host: &pve pve.lan, password: root-secret}\nservices: [{host: *pve}]')
    expect(parse(text)).to.deep.equal({hypervisor: {type: 'proxmox'}, services: [{host: 'pve.lan'}]})
  })

  it('has no cluster login from a merged section', async () => {
    const text = await exported('global: {<<: {hypervisor: {host: pve.lan, password: root-secret}}}')
    expect(parse(text)).to.deep.equal({global: {hypervisor: {type: 'proxmox'}}})
  })
})
