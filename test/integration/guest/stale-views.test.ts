import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {lab} from '../../helpers/placement/lab.js'
import {clientOf} from '../../helpers/proxmox/simulator-client.js'

/** GET requests that a command may send because the list of guests is out of date. */
const ADDITIONAL = 2

/** One for each way of finding guests. */
const CHANGES = [
  'backup prune db --keep-last 1 --yes',
  'backup run db --storage nas',
  'job create db --schedule daily --storage nas',
  'snapshot create db now',
  'vm disk reassign git scsi0 db',
  'vm exec db -- true',
  'vm rename db other',
  'vm stop db --yes',
  'vm clone db copy',
]

describe('while the list of guests is out of date', () => {
  const homelab = useHomelab({cluster: {holdUpdates: true}})

  const reads = (): number =>
    homelab.cluster.requests.filter(({method, path}) => method === 'GET' && !/\/tasks\//.test(path)).length

  /** Runs a command once with a current guest list and once with a stale one. */
  async function additional(command: string, known: string): Promise<number> {
    homelab.cluster.requests.length = 0
    await homelab.json(known)
    const before = reads()
    homelab.cluster.requests.length = 0
    await homelab.json(command)
    return reads() - before
  }

  it('finds a guest that was created a moment ago', async () => {
    for (let round = 0; round < 3; round++) {
      const {vmid} = await homelab.json('vm create web ubuntu-22.04')
      await homelab.json('vm start web')
      expect(await homelab.json('vm show web')).to.include({vmid, name: 'web', status: 'running'})
      await homelab.json('vm delete web --force --yes')
    }
  })

  it('does not mistake a new guest for the deleted one whose VMID it reused', async () => {
    const {vmid} = await homelab.json('vm create old ubuntu-22.04')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm delete old --yes')
    expect(await homelab.json('vm create new ubuntu-22.04')).to.include({vmid})
    await homelab.json('vm delete old --yes', {exitCode: 5})
    expect(await homelab.json('vm show new')).to.include({vmid, name: 'new'})
  })

  it('uses the current names of guests', async () => {
    await homelab.json('vm create app ubuntu-22.04')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm rename app app-old')
    const {vmid} = await homelab.json('vm create app ubuntu-22.04')
    await homelab.json('vm start app')
    await homelab.json('vm delete app-old --yes')
    homelab.cluster.simulator.sendUpdates()
    const all: {vmid: number; name: string; status: string}[] = await homelab.json('vm list')
    expect(
      all.filter(({name}) => name.startsWith('app')).map(({name, status, ...guest}) => [guest.vmid, name, status]),
    ).to.deep.equal([[vmid, 'app', 'running']])
  })

  it('no command changes a guest by its previous name', async () => {
    await homelab.json('vm rename db db-2')
    homelab.cluster.requests.length = 0
    for (const command of CHANGES) {
      await homelab.run(command, {exitCode: 5})
    }

    expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('recognizes a template that was just converted', async () => {
    await homelab.json('vm create x ubuntu-22.04')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm template x --yes')
    await homelab.json('vm create y x --linked')
  })

  for (const [noun, create, clone] of [
    ['vm', 'vm create NAME ubuntu-22.04', 'vm clone git NAME'],
    ['lxc', 'lxc create NAME debian-12 --storage local-lvm', 'lxc clone playground NAME'],
  ] as const) {
    it(`${noun}: detects a taken name, although the guest reused the VMID of a deleted one`, async () => {
      const named = (command: string, name: string) => command.replace('NAME', name)
      const {vmid} = await homelab.json(named(create, 'old'))
      homelab.cluster.simulator.sendUpdates()
      await homelab.json(`${noun} delete old --yes`)
      expect(await homelab.json(named(create, 'new'))).to.include({vmid})
      for (const command of [create, clone]) {
        expect(await homelab.json(`${named(command, 'new')} --if-not-exists`)).to.include({vmid, changed: false})
        expect((await homelab.json(named(command, 'new'), {exitCode: 6})).error.code).to.equal('already-exists')
      }

      expect(
        (await homelab.json(`${noun} rename ${noun === 'vm' ? 'git' : 'playground'} new`, {exitCode: 6})).error.code,
      ).to.equal('already-exists')
      expect(
        (await homelab.json(`${noun} list -l "name~^(old|new)$"`)).map(({name}: {name: string}) => name),
      ).to.deep.equal(['new'])
      // The name of the deleted guest is free.
      expect(await homelab.json(`${named(create, 'old')} --if-not-exists`)).to.include({changed: true})
    })

    it(`${noun}: clones a template that got the VMID of a deleted guest`, async () => {
      await homelab.json(create.replace('NAME', 'old'))
      homelab.cluster.simulator.sendUpdates()
      await homelab.json(`${noun} delete old --yes`)
      await homelab.json(create.replace('NAME', 'x'))
      await homelab.json(`${noun} template x --yes`)
      await homelab.json(`${noun} create y x --linked`)
      const templates: {name: string}[] = await homelab.json('template list -l "name~^(old|x)$"')
      expect(templates.map(({name}) => name)).to.deep.equal(['x'])
    })
  }

  for (const [flags, exitCode] of [
    ['', 6],
    [' --if-not-exists', 0],
  ] as const) {
    it(`leaves a name to a guest that was created at the same time${flags}`, async () => {
      const {cluster} = homelab
      const {ask, exitStatus} = clientOf(cluster.simulator)
      let rival: Promise<void> | undefined
      const create = async () => {
        await exitStatus((await ask('POST', '/nodes/pve1/qemu', {vmid: '104', name: 'web'})).data)
      }

      cluster.intercept = ({method}) => {
        if (method !== 'POST' || rival !== undefined) return undefined

        rival = Promise.resolve()
        return {
          holdRequest: () => {
            rival = create()
            return rival
          },
        }
      }

      const {changed, error, vmid} = await homelab.json(`vm create web --empty --storage nas${flags}`, {exitCode})
      expect(exitCode === 0 ? [vmid, changed] : [error.code]).to.deep.equal(
        exitCode === 0 ? [104, false] : ['already-exists'],
      )
      const names = [...cluster.simulator.world.store.of('guests').values()].map(({config}) => config['name'])
      expect(names.filter((name) => String(name).startsWith('web'))).to.deep.equal(['web'])
    })
  }

  for (const [what, isTaken] of [
    ['its former name', false],
    ['a name of its own if its former one is taken, too', true],
  ] as const) {
    it(`leaves a name to a guest that was renamed at the same time, and keeps ${what}`, async () => {
      const {cluster} = homelab
      const {ask} = clientOf(cluster.simulator)
      const set = (vmid: number, name: string) =>
        ask('PUT', `/nodes/${vmid === 100 ? 'pve1' : 'pve2'}/qemu/${vmid}/config`, {name})
      let isFirst = true
      cluster.intercept = ({method}) => {
        if (method !== 'PUT' || !isFirst) return undefined

        isFirst = false
        return {
          async holdRequest() {
            await set(100, 'web')
            if (isTaken) await set(101, 'scratch')
          },
        }
      }

      expect((await homelab.json('vm rename scratch web', {exitCode: 6})).error.code).to.equal('already-exists')
      const guests = [...cluster.simulator.world.store.of('guests').values()]
      const names = guests.filter(({vmid}) => [100, 101, 103].includes(vmid)).map(({config}) => config['name'])
      expect(names).to.deep.equal(isTaken ? ['web', 'scratch', 'web-103'] : ['web', 'git', 'scratch'])
    })
  }

  it('restores no copy under a name that another guest has', async () => {
    const {vmid} = await homelab.json('vm create old ubuntu-22.04')
    await homelab.json('backup run old --storage nas')
    const [{volume}] = await homelab.json('backup list old')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm delete old --yes')
    await homelab.json(`vm create new ubuntu-22.04 --vmid ${vmid}`)
    expect((await homelab.json(`backup restore ${volume} --as new`, {exitCode: 6})).error.code).to.equal(
      'already-exists',
    )
    expect(await homelab.json(`backup restore ${volume} --as old`)).to.include({name: 'old', kind: 'copy'})
  })

  it('uses a storage that was added a moment ago', async () => {
    await homelab.json('storage add dir fast --path /srv/fast --content images,rootdir,backup,iso')
    await homelab.json('vm create web --empty --storage fast --disk-size 4GiB')
    await homelab.json('lxc create box debian-12 --storage fast')
    await homelab.json('vm clone web copy --storage fast')
    await homelab.json('backup run web --storage fast')
    await homelab.json('backup restore web@latest --as restored --storage fast')
    expect(await homelab.json('iso list --storage fast')).to.deep.equal([])
    const volumes = (rows: {storage: string; volume: string}[]) =>
      rows.flatMap(({storage, volume}) => (storage === 'fast' ? [volume] : []))
    const [backup] = volumes(await homelab.json('backup list'))
    expect(backup).to.match(/^fast:backup\/vzdump-qemu-/)
    expect((await homelab.json('backup audit web')).guests[0].newest).to.include({storage: 'fast'})
    expect((await homelab.json('backup prune web --keep-last 1 --dry-run')).results).to.have.length(1)
    const listed: {storage: string; status: string}[] = await homelab.json('storage list')
    expect(listed.find(({storage}) => storage === 'fast')).to.include({status: 'available'})
    expect((await homelab.run('iso list')).stderr).to.equal('')
    await homelab.json('storage add dir both --path /srv/both --content images --shared')
    await homelab.json('vm create app --empty --storage both --disk-size 4GiB')
    expect((await homelab.json('placement explain app')).rejected).to.deep.equal([])
  })

  it('checks a name with one request per node, however many guests there are', async () => {
    const asked = async () => {
      homelab.cluster.requests.length = 0
      await homelab.json('vm create one-more --empty --storage nas --dry-run')
      return homelab.cluster.requests.filter(({path}) => /^\/nodes\/[^/]+\/(?:qemu|lxc)(?:$|\?|\/)/.test(path)).length
    }

    const few = await asked()
    expect(few).to.be.within(1, 6)
    await homelab.startCluster({fixture: lab(1000, (guest) => guest), holdUpdates: true})
    expect(await asked()).to.be.at.most(few)
  })

  it('selectors use the current state of guests', async () => {
    await homelab.json('vm create a ubuntu-22.04 --tag batch')
    await homelab.json('vm create b ubuntu-22.04 --tag batch')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm start a')
    await homelab.json('vm rename b c')
    await homelab.json('vm delete -l tag=batch,name=b --yes --if-exists')
    expect(await homelab.json('vm show c')).to.include({name: 'c'})
    const stopped = await homelab.json('vm stop -l tag=batch,status=running --yes')
    expect(stopped.results.map(({target}: {target: string}) => target)).to.deep.equal(['a'])
  })

  it('shows the state that a guest has now', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update('100', {run: {...guests.get('100')!.run!, paused: true}})
    for (const command of ['vm show db', 'vm stats db']) {
      expect(await homelab.json(command), command).to.include({status: 'paused'})
    }
  })

  it('refreshing a stale list needs few extra requests', async () => {
    await homelab.json('vm create web ubuntu-22.04')
    homelab.cluster.simulator.sendUpdates()
    await homelab.json('vm create web-2 ubuntu-22.04')
    expect(await additional('vm start web-2', 'vm start web')).to.be.at.most(ADDITIONAL)
    expect(await additional('vm show web-2', 'vm show web')).to.be.at.most(ADDITIONAL)
    expect(await additional('vm stop web-2 --yes', 'vm stop web --yes')).to.be.at.most(ADDITIONAL)
    expect(await additional('vm delete web-2 --yes', 'vm delete web --yes')).to.be.at.most(ADDITIONAL)
  })

  it('uses the guests of a node whose pvestatd has been hanging for an hour', async () => {
    await homelab.json('vm create web ubuntu-22.04 --node pve1 --storage nas')
    await homelab.cluster.simulator.faults.add({kind: 'pvestatd-hang', node: 'pve1'})
    await homelab.cluster.simulator.advance(3600)
    const listed: {name: string; node: string; status: string}[] = await homelab.json('vm list')
    expect(listed.find(({name}) => name === 'web')).to.include({node: 'pve1', status: 'stopped'})
    expect(listed.filter(({name, status}) => name === undefined || status === 'unknown')).to.deep.equal([])
    await homelab.json('vm start web')
    await homelab.json('backup run web --storage nas')
    await homelab.json('vm migrate web --to pve2')
    expect(await homelab.json('vm show web')).to.include({node: 'pve2', status: 'running'})
    await homelab.json('vm create other ubuntu-22.04 --node pve1')
  })

  it('the guests of a dead node are not reported as running', async () => {
    const before: {name: string; node: string}[] = await homelab.json('vm list')
    await homelab.cluster.simulator.powerOff('pve2')
    await homelab.cluster.simulator.advance(30)
    const after: {name: string; node: string; status: string}[] = await homelab.json('vm list')
    expect(after.map(({name}) => name)).to.deep.equal(before.map(({name}) => name))
    for (const {node, status} of after) expect(status === 'unknown').to.equal(node === 'pve2')
  })
})
