import {once} from 'node:events'
import https from 'node:https'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {DAY_MS} from '../../../../src/domain/time/duration.js'
import {alertsOf, statusOf, succeed} from '../../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../../helpers/autopilot/folder-site.js'
import {selfSigned} from '../../../helpers/network/certificate.js'

describe('the way back to ok: a certificate that expires soon', () => {
  let site: FolderSite
  let server: https.Server
  let isBroken: boolean
  const check = () => succeed(site, 'autopilot', 'check', 'photos', '--json')
  const alerts = () => alertsOf(site).map(({event, severity}) => `${severity} ${event}`)

  function configure(settings: object): void {
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`
    site.configure({}, {backup: false, health_checks: [{type: 'http', url, verify_ssl: false, ...settings}]})
  }

  beforeEach(async () => {
    site = new FolderSite()
    isBroken = false
    // Five hours are left of two days.
    server = https.createServer(await selfSigned('127.0.0.1', Date.now() - 0.8 * DAY_MS), (_, response) =>
      isBroken ? response.destroy() : response.end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    configure({})
    await check()
  })
  afterEach(() => {
    server.close()
    site.remove()
  })

  it('is a warning beside up, and ends when it is renewed', async () => {
    const rows = (await check()).json<{state: string}[]>()
    expect(rows.map(({state}) => state)).to.deep.equal(['warning', 'up'])
    const table = await succeed(site, 'autopilot', 'status', '-o', 'table')
    expect(table.stderr).to.contain('has a certificate that expires in')

    server.setSecureContext(await selfSigned('127.0.0.1', Date.now() + 90 * DAY_MS))
    await check()
    expect(await statusOf(site)).not.to.have.property('certificateWarnings')
    expect(alerts()).to.deep.equal(['warning certificate_expiring', 'info service_recovered'])
  })

  it('does not hide an outage, and stays open during it', async () => {
    isBroken = true
    await site.homelab('autopilot', 'check')
    expect(await statusOf(site))
      .to.include({state: 'problem', health: 'down'})
      .and.have.property('certificateWarnings')
    expect(alerts()).to.deep.equal(['warning certificate_expiring', 'critical service_down'])
  })

  it('ends with certificate_days: 0, and warns again when that is changed', async () => {
    configure({certificate_days: 0})
    expect(await statusOf(site)).not.to.have.property('certificateWarnings')
    await check()
    site.days += 1
    configure({certificate_days: 14})
    await check()
    expect(alerts()).to.deep.equal(['warning certificate_expiring', 'warning certificate_expiring'])
  })
})
