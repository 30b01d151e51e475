import {expect} from 'chai'
import {type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

const NODE = '/nodes/pve1'
const CONTAINER = `${NODE}/lxc/300`

describe('simulated containers from OCI images', () => {
  let api: ApiWorld

  beforeEach(async () => {
    api = openApiWorld('demo', {version: '9.2', user: 'automation@pve!homelab'})
    await api.task('POST', `${NODE}/storage/local/oci-registry-pull`, {reference: 'grafana/grafana:latest'})
    await api.task('POST', `${NODE}/lxc`, {
      vmid: 300,
      ostemplate: 'local:vztmpl/grafana_latest.tar',
      storage: 'local-lvm',
      net0: 'name=eth0,bridge=vmbr0,ip6=auto',
      env: 'TZ=UTC',
      entrypoint: '/bin/other',
    })
  })

  afterEach(() => api.close())

  it("an image's settings replace those of the request", async () => {
    const {entrypoint, env, lxc} = await api.call('GET', `${CONTAINER}/config`)

    expect(entrypoint).to.equal('/run.sh')
    expect(env).to.contain('\0GF_PATHS_DATA=').and.not.contain('TZ=')
    expect(Object.fromEntries(lxc)).to.include({'lxc.init.uid': '472', 'lxc.signal.halt': 'SIGTERM'})
  })

  it('an auditor cannot read the variables', async () => {
    await api.task('POST', `${CONTAINER}/snapshot`, {snapname: 'before'})

    const read = (path: string, query = {}) => api.call('GET', `${CONTAINER}/${path}`, query, 'auditor@pve!readonly')

    for (const answer of await Promise.allSettled([
      read('config'),
      read('config', {snapshot: 'before'}),
      read('pending'),
    ])) {
      expect(answer.status === 'rejected' && answer.reason.message).to.contain('(/vms/300, VM.Config.Options)')
    }

    expect(JSON.stringify(await read('snapshot/before/config')))
      .to.contain('/run.sh')
      .and.not.contain('PATH')
  })

  it("a token restores the variables, but not the image's user", async () => {
    await api.task('POST', `${NODE}/vzdump`, {vmid: 300, storage: 'nas'})
    const [{volid}] = await api.call('GET', `${NODE}/storage/nas/content`, {vmid: 300})
    const saved = await api.call('GET', `${NODE}/vzdump/extractconfig`, {volume: volid})
    expect(saved).to.contain('\nlxc.environment.runtime: GF_PATHS_DATA=/var/lib/grafana\n').and.not.contain('env:')

    await api.task('POST', `${NODE}/lxc`, {vmid: 301, ostemplate: volid, restore: 1, storage: 'local-lvm'})

    const restored = await api.call('GET', `${NODE}/lxc/301/config`)
    expect(restored.env).to.contain('GF_PATHS_DATA=')
    expect(restored).not.to.have.property('lxc')
  })

  it('a host-managed interface with SLAAC prevents the start', async () => {
    expect(await api.task('POST', `${CONTAINER}/status/start`)).to.contain('SLAAC')
  })
})
