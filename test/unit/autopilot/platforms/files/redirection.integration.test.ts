import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {withoutRedirected} from '../../../../../src/autopilot/platforms/docker/backup/redirected.js'
import {
  isInContainerStorage,
  recordedRedirections,
  resolvePaths,
  writableByContainers,
} from '../../../../../src/autopilot/platforms/files/redirection.js'
import {storage} from '../../../../../src/autopilot/platforms/unraid/storage.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {expectOk} from '../../../../helpers/result.js'

const ID = 'a'.repeat(64)

describe('links that a container can change', () => {
  let lab: FileLab

  beforeEach(async () => {
    lab = await FileLab.create()
  })
  afterEach(() => lab.remove())

  function link(name: string, target: string): void {
    fs.mkdirSync(path.dirname(lab.at(name)), {recursive: true})
    fs.symlinkSync(lab.at(target), lab.at(name))
  }

  async function isRedirected(name: string, settings = {}): Promise<boolean> {
    return expectOk(await resolvePaths([lab.at(name)], settings, lab.programs)).redirected.length > 0
  }

  const mountings = [
    {mounts: ['data'], expected: true},
    {mounts: ['data', 'data/media'], expected: true},
    {mounts: ['data', 'disk:ro'], expected: true},
    {mounts: ['data', 'disk'], expected: false},
    {mounts: ['data:ro'], expected: false},
    {mounts: ['data/media'], expected: false},
    {mounts: ['data', '/'], expected: false},
    {mounts: ['data', '/run/docker.sock:ro'], expected: false},
  ]
  for (const {expected, mounts} of mountings) {
    it(`a link from data to disk is ${expected ? 'not ' : ''}followed if a container mounts ${mounts.join(' and ')}`, async () => {
      link('data/media', 'disk/media')
      lab.runContainer(...mounts)
      expect(await isRedirected('data/media/films')).to.equal(expected)
    })
  }

  it('a line break at the end of a target does not hide the next link', async () => {
    link('data/media', 'data/decoy\n')
    link('data/decoy\n', 'disk')
    lab.runContainer('data')
    expect(await isRedirected('data/media/films')).to.equal(true)
  })

  it('an allowed target covers its folders, but not its parent', async () => {
    link('data/media', 'disk/media')
    link('data/other', 'disk')
    lab.runContainer('data')
    const settings = {allowedLinkTargets: [lab.at('disk/media')]}
    expect(await isRedirected('data/media/films', settings)).to.equal(false)
    expect(await isRedirected('data/other', settings)).to.equal(true)
  })

  it("a link between a platform's paths for one folder is followed", async () => {
    link('user/appdata', 'cache/appdata')
    lab.runContainer('user')
    const platform = {...storage, canonicalPath: (name: string) => name.replace('/cache/', '/user/')}
    expect(await isRedirected('user/appdata', {platform})).to.equal(false)
  })

  it("a link in Docker's data counts without its container", async () => {
    link('volumes/x/_data/out', 'disk')
    link('volumes/x/_data/in', 'volumes/x/_data/films')
    link('volumes/moved/_data', 'disk')
    link(`overlay2/${ID}/diff/out`, 'disk')
    lab.runContainer()
    expect(await isRedirected('volumes/x/_data/out')).to.equal(true)
    expect(await isRedirected(`overlay2/${ID}/diff/out`)).to.equal(true)
    expect(await isRedirected('volumes/x/_data/in')).to.equal(false)
    expect(await isRedirected('volumes/moved/_data')).to.equal(false)
  })

  it('a recorded link counts after it is gone, unless it was above the mounts', async () => {
    const recorded = async (...pairs: readonly (readonly [string, string])[]) => {
      const links = pairs.map(([name, target]) => ({path: lab.at(name), realPath: lab.at(target)}))
      return expectOk(await recordedRedirections(links, {}, lab.programs)).map((found) => found.path)
    }

    lab.runContainer('data', 'data/media')
    expect(await recorded(['data/media', 'disk'])).to.deep.equal([lab.at('data/media')])
    expect(await recorded(['data', 'disk'], ['data/media', 'disk/media'])).to.deep.equal([])
  })

  describe('a path in the mount of a container, which a backup has read from another place', () => {
    async function isSkipped(former: string): Promise<boolean> {
      const links = [{path: lab.at('data/media'), realPath: lab.at(former)}]
      const record = {version: 1 as const, containers: [], volumes: [], networks: [], links}
      lab.runContainer('data')
      const host = {host: undefined, programs: lab.programs, service: {}}
      return expectOk(await withoutRedirected(record, [lab.at(former)], host)).skipped.has(lab.at(former))
    }

    it("is restored if the owner's link to that mount has moved away from a lost disk", async () => {
      link('data', 'disk2')
      expect(await isSkipped('disk1/media')).to.equal(false)
    })

    it('is skipped if the former folder still has files, which may be those of the host', async () => {
      link('data', 'disk2')
      lab.write('secret', 'of the host')
      expect(await isSkipped('source/media')).to.equal(true)
    })

    it('is skipped if it had another name', async () => {
      link('data', 'disk2')
      expect(await isSkipped('disk1/secrets')).to.equal(true)
    })

    it('is skipped if no link leads to that mount', async () => {
      expect(await isSkipped('disk1/media')).to.equal(true)
    })

    it('is skipped if it is redirected now', async () => {
      link('data', 'disk2')
      link('disk2/media', 'victim')
      expect(await isSkipped('disk1/media')).to.equal(true)
    })
  })

  it("a container can write in its mounts and in Docker's data, but not beside them", async () => {
    lab.runContainer('data')
    const writable = ['data/marker', 'volumes/x/_data/marker', `vfs/dir/${ID}/marker`].map((name) => lab.at(name))
    const others = ['data.marker', 'volumes/x/_data.marker'].map((name) => lab.at(name))
    expect(expectOk(await writableByContainers([...writable, ...others], {}, lab.programs))).to.deep.equal(writable)
  })

  it("a container's own file system is recognized in any data folder", () => {
    const own = [
      `/mnt/d/overlay2/${ID}/merged/tmp`,
      `/mnt/d/rootfs/overlayfs/${ID}/tmp`,
      `/mnt/d/btrfs/subvolumes/${ID}`,
      `/mnt/d/containers/${ID}/hosts`,
      '/mnt/c/io.containerd.snapshotter.v1.overlayfs/snapshots/7/fs/tmp',
    ]
    const others = [`/mnt/d/volumes/${ID}/_data`, '/mnt/d/stacks/app', `/models/blobs/${ID}`]
    expect([...own, ...others].filter((name) => isInContainerStorage(name))).to.deep.equal(own)
  })

  it('a listed path behind such a link is left out, and does not come back from an older backup', async () => {
    lab.write('photo', 'pixels')
    link('data/media', 'victim')
    fs.mkdirSync(lab.at('victim'))
    fs.writeFileSync(lab.at('victim/secret'), 'old')
    lab.service = {...lab.service, paths: [lab.source, lab.at('data/media')]}
    lab.runContainer()
    const older = expectOk(await lab.backUp()).backup

    lab.runContainer('data')
    await lab.backUp()
    const [{components = [], id} = {id: ''}] = expectOk(await lab.list())
    expect(components.find(({problem}) => problem)?.remedy).to.contain(`${lab.at('victim')} to allowed_link_targets`)
    expect(fs.existsSync(path.join(expectOk(await lab.extract(id)), lab.at('victim')))).to.equal(false)

    for (const name of ['data/media', 'victim/secret', 'source/photo']) fs.rmSync(lab.at(name))

    fs.mkdirSync(lab.at('data/media'))
    const {problems, summary} = expectOk(await lab.restore(older))
    expect(String(problems)).to.contain(`${lab.at('victim')} is left as it is`)
    expect(String(summary)).to.contain('restored only part of')
    expect(fs.readdirSync(lab.source)).to.deep.equal(['photo'])
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
    expect(fs.lstatSync(lab.at('data/media')).isDirectory()).to.equal(true)
  })
})
