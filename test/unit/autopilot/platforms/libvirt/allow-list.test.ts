import {expect} from 'chai'
import {describeElement, forbiddenElements} from '../../../../../src/autopilot/platforms/libvirt/allow-list.js'
import {parseDomain} from '../../../../../src/autopilot/platforms/libvirt/xml.js'
import {expectOk} from '../../../../helpers/result.js'

async function forbidden(device: string, isIsolated: boolean): Promise<string[]> {
  const domain = await parseDomain(`<domain type="kvm"><devices>${device}</devices></domain>`)
  return forbiddenElements(expectOk(domain), {folder: '/vms/test', firmware: [], isIsolated}).map(describeElement)
}

describe('consoles of restored libvirt guests', () => {
  for (const name of ['serial', 'console']) {
    it(`an isolated guest gets no ${name} on a terminal of the host`, async () => {
      expect(await forbidden(`<${name} type="pty"/>`, true)).to.deep.equal([`${name} (pty)`])
      expect(await forbidden(`<${name} type="pty"/>`, false)).to.deep.equal([])
    })

    it(`a ${name} writes only to a file in the guest's own folder`, async () => {
      const writingTo = (path: string) => `<${name} type="file"><source path="${path}"/></${name}>`
      expect(await forbidden(writingTo('/vms/test/boot.log'), true)).to.deep.equal([])
      expect(await forbidden(writingTo('/vms/test/../../etc/passwd'), true)).to.deep.equal([`${name} (file)`])
    })

    it(`no guest gets a ${name} on the network`, async () => {
      for (const isIsolated of [true, false]) {
        expect(await forbidden(`<${name} type="tcp"/>`, isIsolated)).to.deep.equal([`${name} (tcp)`])
      }
    })
  }
})
