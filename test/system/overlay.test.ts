import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {Listed} from '../../src/autopilot/core/drivers/destination.js'
import type {Payload, Stream} from '../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {unpackingProgram} from '../../src/autopilot/core/programs/tar.js'
import type {ServiceSettings} from '../../src/autopilot/core/settings/settings.js'
import {payloadOf, type Overlay} from '../../src/autopilot/platforms/files/packing.js'
import {listedFiles} from '../../src/autopilot/platforms/files/settings.js'
import {filesInTar, pipeInto} from '../../src/autopilot/platforms/files/unpack.js'
import {fileService} from '../helpers/autopilot/file-capture.js'
import {ResticLab, resticVersions} from '../helpers/autopilot/restic-lab.js'
import {expectOk} from '../helpers/result.js'

const DUMP = '/_homelab/databases/db/dump.sql'

describe('staged files in a backup', () => {
  let lab: ResticLab
  let programs: Programs
  let nights = 0
  afterEach(() => lab.remove())

  function start(restic?: string): void {
    lab = new ResticLab(restic)
    fs.writeFileSync(lab.at('bin/ssh'), '#!/bin/sh\nfor line; do :; done; exec sh -c "$line"\n', {mode: 0o755})
    programs = new Programs({PATH: `${lab.at('bin')}:${process.env['PATH']}`})
  }

  function write(file: string, data: Buffer | string): void {
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, data)
  }

  /** Writes files into a new folder, which has characters in its name that are special to sed and to patterns. */
  function stage(files: Readonly<Record<string, Buffer | string>>, parent = lab.home): string {
    const folder = path.join(parent, `staged,[${++nights}].*`)
    for (const [name, data] of Object.entries(files)) write(folder + name, data)
    return folder
  }

  function payload(overlay: Overlay, more: Partial<ServiceSettings> = {}): Payload {
    const service = fileService([lab.source], more)
    const selection = {
      ...service,
      excludedPaths: [],
      backupFolders: [],
      markedFolders: [],
      secrets: [],
      linkTargets: [],
      redirected: [],
      exposure: new Map(),
    }
    return payloadOf(service, listedFiles, selection, overlay, programs, (file) => expect.fail(`cannot read ${file}`))
      .payload
  }

  async function namesIn(stream: Stream): Promise<string[]> {
    const entries = expectOk(await filesInTar((sink) => stream.read(sink)))
    return entries.filter(({type}) => type !== 'directory').map((entry) => entry.path)
  }

  async function listedNames({fileSet}: Payload): Promise<string[]> {
    const names: string[] = []
    expectOk(await fileSet!.list((file) => void (file.fingerprint === undefined && names.push(file.path))))
    return names
  }

  it('staged files replace their originals despite exclusions, in an archive and through a mirror', async () => {
    start()
    const [odd, directory, omitted] = ["-a [1],&\\ '*\nü.sql", 'data', 'server'].map((name) => `${lab.source}/${name}`)
    for (const file of [odd!, `${directory}/old`, `${omitted}/table`, `${lab.source}/other.sql`]) write(file, 'live')

    fs.chmodSync(lab.source, 0o710)
    const folder = stage({[DUMP]: 'dump', [odd!]: 'copy', [`${directory}/new.sql`]: 'copy'}, lab.source)
    fs.symlinkSync(`.${folder}/target`, `${folder}${directory}/link`)
    const offered = payload({folder, paths: ['/_homelab', odd!, directory!], omitted: [omitted!]}, {exclude: ['*.sql']})
    expect(offered.tree).to.equal(undefined)

    const destination = await lab.open(lab.create('repository'))
    const {receipt} = expectOk(await lab.store(destination, offered))
    expect(lab.restic(lab.at('repository'), 'snapshots')).to.contain('format=indexed')
    const stored = expectOk(await destination.get(receipt, () => {}))
    for (const stream of [offered.stream!, stored.stream!]) {
      const expected = [DUMP, odd, `${directory}/new.sql`, `${directory}/link`, `${lab.source}/cat.jpg`]
      expect(await namesIn(stream)).to.have.members(expected)
      const target = fs.mkdtempSync(lab.at('restored-'))
      expectOk(await pipeInto(stream, unpackingProgram(target, undefined), programs))
      expect(fs.readFileSync(target + odd!, 'utf8')).to.equal('copy')
      expect(fs.readlinkSync(`${target}${directory}/link`)).to.equal(`.${folder}/target`)
      expect(fs.statSync(target + lab.source).mode & 0o777).to.equal(0o710)
    }
  })

  it('a backup whose paths are all omitted contains only the staged files', async () => {
    start()
    const offered = payload({folder: stage({[DUMP]: 'dump'}), paths: ['/_homelab'], omitted: [lab.source]})
    expect(await namesIn(offered.stream!)).to.deep.equal([DUMP])
    expect(await listedNames(offered)).to.include(DUMP)
    const destination = await lab.open(lab.create('repository'))
    const {receipt} = expectOk(await lab.store(destination, offered))
    expect(await namesIn(expectOk(await destination.get(receipt, () => {})).stream!)).to.deep.equal([DUMP])
  })

  it('more staged files than fit into one SSH command are backed up from another host', async () => {
    start()
    const paths = Array.from({length: 600}, (_, index) => `${lab.source}/${'long '.repeat(30)}${index}.db`)
    for (const file of paths) write(file, 'live')

    const folder = stage(Object.fromEntries(paths.map((file) => [file, 'copy'])))
    const offered = payload({folder, paths, omitted: []}, {host: {destination: 'nas'}})
    expect(await namesIn(offered.stream!)).to.have.length(601)
    expect(await listedNames(offered)).to.have.members(paths)
  })

  for (const {minor, program} of resticVersions()) {
    it(`restic 0.${minor} reads the metadata folder directly, and stores an unchanged dump once`, async () => {
      start(program)
      const repository = lab.create('repository')
      const dump = randomBytes(300_000)
      write(`${lab.source}/server/table`, 'live')
      write(`${lab.source}/other.sql`, 'excluded')
      async function night(parent?: Listed): Promise<Listed> {
        const overlay = {
          folder: stage({[DUMP]: dump}, lab.source),
          paths: ['/_homelab'],
          omitted: [`${lab.source}/server`],
        }
        const offered = payload(overlay, {exclude: ['*.sql', 'databases', '_*']})
        const stored = expectOk(
          await lab.store(await lab.open(repository), offered, parent && {parent: parent.receipt}),
        )
        fs.rmSync(overlay.folder, {recursive: true})
        return stored
      }

      const {receipt} = await night(await night())
      expect(receipt.addedBytes).to.be.below(20_000)
      expect(lab.restic(repository, 'snapshots')).not.to.contain('format=indexed')

      const destination = await lab.open(repository)
      const cached = expectOk(await destination.files(receipt))
      fs.rmSync(lab.at('cache'), {recursive: true})
      expect(expectOk(await destination.files(receipt))).to.have.deep.members([...cached])
      const folders = ['/_homelab', '/_homelab/databases', '/_homelab/databases/db', lab.source]
      expect(cached.map((entry) => entry.path)).to.have.members([...folders, DUMP, `${lab.source}/cat.jpg`])

      const original = expectOk(await destination.get(receipt, () => {}))
      const second = await lab.open(lab.create('second'))
      const copy = expectOk(await lab.store(second, original, {original: receipt}))
      expect(copy.isAuthentic).to.equal(true)
      const {snapshot} = expectOk(await second.get(copy.receipt, () => {}))
      expectOk(await snapshot!.files!.extract(lab.at('restored'), [DUMP]))
      expect(fs.readFileSync(lab.at(`restored${DUMP}`)).equals(dump)).to.equal(true)
    })
  }

  it('a service that needed a mirror once keeps it, so that its files are not read again', async () => {
    start()
    const repository = lab.create('repository')
    const database = `${lab.source}/app.db`
    write(database, 'live')
    let parent: Listed | undefined
    for (const paths of [['/_homelab'], ['/_homelab', database], ['/_homelab']]) {
      const offered = payload({folder: stage({[DUMP]: 'dump', [database]: 'copy'}), paths, omitted: []})
      parent = expectOk(await lab.store(await lab.open(repository), offered, parent && {parent: parent.receipt}))
    }

    const formats = lab.restic(repository, 'snapshots').match(/format=\w+/g)
    expect(formats).to.deep.equal(['format=files', 'format=indexed', 'format=indexed'])
    expect(lab.restic(repository, 'dump', 'latest', database)).to.equal('live')
  })
})
