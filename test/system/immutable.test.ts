import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {DAY_MS} from '../../src/domain/time/duration.js'
import {RestServer} from '../helpers/autopilot/rest-server.js'
import {CopyLab, putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {selfSigned, type TestCertificate} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'

describe('immutable destinations', () => {
  let certificate: TestCertificate
  let s3: S3Server
  let server: RestServer
  let lab: CopyLab
  let days: number
  before(async () => {
    certificate = await selfSigned('localhost')
  })
  beforeEach(async () => {
    s3 = await S3Server.start(certificate)
    lab = new CopyLab(s3, certificate)
    days = 0
    lab.now = () => Date.now() + days * DAY_MS
    putQuickRepository(lab.at('served'))
    server = await RestServer.start(lab.at('served'))
  })
  afterEach(async () => {
    await Promise.all([s3.stop(), server.stop()])
    fs.rmSync(lab.home, {recursive: true, force: true, maxRetries: 10})
  })

  const friend = () => ({
    name: 'friend',
    repository: server.repository,
    repository_password_file: lab.at('cloud.password'),
    retention: {keep_last: 1},
    immutable: true,
    place: 'friend',
  })

  function restic(...args: string[]): string {
    const env = {PATH: process.env['PATH'], RESTIC_PASSWORD: QUICK_PASSWORD}
    return execFileSync('restic', ['--no-cache', '-r', lab.at('served'), ...args], {env, encoding: 'utf8'})
  }

  const snapshotTags = (): string[][] =>
    JSON.parse(restic('snapshots', '--json')).map(({tags}: {tags: string[]}) => tags)

  for (const backend of ['files', 'restic']) {
    it(`stores one snapshot per backup from ${backend} on an append-only server, and deletes none`, async () => {
      if (backend === 'restic') putQuickRepository(lab.at('main'))

      const primary = {root: undefined, repository: lab.at('main'), repository_password_file: lab.at('cloud.password')}
      lab.configure([friend()], backend === 'restic' ? primary : {})
      const count = backend === 'files' ? 2 : 1
      for (; days < count; days++) {
        lab.write('photos/diary.txt', `day ${days}`)
        const {result} = await lab.run('backup', 'run')
        expect(result.results[0], JSON.stringify(result)).to.deep.include({copies: ['friend']})
        expect(result.results[0]).not.to.have.property('warnings')
      }

      const tags = snapshotTags()
      expect(tags.every((ofSnapshot) => ofSnapshot.includes('homelab'))).to.equal(true)
      expect(tags.filter((ofSnapshot) => ofSnapshot.includes('service=photos'))).to.have.length(count)
      expect(tags.filter((ofSnapshot) => ofSnapshot.includes('service=_cluster'))).to.have.length(1)
      const deleted = server.requests.flatMap((request) => /^DELETE \/(?!locks)\w+\/(\w+)/.exec(request)?.[1] ?? [])
      expect(new Set(deleted).size, 'only the probe is deleted').to.equal(1)
      expect(restic('check', '--read-data')).to.include('no errors')

      // The signatures are checked again when the catalog is rebuilt.
      days--
      execFileSync('find', [lab.at('state'), '-name', '*.db*', '-delete', '-o', '-name', '*.sqlite*', '-delete'])
      expect(await lab.copies()).to.deep.equal({friend: 'ok'})
      await lab.run('restore', 'photos', '--from', 'friend', '--to', lab.at('restored'))
      expect(lab.difference(lab.at('restored'))).to.equal('')
    })
  }

  /** Replaces a service's snapshot by one with the same signature, in whose archive a text is changed. */
  function forge(service: string, from: string, to: string): void {
    const [{hostname, id, tags, time}] = JSON.parse(restic('snapshots', '--json', `--tag=service=${service}`))
    const env = {PATH: process.env['PATH'], RESTIC_PASSWORD: QUICK_PASSWORD, TZ: 'UTC'}
    const repository = ['--no-cache', '-r', lab.at('served')]
    const archive = execFileSync('restic', [...repository, 'dump', id, `/${service}.tar`], {env, encoding: 'latin1'})
    expect(archive).to.include(from)
    const options = [
      `--stdin-filename=/${service}.tar`,
      `--host=${hostname}`,
      `--time=${new Date(time).toISOString().replace('T', ' ').replace('Z', '')}`,
      ...tags.map((tag: string) => `--tag=${tag}`),
    ]
    const input = Buffer.from(archive.replaceAll(from, to), 'latin1')
    execFileSync('restic', [...repository, 'backup', '--stdin', ...options], {env, input})
    restic('forget', id)
  }

  it('a copy or recovery bundle with forged contents and its original signature is refused', async () => {
    lab.configure([friend()])
    lab.write('photos/diary.txt', 'genuine')
    await lab.run('backup', 'run')
    forge('photos', 'genuine', 'planted')
    forge('_cluster', 'keep_last', 'keep_past')

    const restored = await lab.run('restore', 'photos', '--from', 'friend', '--to', lab.at('restored'))
    expect(JSON.stringify(restored)).to.include('do not match its signature')
    expect(fs.readdirSync(lab.at('restored'))).to.deep.equal([])
    const recovered = await lab.run('recover', '--from', 'friend', '--dry-run')
    expect(JSON.stringify(recovered)).to.include('do not match its signature')
  })

  it('accepts an append-only server, and reports a server that allows deletion', async () => {
    lab.configure([friend()])
    await lab.run('backup', 'run')
    expect((await lab.run('status')).exitCode).to.equal(0)

    await server.restart({isAppendOnly: false})
    const {exitCode, result} = await lab.run('status', 'photos')
    expect(exitCode).to.equal(10)
    expect(result.problem).to.equal('friend is not immutable: its credentials allow deleting files')
    await server.restart()
    expect((await lab.run('status')).exitCode).to.equal(0)
  })

  it('leaves no snapshot if the original turns out to be damaged, and continues afterwards', async () => {
    lab.configure([])
    await lab.run('backup', 'run')
    lab.damage('main/photos')
    lab.configure([friend()])
    expect((await lab.run('backup', 'copy')).exitCode).not.to.equal(0)
    expect(snapshotTags().flat()).not.to.include('service=photos')
    await lab.run('backup', 'run')
    expect(await lab.copies()).to.deep.equal({friend: 'ok'})
    expect(snapshotTags().filter((tags) => tags.includes('service=photos'))).to.have.length(1)
  })

  it('reports an S3 bucket that allows deletion, and restic ignores the probes there', async () => {
    lab.prepareCloud()
    for (const folder of ['data', 'index', 'keys', 'snapshots']) {
      s3.objects.set(`${folder}/homelab-probe`, Buffer.from('x'))
    }

    lab.configure([{...lab.cloud, immutable: true}])
    await lab.run('backup', 'run')
    const {result} = await lab.run('status', 'photos')
    expect(result.copies[0]).to.include({state: 'ok'})
    expect(result.problem).to.equal('cloud is not immutable: its credentials allow deleting files')
  })
})
