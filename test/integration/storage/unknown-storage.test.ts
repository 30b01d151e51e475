import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('an unknown storage', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true, loggedIn: false})

  before(async () => {
    configure('')
    await homelab.run('backup run scratch --storage nas --json')
    await homelab.run('lxc template playground --yes')
  })

  beforeEach(() => {
    homelab.cluster.requests.length = 0
  })

  /** A context with these settings of its own. */
  const configure = (settings: string) => {
    const {fingerprint, tokenId, tokenSecret, url} = homelab.cluster.simulator
    const token = `{id: '${tokenId}', secret: ${tokenSecret}}`
    const context = `{endpoints: '${url}', fingerprint: '${fingerprint}', token: ${token}${settings === '' ? '' : `, ${settings}`}}`
    homelab.folder.write('config.yaml', `currentContext: lab\ncontexts:\n  lab: ${context}\n`)
  }

  beforeEach(() => configure(''))

  const refused = async (exitCode: number, line: string) => {
    const {error} = await homelab.json(line, {exitCode})
    expect(homelab.cluster.requests.every(({method}) => method === 'GET')).to.equal(true)
    return error
  }

  const IMAGE = 'https://images.example/debian-12.qcow2'
  const BUILD = `--name own --checksum sha256:${'0'.repeat(64)}`
  const LVM = '--storage local-lvm'
  for (const line of [
    'vm create web ubuntu-22.04 --storage nass',
    'vm create web ubuntu-22.04 --storage nass --node pve1',
    'vm create web --empty --disk nass:3GiB',
    'vm create web ubuntu-22.04 --disk nass:3GiB',
    'vm create web ubuntu-22.04 --disk nass:3GiB --node pve1 --dry-run',
    `vm create web --image ${IMAGE} --image-storage nass ${LVM}`,
    'vm clone scratch copy --storage nass',
    'vm clone scratch copy --storage nass --target auto',
    'lxc create web debian-12 --storage nass',
    `lxc create web debian-12 ${LVM} --mount nass:8,mp=/data`,
    'lxc clone dns copy --storage nass',
    'backup restore scratch@latest --as copy --storage nass',
    'backup restore scratch@latest --in-place --storage nass',
    `template build debian-12 ${BUILD} --storage nass`,
  ]) {
    it(`an unknown storage is reported as not found: ${line}`, async () => {
      const {code, details, hint, message} = await refused(5, line)
      expect(code).to.equal('not-found')
      expect(message).to.contain('storage "nass" not found')
      expect(hint).to.contain('Did you mean "nas"?')
      expect(details).to.deep.include({reason: 'storage-unknown', storage: 'nass'})
    })
  }

  it('an unknown storage from the config file is reported with its source', async () => {
    configure('defaults: {storage: gone}')
    for (const line of [
      'vm create web ubuntu-22.04',
      'vm create web --empty',
      'lxc create web debian-12',
      `template build debian-12 ${BUILD}`,
    ]) {
      const {code, hint, message} = await refused(5, line)
      expect(code).to.equal('not-found')
      expect(message).to.contain('"gone"').and.to.contain('the configuration')
      expect(hint).to.contain('homelab config show')
    }
  })

  it('an unknown storage in the config file is ignored if it is not used', async () => {
    configure('defaults: {storage: gone}')
    for (const line of [
      'vm create web ubuntu-22.04 --linked',
      'vm create web ubuntu-22.04 --storage nas',
      'vm create web --empty --disk nas:3GiB',
    ]) {
      await homelab.run(`${line} --dry-run`)
    }

    configure('nodes: {pve1: {storage: gone}, pve2: {storage: nas}}')
    const {placement} = await homelab.json('vm create web ubuntu-22.04 --dry-run')
    expect(placement.rejected).to.deep.include({node: 'pve1', reason: 'storage gone not available'})
    await homelab.run('vm create web ubuntu-22.04 --node pve1 --dry-run', {exitCode: 5})
  })

  it('keeps a clone off the nodes that cannot hold its other disks, before anything is sent', async () => {
    for (const [noun, template, flag, value, what] of [
      ['vm', 'ubuntu-22.04', '--disk', ':3GiB', 'disk images'],
      ['lxc', 'debian-12', '--mount', ':8,mp=/data', 'container disks'],
    ] as const) {
      const create = `create web ${template} ${LVM} ${flag}`
      const pinned = await refused(8, `${noun} ${create} local${value} --node pve1`)
      expect(pinned.message).to.contain(`node pve1 cannot take "web": storage local does not allow ${what}`)
      const anywhere = await refused(8, `${noun} ${create} local${value}`)
      expect(anywhere.message).to.contain('no node can take "web": pve1: storage local does not allow')
      expect((await refused(8, `${noun} ${create} nas${value} --node pve3`)).message).to.contain('nas not available')
      const {placement} = await homelab.json(`${noun} ${create} nas${value} --dry-run`)
      expect(placement.rejected.find(({node}: {node: string}) => node === 'pve3').reason).to.contain(
        'nas not available',
      )
    }

    const ofTemplate = await refused(8, 'lxc create web playground --mount local:8,mp=/data')
    expect(ofTemplate.message).to.contain('pve3: storage local does not allow container disks')
    const iso = 'local:iso/debian-12.7.0-amd64-netinst.iso,media=cdrom'
    const withIso = await homelab.run(`vm create web ubuntu-22.04 --disk ${iso} --dry-run`)
    expect(withIso.stderr).not.to.contain('does not allow')
  })

  it('a storage is refused if it is only on other nodes or has the wrong content type', async () => {
    const pve3 = '--node pve3'
    expect((await refused(8, `lxc create web debian-12 --storage nas ${pve3}`)).code).to.equal('refused')
  })
})
