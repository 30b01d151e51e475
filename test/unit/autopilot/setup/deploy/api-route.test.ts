import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {findApiRoute} from '../../../../../src/autopilot/setup/deploy/api-route.js'
import type {TrustSetting} from '../../../../../src/config/configuration.js'
import {NodeInfoRepository} from '../../../../../src/repositories/node/info.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {pveFor, startCluster, type TestCluster} from '../../../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const VPN = 'https://pve.vpn.example:8006'

describe('the API addresses of a deployed autopilot', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  let pin: TrustSetting
  before(async () => {
    cluster = await startCluster()
    folder = new ConfigFolder()
    pin = {kind: 'pin', fingerprint: cluster.simulator.fingerprint}
  })
  after(async () => {
    folder.remove()
    await cluster.stop()
  })

  const at = (node: number): string => cluster.simulator.urls[`pve${node}`]!
  const find = (endpoint: string, trust: TrustSetting, answering: readonly string[]) =>
    findApiRoute(pveFor(cluster), {endpoints: [endpoint], trust}, {reaches: (url) => okAsync(answering.includes(url))})
  const route = async (...args: Parameters<typeof find>) => expectOk(await find(...args))

  /** The simulator's certificates are self-signed, so each is its own CA. */
  async function caOf(node: string): Promise<TrustSetting> {
    const pem = await pveFor(cluster).repository(NodeInfoRepository).servedCertificate(node)
    return {kind: 'ca', file: folder.write('ca.pem', expectOk(pem))}
  }

  it('a working address keeps its place and fingerprint, and the answering nodes follow', async () => {
    expect(await route(at(1), pin, [at(1), at(3)])).to.deep.equal({endpoints: [at(1), at(3), at(2)], trust: pin})
  })

  it('a node that only its fingerprint verifies comes first if nothing else answers', async () => {
    for (const login of [{kind: 'pin', fingerprint: 'of a proxy'} as const, await caOf('pve2')]) {
      const {endpoints, trust} = await route(VPN, login, [at(1)])
      expect(endpoints.slice(0, 2)).to.deep.equal([at(1), VPN])
      expect(trust).to.deep.equal(pin)
    }
  })

  it('a CA stays if it verifies an answering address', async () => {
    const trust = await caOf('pve2')
    expect(await route(VPN, trust, [VPN, at(1)])).to.deep.equal({endpoints: [VPN, at(2)], trust})
    expect(await route(VPN, trust, [at(1), at(2)])).to.deep.equal({endpoints: [at(2), VPN], trust})
  })

  it('a fingerprint that replaces a CA comes with a warning', async () => {
    const warnings: string[] = []
    const login = {endpoints: [VPN], trust: await caOf('pve2')}
    await findApiRoute(pveFor(cluster), login, {reaches: (url) => okAsync(url === at(1))}, (text) =>
      warnings.push(text),
    )
    expect(warnings.join()).to.include('certificate is renewed')
  })

  it('the failure lists all addresses if none answers', async () => {
    const {message} = expectErr(await find(VPN, pin, []))
    for (const url of [VPN, at(1), at(2), at(3)]) expect(message).to.include(url)
  })
})
