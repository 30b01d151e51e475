import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {ImageServer} from '../../helpers/network/image-server.js'
import {send} from '../../helpers/resources/resource-lab.js'
import {writesDuring} from '../../helpers/resources/resources.js'

const BUILD = 'template build lab-1 --name golden --no-agent --poll-interval 10ms'
const GONE = {answer: {status: 400, reason: 'the client is gone', body: ''}}

describe('template build --replace', () => {
  const homelab = useHomelab({defaults: () => ({configDir: web.configuration.path})})
  let web: ImageServer
  let first: number

  const api = (request: string, values = {}) => send(homelab.cluster, request, values)
  const stored = () => [...homelab.cluster.simulator.world.store.of('guests').values()]
  const names = () =>
    stored()
      .map(({config}) => String(config['name']))
      .filter((name) => name.startsWith('golden'))
  const grantedOn = async () =>
    (await api('GET /access/acl'))
      .filter(({ugid}: {ugid: string}) => ugid === 'ci@pve')
      .map(({path}: {path: string}) => path)

  beforeEach(async () => {
    web = await ImageServer.start()
    await api('POST /pools', {poolid: 'images'})
    first = (await homelab.json(`${BUILD} --replace --storage nas --pool images --tag base`)).vmid
    await api('POST /access/users', {userid: 'ci@pve'})
    await api('PUT /access/acl', {path: `/vms/${first}`, users: 'ci@pve', roles: 'PVETemplateUser'})
  })

  afterEach(() => web.close())

  it('the name, grants, pool, tags and storage go to the new template, also in a refresh', async () => {
    expect((await homelab.run(BUILD, {exitCode: 6})).stderr).to.contain('--no-agent --poll-interval 10ms --replace')
    const {name, previous, storage, vmid} = await homelab.json(`${BUILD} --replace`)
    expect({name, previous, storage}).to.deep.equal({
      name: 'golden',
      previous: {vmid: first, deleted: true},
      storage: 'nas',
    })
    expect(await homelab.json(`vm show ${vmid}`)).to.deep.include({pool: 'images', tags: ['base']})
    expect(await grantedOn()).to.deep.equal([`/vms/${vmid}`])

    web.image = Buffer.alloc(6000, 8)
    const {results} = await homelab.json('template refresh golden --poll-interval 10ms')
    expect([names(), await grantedOn()]).to.deep.equal([['golden'], [`/vms/${results[0].vmid}`]])
  })

  it('a login that cannot copy the grants is refused before anything changes', async () => {
    await api('POST /access/users', {userid: 'builder@pve'})
    await api('PUT /access/acl', {path: '/', users: 'builder@pve', roles: 'PVEVMAdmin,PVEAuditor,PVEDatastoreAdmin'})
    await api('PUT /access/acl', {path: `/vms/${first}`, users: 'ci@pve', roles: 'NoAccess'})
    const {value} = await api('POST /access/users/builder@pve/token/build', {privsep: 0})
    const env = {HOMELAB_TOKEN_ID: 'builder@pve!build', HOMELAB_TOKEN_SECRET: value}
    const run = async () =>
      expect((await homelab.run(`${BUILD} --replace`, {env, exitCode: 4})).stderr).to.contain(
        'the role NoAccess of ci@pve',
      )
    expect(await writesDuring(homelab.cluster, run)).to.deep.equal([])
  })

  it('a template that we did not build is renamed', async () => {
    const {previous} = await homelab.json(`${BUILD.replace('golden', 'ubuntu-22.04')} --replace`)
    expect(previous).to.include({vmid: 9000, deleted: false})
    expect(previous.name).to.match(/^ubuntu-22\.04-\d{8}$/)
  })

  it('a clone gets the new template while both have the name', async () => {
    const isSwapping = () => names().filter((name) => name === 'golden').length === 2
    homelab.cluster.intercept = ({method}) => (method !== 'GET' && isSwapping() ? GONE : undefined)
    await homelab.cluster.run(`${BUILD} --replace`.split(' '), {configDir: web.configuration.path})
    homelab.cluster.intercept = undefined
    expect(isSwapping()).to.equal(true)
    expect((await homelab.json('vm create web golden')).source.vmid).not.to.equal(first)
  })

  it('a clone gets the new template if the old one is deleted after it was chosen', async () => {
    const {vmid} = await homelab.json(BUILD.replace('golden', 'next') + ' --storage nas')
    const guests = homelab.cluster.simulator.world.store.of('guests')
    homelab.cluster.intercept = ({path}) => {
      const next = guests.get(vmid)!
      if (path.endsWith(`/${first}/clone`)) {
        guests.put(vmid, {...next, config: {...next.config, name: 'golden'}})
        guests.delete(first)
      }

      return undefined
    }

    expect((await homelab.json('vm create web golden')).source).to.include({vmid})
  })

  it('the template of a killed run is removed by the next one', async () => {
    const isBuilt = () => stored().some(({config}) => config['name'] === 'golden-new' && config['template'] === 1)
    homelab.cluster.intercept = ({method, path}) =>
      isBuilt() && (method === 'DELETE' || path === '/access/acl') ? GONE : undefined
    await homelab.cluster.run(`${BUILD} --replace`.split(' '), {configDir: web.configuration.path})
    homelab.cluster.intercept = undefined
    expect(names()).to.have.members(['golden', 'golden-new'])
    await homelab.run(`${BUILD} --replace`)
    expect(names()).to.deep.equal(['golden'])
  })

  it('a raw image is downloaded again if only its ETag has changed', async () => {
    const create = async (name: string) =>
      (await homelab.json(`vm create ${name} --image ${web.base}/disk.raw --node pve1`)).source.downloaded
    web.etag = '"1"'
    const downloads = [await create('a'), await create('b')]
    web.etag = '"2"'
    expect([...downloads, await create('c')]).to.deep.equal([true, false, true])
  })
})
