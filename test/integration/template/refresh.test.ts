import {expect} from 'chai'
import {readProvenance} from '../../../src/domain/template/provenance.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {ImageServer} from '../../helpers/network/image-server.js'

type Template = {vmid: number; name: string; node: string}

const DAY_MS = 86_400_000

describe('template refresh', () => {
  const homelab = useHomelab({defaults: () => ({configDir: web.configuration.path})})
  let web: ImageServer
  let first: number

  beforeEach(async () => {
    shifted = 0
    web = await ImageServer.start()
    const built = await homelab.json('template build lab-1 --nodes pve3 --tag base --poll-interval 10ms')
    first = built.results[0].vmid
  })

  afterEach(() => web.close())

  const refresh = (args = '', options?: CommandOptions) =>
    homelab.run(`template refresh --poll-interval 10ms ${args} --json`, options)
  let shifted: number
  /** So many days after the start of the test, on the clocks of both sides. */
  const later = async (days: number, args: string, options?: CommandOptions) => {
    await homelab.cluster.simulator.advance(((days - shifted) * DAY_MS) / 1000)
    shifted = days
    return refresh(args, {...options, runtime: {now: () => Date.now() + days * DAY_MS}})
  }

  /** As they are now: lists lag behind. */
  const guests = (): Template[] =>
    [...homelab.cluster.simulator.world.store.of('guests').values()]
      .map(({config, node, vmid}) => ({name: String(config['name']), node, vmid}))
      .filter(({name}) => name.startsWith('lab-1'))
  const config = async (vmid: number) => (await homelab.json(`vm show ${vmid}`)).config
  const change = () => {
    web.image = Buffer.alloc(6000, 8)
  }

  it('refresh skips templates that are up to date', async () => {
    const sent = homelab.cluster.requests.length
    const {json} = await refresh('--older-than 30d')
    expect(json().results[0]).to.include({target: 'lab-1 on pve3', changed: false, vmid: first})
    expect(homelab.cluster.requests.slice(sent).filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('refresh rebuilds a template with a new image and the same settings, and its name always exists', async () => {
    await homelab.json(`vm config set ${first} cores=3 net0=virtio,bridge=vmbr0,tag=20 agent=0`)
    const before = await config(first)
    change()
    const {json} = await refresh('lab-1 --dry-run')
    expect(json().results[0]).to.include({reason: 'image-changed', vmid: first})
    expect(guests()).to.have.length(1)

    const renames: string[] = []
    const counts: number[] = []
    homelab.cluster.intercept = ({method, path}) => {
      const all = [...homelab.cluster.simulator.world.store.of('guests').values()]
      counts.push(all.filter((guest) => guest.config['name'] === 'lab-1' && guest.config['template'] === 1).length)
      if (method !== 'GET' && /\/qemu\/\d+(\/config)?$/.test(path)) renames.push(`${method} ${path.split('/')[4]}`)
      return undefined
    }

    const done = await refresh()
    homelab.cluster.intercept = undefined
    const [fresh] = done.json().results
    expect(fresh).to.include({changed: true, reason: 'image-changed', name: 'lab-1', node: 'pve3'})
    expect(fresh.previous).to.include({vmid: first, deleted: true})
    expect(guests()).to.deep.equal([{name: 'lab-1', node: 'pve3', vmid: fresh.vmid}])
    expect(Math.min(...counts)).to.equal(1)
    // The new one is configured, marked as finished and named, then the old one renamed, then deleted.
    expect(renames).to.deep.equal([
      ...[`POST ${fresh.vmid}`, `PUT ${fresh.vmid}`, `POST ${fresh.vmid}`],
      ...[`POST ${first}`, `DELETE ${first}`],
    ])
    const after = await config(fresh.vmid)
    expect(after).to.include({template: true, cores: 3, tags: 'base', agent: '0', ciuser: 'ops'})
    expect(after.net0).to.match(/bridge=vmbr0,tag=20/)
    expect(after.net0.slice(0, 24)).not.to.equal(before.net0.slice(0, 24))
    expect(readProvenance(after.description)).to.include({vmid: fresh.vmid, checksum: `sha256:${web.sha256}`})
    expect(web.served).to.equal(2)
    const again = await refresh()
    expect(again.json().results[0].changed).to.equal(false)
  })

  it('refresh rebuilds a template that is too old', async () => {
    const young = await later(29, '--older-than 30d')
    expect(young.json().results[0].changed).to.equal(false)
    const old = await later(31, '--older-than 30d --keep-old')
    expect(old.json().results[0]).to.include({changed: true, reason: 'too-old'})
    const {name} = old.json().results[0].previous
    expect(name).to.match(/^lab-1-20\d{6}$/)
    // One that a wrong clock dated in the future may be of any age.
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const {vmid} = old.json().results[0]
    const built = guests.get(String(vmid))!.config
    guests.update(String(vmid), {
      config: {...built, description: String(built['description']).replace(/ built=20/, ' built=30')},
    })
    const ahead = await later(31, '--older-than 30d --dry-run')
    expect(ahead.json().results[0]).to.include({vmid, reason: 'too-old'})
    guests.update(String(vmid), {config: built})
    // A template that was already replaced is not rebuilt.
    const next = await later(62, '--older-than 30d --dry-run')
    expect(next.json().results.map(({target}: {target: string}) => target)).to.deep.equal(['lab-1 on pve3'])
    const replaced = await later(62, name, {exitCode: 8})
    expect(replaced.json().results[0].error.message).to.contain('a newer template has replaced it')
  })

  it('refresh keeps the old template if linked clones need it, and reports that', async () => {
    await homelab.json('template build lab-1 --name shared --nodes pve1 --storage nas --poll-interval 10ms')
    await homelab.json('vm create web shared --linked --node pve1')
    change()
    const {json, stderr} = await refresh('shared')
    const {previous, vmid} = json().results[0]
    expect(previous).to.include({deleted: false})
    expect(previous.name).to.match(/^shared-20\d{6}$/)
    expect(previous.keptBecause).to.contain('web (VM')
    expect(stderr).to.contain(`the old template is kept as ${previous.name}`)
    expect((await homelab.json('vm create web-2 shared')).source.vmid).to.equal(vmid)
    await homelab.json('vm start web')
  })

  it('refresh leaves the old template unchanged after any failure', async () => {
    const before = await config(first)
    change()
    web.published = 'e'.repeat(64)
    await refresh('', {exitCode: 7})
    web.published = undefined
    const isTemplate = (path: string) =>
      homelab.cluster.simulator.world.store.of('guests').get(Number(path.split('/')[4]))?.config['template'] === 1
    for (const [what, fails] of [
      ['naming the new one', (path: string) => !path.includes(`/${first}/`)],
      ['renaming the old one', (path: string) => path.includes(`/${first}/`)],
    ] as const) {
      homelab.cluster.intercept = ({method, path}) =>
        method === 'POST' && path.endsWith('/config') && fails(path) && isTemplate(path)
          ? {answer: {status: 500, reason: 'disk quota exceeded', body: ''}}
          : undefined
      const {json} = await refresh('', {exitCode: 11})
      homelab.cluster.intercept = undefined
      expect(json().results[0].error.message, what).to.contain('was not replaced, and the new one was removed')
      expect(guests(), what).to.deep.equal([{name: 'lab-1', node: 'pve3', vmid: first}])
    }

    expect(await config(first)).to.deep.equal(before)
  })

  it('refresh skips clones and templates that it cannot rebuild', async () => {
    await homelab.json(`vm clone ${first} lab-1-own`)
    await homelab.json('vm template lab-1-own --yes')
    change()
    const all = await refresh('--dry-run')
    expect(all.json().results.map(({target}: {target: string}) => target)).to.deep.equal(['lab-1 on pve3'])
    const copy = await refresh('lab-1-own', {exitCode: 8})
    expect(copy.json().results[0].error.message).to.contain(`it is a copy of VM ${first}`)
    await refresh('nothing', {exitCode: 5})
    await homelab.json(`api put /nodes/pve3/qemu/${first}/config -d scsi1=local-lvm:1`)
    const more = await refresh('', {exitCode: 8})
    expect(more.json().results[0].error.message).to.contain('more disks than its boot disk')
    expect(guests()).to.have.length(2)
  })
})
