import fs from 'node:fs'
import {expect} from 'chai'
import {parse} from 'yaml'
import {portableConfig} from '../../../../../src/autopilot/restore/bundle/portable-config.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {selfSigned} from '../../../../helpers/network/certificate.js'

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

  it('has all lines of a list of URLs and of a public ca_file', async () => {
    const {cert} = await selfSigned('home')
    fs.chmodSync(folder.write('ca.pem', cert), 0o644)
    fs.chmodSync(folder.write('urls', 'json://a\njson://b\n'), 0o600)
    const config = 'notifications: [{type: apprise, urls_file: urls}, {type: gotify, ca_file: ca.pem}]'
    const file = folder.write('homelab-autopilot.yaml', config)
    const options = {signal: new AbortController().signal, withSecrets: true}
    const {files, lacks} = await portableConfig({...DEFAULTS, file}, folder.environment(), options)
    expect([files[0]?.text, files[1]?.text, lacks]).to.deep.equal(['json://a\njson://b\n', cert, []])
  })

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
