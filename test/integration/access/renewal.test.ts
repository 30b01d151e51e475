import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {loginDigest} from '../../../src/autopilot/cli/cluster-context.js'
import {LoginWatch} from '../../../src/autopilot/server/daemon/login-watch.js'
import {useHomelab} from '../../helpers/fixture.js'

describe('logging in again', () => {
  const WITH_PASSWORD = '--user root@pam --secret-stdin --create-token'
  const homelab = useHomelab({loggedIn: false, defaults: () => ({stdin: 'demo-root-password\n'})})

  function login(flags = '', {node = 'pve1', exitCode = 0} = {}) {
    const {fingerprints, urls} = homelab.cluster.simulator
    return homelab.run(`auth login ${urls[node]} --json --fingerprint ${fingerprints[node]} ${flags}`, {exitCode})
  }

  const renew = (node = 'pve1') => homelab.cluster.simulator.faults.add({kind: 'certificate', node})
  const works = async (context: string) =>
    (await homelab.run(`auth status ${context}`, {exitCode: 'any'})).exitCode === 0
  const secrets = () => fs.readdirSync(path.join(homelab.folder.path, 'secrets'))

  beforeEach(async () => {
    await login(`--name lab ${WITH_PASSWORD}`)
  })

  it('login renews every context at the address, and changes nothing else', async () => {
    const old = homelab.cluster.simulator.fingerprint
    expect((await login(`--name second ${WITH_PASSWORD}`)).json().tokenId).to.equal('root@pam!homelab-2')
    await homelab.run(`context add elsewhere --endpoint other.lan --fingerprint ${old}`)
    const before = homelab.folder.read()
    await renew()
    expect((await login()).json()).to.include({context: 'lab', loginKept: true})
    const {fingerprint} = homelab.cluster.simulator
    expect(homelab.folder.read()).to.equal(before.replace(old, fingerprint).replace(old, fingerprint))
    expect([await works('lab'), await works('second')]).to.deep.equal([true, true])
  })

  it('a login with a new name renews no other context, also when it fails or is repeated', async () => {
    const old = homelab.cluster.simulator.fingerprint
    await renew()
    await login('--name friend --token-id root@pam!none --secret-stdin', {exitCode: 4})
    await login(`--name friend ${WITH_PASSWORD}`)
    const {stderr} = await login('--name friend')
    expect(homelab.folder.read()).to.contain(old)
    expect([await works('lab'), await works('friend')]).to.deep.equal([false, true])
    expect(stderr).to.contain(`homelab auth login ${homelab.cluster.simulator.url} --name lab`)
    await login('--name lab')
    expect(await works('lab')).to.equal(true)
  })

  it('login renews no other context if the server rejects the saved token', async () => {
    await login(`--name second ${WITH_PASSWORD}`)
    homelab.folder.write('secrets/lab', 'wrong\n')
    await renew()
    await login('--name lab', {exitCode: 2})
    expect(await works('second')).to.equal(false)
  })

  it('login names the deployed autopilots that still have the old fingerprint', async () => {
    const records = ['lab', 'attic'].map((context) => ({file: `/etc/${context}.yaml`, name: 'pilot', context}))
    const state = path.join(homelab.folder.path, 'state')
    fs.mkdirSync(path.join(state, 'deployed'), {recursive: true})
    fs.writeFileSync(path.join(state, 'deployed/autopilots.json'), JSON.stringify(records))
    const advice = async () => {
      const {fingerprint, url} = homelab.cluster.simulator
      const {stderr} = await homelab.run(`auth login ${url} --fingerprint ${fingerprint}`, {
        env: {HOMELAB_STATE_DIR: state},
      })
      return stderr.match(/homelab autopilot deploy.*/g)
    }

    expect(await advice()).to.equal(null)
    await renew()
    expect(await advice()).to.deep.equal(['homelab autopilot deploy --file /etc/lab.yaml -c lab'])
  })

  it('login sends and saves nothing until the new fingerprint is confirmed', async () => {
    const {cluster} = homelab
    const old = cluster.simulator.fingerprint
    const before = homelab.folder.read()
    await renew()
    cluster.requests.length = 0
    const line = `auth login ${cluster.simulator.url}`
    await homelab.run(line, {exitCode: 2})
    await homelab.run(`${line} --yes`, {exitCode: 2})
    await homelab.run(`${line} --fingerprint ${old}`, {exitCode: 3})

    expect(cluster.requests).to.deep.equal([])
    expect(homelab.folder.read()).to.equal(before)
  })

  it('a repeated login creates a token only for another role', async () => {
    const created = []
    for (const role of ['', '--role PVEAuditor', '--role PVEAuditor', '--role PVEVMAdmin', '']) {
      created.push((await login(`--name lab ${WITH_PASSWORD} ${role}`)).json().tokenCreated)
    }

    expect(created).to.deep.equal([false, true, false, true, true])
  })

  it('login replaces a token that the server rejects', async () => {
    homelab.folder.write('secrets/lab', 'wrong\n')
    expect((await login(WITH_PASSWORD)).json()).to.include({context: 'lab', tokenCreated: true})
    expect(await works('lab')).to.equal(true)
  })

  it('login at a fallback endpoint keeps the fingerprint of the first one', async () => {
    const {folder} = homelab
    const {url, urls} = homelab.cluster.simulator
    const config = folder.read().replace(url, `${url}\n      - ${urls['pve2']}`)
    folder.write('config.yaml', config)
    expect(await works('lab')).to.equal(true)
    await renew('pve2')
    await homelab.cluster.simulator.powerOff('pve1')
    expect(await works('lab')).to.equal(false)
    await login('', {node: 'pve2'})
    expect(await works('lab')).to.equal(true)
    expect(folder.read()).to.equal(config)
  })

  it('login neither changes nor uses the context of a project file', async () => {
    const {folder} = homelab
    const project = folder.read()
    fs.renameSync(folder.file, path.join(folder.path, 'homelab.yaml'))
    await homelab.run('config trust --yes')
    await renew()
    homelab.cluster.requests.length = 0
    expect((await login('', {exitCode: 2})).stderr).to.contain('context lab has another fingerprint')
    expect(homelab.cluster.requests).to.deep.equal([])
    expect(folder.read('homelab.yaml')).to.equal(project)
  })

  it('a taken token name leaves no copy of the secret, and is quoted in the hint', async () => {
    await login(`--name second ${WITH_PASSWORD} --token-name taken`)
    const {error} = (await login(`--name lab ${WITH_PASSWORD} --token-name taken`, {exitCode: 6})).json()
    expect(error.hint).to.contain("--token-id 'root@pam!taken'")
    expect(secrets()).to.have.members(['lab', 'second'])
  })

  it('a login that cannot be saved leaves only the previous secret', async () => {
    const {folder} = homelab
    const secret = folder.read('secrets/lab')
    const invalid = `${folder.read()}unknown: 1\n`
    homelab.cluster.intercept = (request) => {
      if (request.path.endsWith('/token/next')) folder.write('config.yaml', invalid)
      return undefined
    }

    await login(`--name lab ${WITH_PASSWORD} --token-name next`, {exitCode: 78})
    expect(secrets()).to.deep.equal(['lab'])
    expect(folder.read('secrets/lab')).to.equal(secret)
  })

  it('logout names the kept secret of a replaced token', async () => {
    await login(`--name lab ${WITH_PASSWORD} --token-name next`)
    const {stderr} = await homelab.run('auth logout')
    expect(secrets()).to.have.length(1)
    expect(stderr).to.contain(secrets()[0])
  })

  it("the daemon's login watch reports a new fingerprint or secret once, and ignores an invalid file", async () => {
    const {folder} = homelab
    const watch = await LoginWatch.start(() => loginDigest(folder.environment(), {context: 'lab', file: ''}, undefined))
    await renew()
    await login()
    expect([await watch.hasChanged(), await watch.hasChanged()]).to.deep.equal([true, false])
    folder.write('secrets/lab', 'another\n')
    expect(await watch.hasChanged()).to.equal(true)
    folder.write('config.yaml', 'contexts: [')
    expect(await watch.hasChanged()).to.equal(false)
  })
})
