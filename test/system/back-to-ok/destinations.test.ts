import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {backToOk, succeed} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {RestServer} from '../../helpers/autopilot/rest-server.js'
import {repairRepository} from '../../helpers/autopilot/restic-repair.js'
import {putQuickRepository, QUICK_PASSWORD} from '../../helpers/backup/copy-lab.js'
import {describeAsRoot} from '../../helpers/programs/docker.js'

describeAsRoot('the way back to ok: disks and repositories', () => {
  let site: FolderSite
  let server: RestServer | undefined
  const mountPoints: string[] = []
  const backUp = () => succeed(site, 'autopilot', 'backup', 'run')

  function mountDisk(name: string): void {
    fs.mkdirSync(site.at(name), {recursive: true})
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=48m,mode=700', 'tmpfs', site.at(name)])
    mountPoints.push(site.at(name))
  }

  /** Returns the settings of a new repository in a folder. */
  function createRepository(name: string): object {
    putQuickRepository(site.at(name))
    return {root: undefined, repository: site.at(name), repository_password: QUICK_PASSWORD}
  }

  async function serveRepository(options: {isAppendOnly: boolean}): Promise<object> {
    const settings = createRepository('served')
    server = await RestServer.start(site.at('served'), options)
    return {...settings, repository: server.repository}
  }

  function damageLargestPack(name: string): void {
    const folder = site.at(`${name}/data`)
    const files = fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}).map((file) => path.join(folder, file))
    const pack = files.toSorted((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0]!
    fs.writeFileSync(pack, fs.readFileSync(pack).fill('X', 1000, 1010))
  }

  beforeEach(() => {
    site = new FolderSite()
  })
  afterEach(async () => {
    await server?.stop()
    for (const folder of mountPoints.splice(0)) execFileSync('umount', [folder])

    site.remove()
  })

  async function outgrowDisk(): Promise<void> {
    mountDisk('main')
    site.write('photos/film.mp4', randomBytes(4_000_000))
    site.configure({retention: {keep_last: 30}})
    await backUp()
  }

  backToOk('low-space', 'fewer backups are kept', () => site, {
    cause: outgrowDisk,
    follow({text}) {
      expect(text).to.contain('Keep fewer backups')
      site.configure({retention: {keep_last: 2}})
    },
  })

  backToOk('low-space', 'the backend is changed to restic', () => site, {
    cause: outgrowDisk,
    follow({text}) {
      expect(text).to.contain('set "backend: restic"')
      site.configure({retention: {keep_last: 30}, backend: 'restic'})
    },
  })

  async function copyToSameDisk(): Promise<void> {
    site.configure({copies: [{name: 'second', root: site.at('second')}]})
    await backUp()
  }

  backToOk('shared-disk', 'the disk is mounted', () => site, {
    cause: copyToSameDisk,
    async follow(advice) {
      mountDisk('second')
      await advice.run('autopilot backup adopt')
    },
  })

  backToOk('shared-disk', 'the copies move to a server', () => site, {
    cause: copyToSameDisk,
    async follow() {
      site.configure({copies: [{name: 'second', ...(await serveRepository({isAppendOnly: false}))}]})
    },
  })

  backToOk('bundle-missing', 'the bundle is stored again', () => site, {
    async cause() {
      mountDisk('second')
      site.configure({copies: [{name: 'second', root: site.at('second')}]})
      await backUp()
      fs.rmSync(site.at('second/_cluster'), {recursive: true})
    },
    async follow(advice) {
      await advice.run('autopilot backup copy')
    },
  })

  backToOk('not-immutable', 'the server becomes append-only', () => site, {
    async cause() {
      site.configure({copies: [{name: 'friend', immutable: true, ...(await serveRepository({isAppendOnly: false}))}]})
      await backUp()
    },
    async follow(advice) {
      await server!.restart({isAppendOnly: true})
      await advice.run('autopilot status')
    },
  })

  backToOk('prune-failed', 'the old backup can be deleted again', () => site, {
    async cause() {
      site.configure({retention: {keep_last: 1}})
      await backUp()
      // Not even root can delete a mount point.
      for (const name of fs.readdirSync(site.at('main/photos'))) {
        const file = site.at(`main/photos/${name}`)
        execFileSync('mount', ['--bind', file, file])
        mountPoints.push(file)
      }

      await backUp()
    },
    follow({text}) {
      expect(text).to.contain('Check its permissions')
      for (const file of mountPoints.splice(0)) execFileSync('umount', [file])
    },
  })

  backToOk('slow-read-back', 'the earlier data of a remote repository is read once', () => site, {
    async cause() {
      const settings = createRepository('old')
      const env = {...process.env, RESTIC_PASSWORD: QUICK_PASSWORD}
      execFileSync('restic', ['--repo', site.at('old'), '--no-cache', 'backup', site.at('photos')], {env})
      site.configure({...settings, repository: `local:${site.at('old')}`, read_back: '10%'})
      await backUp()
    },
    follow: (advice) => advice.run('autopilot backup verify'),
  })

  backToOk('replica-damaged', 'the primary repository is repaired', () => site, {
    async cause() {
      site.configure(createRepository('main'))
      await backUp()
      damageLargestPack('main')
      await site.homelab('autopilot', 'backup', 'verify')
    },
    async follow(advice) {
      repairRepository(site.at('main'))
      await advice.run('autopilot backup run')
      await advice.run('autopilot backup verify')
    },
  })

  backToOk('replica-damaged', 'the repository of the copies is repaired', () => site, {
    async cause() {
      site.configure({copies: [{name: 'attic', ...createRepository('attic')}]})
      await backUp()
      damageLargestPack('attic')
      await site.homelab('autopilot', 'backup', 'verify', '--from', 'attic')
    },
    async follow(advice) {
      repairRepository(site.at('attic'))
      await advice.run('autopilot backup copy')
      await advice.run('autopilot backup verify')
    },
  })
})
