import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {okAsync, type ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Payload} from '../../../../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import type {Chunks} from '../../../../../src/autopilot/core/programs/streams.js'
import {readEntries, type Take, type TarEntry} from '../../../../../src/autopilot/core/programs/tar-entries.js'
import {whileInterrupted} from '../../../../../src/autopilot/platforms/databases/interruption.js'
import {Shell} from '../../../../../src/autopilot/platforms/databases/shell.js'
import {changedPaths, RECENT_BYTES} from '../../../../../src/autopilot/platforms/files/consistency/changes.js'
import {readConsistently} from '../../../../../src/autopilot/platforms/files/consistency/read.js'
import {payloadOf} from '../../../../../src/autopilot/platforms/files/packing.js'
import {listedFiles} from '../../../../../src/autopilot/platforms/files/settings.js'
import type {Failure} from '../../../../../src/domain/failure.js'
import {LIMITS} from '../../../../../src/domain/limits.js'
import {fileService} from '../../../../helpers/autopilot/file-capture.js'
import {IMPORT_SOURCES} from '../../../../helpers/cli/sources.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

type Contents = Record<string, string>

const stops = {async add() {}, remove() {}}

describe('reading files that keep changing', function () {
  this.timeout(120_000)
  let home: string
  let data: string
  let programs: Programs
  /** For each upload, whether restic could have read the files directly. */
  let isDirect: boolean[]
  let announcedPauses: number

  const write = (name: string, text: string): void => fs.writeFileSync(`${data}/${name}`, text)
  const calls = (): string[] => fs.readFileSync(`${home}/calls`, 'utf8').split('\n').slice(0, -1)

  /** Writes a sparse file that is too large to be copied as a precaution. */
  function writeLarge(name: string, text: string): void {
    write(name, text)
    fs.truncateSync(`${data}/${name}`, RECENT_BYTES + 1)
  }

  /** Installs a `docker` with two containers that mount the data. `beforePause` is a shell command. */
  function installDocker(beforePause = 'true', mounted = data): void {
    const mounts = [{Source: mounted, Destination: '/data', RW: true}]
    const lines = ['own', 'foreign'].map((id) =>
      JSON.stringify({id, name: id, image: 'app', user: '', isPaused: false, isDisposable: false, mounts}),
    )
    const script = `#!/bin/sh
case $* in
*health*) ;;
ps*) echo own foreign ;;
inspect*) echo '${lines.join('\n')}' ;;
*) echo "$*" >>${home}/calls; [ "$1" != pause ] || ${beforePause} ;;
esac`
    fs.writeFileSync(`${home}/bin/docker`, script, {mode: 0o755})
  }

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-consistency-'))
    data = `${home}/data`
    for (const folder of ['bin', 'data', 'stage/_homelab']) fs.mkdirSync(`${home}/${folder}`, {recursive: true})

    fs.writeFileSync(`${home}/stage/_homelab/dump`, 'rows')
    fs.writeFileSync(`${home}/calls`, '')
    programs = new Programs({PATH: `${home}/bin:${process.env['PATH']}`})
    installDocker()
  })

  afterEach(() => fs.rmSync(home, {recursive: true}))

  /** Returns the start of each file in a payload, by its name. */
  function contentsOf({fileSet, stream}: Payload, form: string): ResultAsync<Contents, Failure> {
    const contents: Contents = {}
    async function add({extents, path: name, size, type}: TarEntry, take: Take): Promise<void> {
      if (type !== 'file') return

      let text = ''
      for await (const chunk of take(Math.min(extents?.[0]?.[1] ?? size, 16))) text += Buffer.from(chunk).toString()

      contents[path.basename(name)] = text.replaceAll('\0', '')
    }

    async function addAll(bytes: Chunks): Promise<void> {
      for await (const {entry, take} of readEntries(bytes)) await add(entry, take)
    }

    if (form === 'stream') return stream!.read(addAll).map(() => contents)

    const paths: string[] = []
    const listed = fileSet!.list((file) => void paths.push(file.path))
    return listed.andThen(() => fileSet!.read(paths, add)).map(() => contents)
  }

  /** @param changes what the application does at the start of each upload */
  async function backUp(form: string, changes: readonly (() => void)[], hasContainers = true, settings = {}) {
    const service = fileService([data], settings)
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
    const overlay = {folder: `${home}/stage`, paths: ['/_homelab'], omitted: []}
    const {packed, payload} = payloadOf(service, listedFiles, selection, overlay, programs, (file) => expect.fail(file))
    const folder = `${home}/copies`
    const containers = hasContainers ? () => okAsync(['own']) : undefined
    const beforePause = () => void announcedPauses++
    const files = {service, selection: packed, payload, programs, folder, containers, beforePause, stops}
    let uploads = 0
    isDirect = []
    announcedPauses = 0
    const read = expectOk(
      await readConsistently(files, (offered) => {
        isDirect.push(offered.tree !== undefined)
        changes[uploads++]?.()
        return contentsOf(offered, form)
      }),
    )
    expect(fs.existsSync(folder)).to.equal(false)
    return {...read, uploads}
  }

  it('compares files up to the limit of its list, and warns beyond it', async () => {
    write('a', '1')
    // The folder and the file each count as their path and 400 bytes.
    const bytes = `${data}${data}/a`.length + 800
    const limit = sinon.stub(LIMITS, 'consistencyListingBytes')
    try {
      limit.value(bytes)
      expect((await backUp('stream', [], false)).warnings).to.deep.equal([])
      limit.value(bytes - 1)
      expect((await backUp('stream', [], false)).warnings.join()).to.match(/not checked for changes.*too many files/)
    } finally {
      sinon.restore()
    }
  })

  for (const form of ['stream', 'fileSet']) {
    it(`stores the state during the pause, without later changes, as a ${form}`, async () => {
      writeLarge('photo', 'cat')
      write('manifest', '1')
      const rotate = (from: number) => () => {
        fs.rmSync(`${data}/part ${from}`, {force: true})
        write(`part ${from + 1}`, 'keys')
        write('manifest', String(from + 1))
      }

      expect(await backUp(form, [rotate(1), rotate(2)])).to.deep.equal({
        value: {dump: 'rows', manifest: '2', 'part 2': 'keys', photo: 'cat'},
        warnings: [],
        uploads: 2,
      })
      expect(announcedPauses).to.equal(1)
      expect(calls()).to.deep.equal(['pause own', 'unpause own'])
    })

    it(`starts again if a file changes that was not copied, as a ${form}`, async () => {
      writeLarge('base', '1')
      write('index', '0')
      const changes = [() => write('index', '1'), () => writeLarge('base', '2'), () => writeLarge('base', '3')]
      expect(await backUp(form, changes)).to.deep.equal({
        value: {base: '2', dump: 'rows', index: '1'},
        warnings: [],
        uploads: 3,
      })
    })
  }

  it('does not pause for a log that grew, but for any other file that grew', async () => {
    const logs = ['app.log', 'app.log.2027-01-31', 'log.txt', 'querylog.json', 'syslog']
    for (const name of [...logs, 'index.db']) write(name, '1')

    expect(await backUp('stream', [() => logs.forEach((name) => write(name, '12'))])).to.include({uploads: 1})
    expect(calls()).to.deep.equal([])
    expect(await backUp('stream', [() => write('index.db', '12')])).to.include({uploads: 2})
  })

  for (const hasContainers of [true, false]) {
    it(`reads a recorder's folder once, ${hasContainers ? 'with' : 'without'} containers`, async () => {
      fs.mkdirSync(`${data}/monday`)
      for (const name of ['monday/old.mp4', 'current.mp4', 'deleted.JPG']) write(name, '1')

      const record = () => {
        for (const name of ['monday', 'deleted.JPG']) fs.rmSync(`${data}/${name}`, {recursive: true})

        fs.mkdirSync(`${data}/tuesday`)
        for (const name of ['tuesday/new.mp4', 'current.mp4', 'added.JPG']) write(name, '12')
      }

      expect(await backUp('stream', [record], hasContainers)).to.deep.include({uploads: 1, warnings: []})
    })
  }

  it('reads again if files were replaced by others, but not if they were only added or only deleted', async () => {
    const remove = (name: string) => fs.rmSync(`${data}/${name}`)
    write('segment 1', '1')
    expect(await backUp('stream', [() => write('letter', '1')], false)).to.include({uploads: 1})
    expect(await backUp('stream', [() => remove('letter')], false)).to.include({uploads: 1})
    const merge = () => fs.renameSync(`${data}/segment 1`, `${data}/segment 2`)
    expect(await backUp('stream', [merge], false)).to.include({uploads: 2})
  })

  it('does not start again for a recording that is deleted after the pause', async () => {
    write('index', '0')
    writeLarge('old.mp4', '1')
    const changes = [() => write('index', '1'), () => fs.rmSync(`${data}/old.mp4`)]
    expect(await backUp('stream', changes)).to.deep.include({uploads: 2, warnings: []})
  })

  it('without containers, reads the original files again, and copies them only if they change again', async () => {
    write('index', '0')
    const changes = ['1', '2', '3'].map((text) => () => write('index', text))
    expect(await backUp('stream', changes, false)).to.deep.include({value: {dump: 'rows', index: '2'}, warnings: []})
    expect(isDirect).to.deep.equal([true, true, false])
    expect(calls()).to.deep.equal([])
  })

  it('pauses a systemd unit for the copy only if the consistency setting allows it', async () => {
    installDocker('true', `${home}/stage`)
    fs.writeFileSync(`${home}/bin/systemctl`, `#!/bin/sh\n[ $1 != kill ] || echo $2 $4 >>${home}/calls`, {mode: 0o755})
    write('index', '0')
    const changes = ['1', '2'].map((text) => () => write('index', text))
    await backUp('stream', changes, false, {unit: 'app'})
    expect(calls()).to.deep.equal([])
    await backUp('stream', changes, false, {unit: 'app', consistency: 'pause'})
    expect(calls()).to.deep.equal(['--signal=STOP app', '--signal=CONT app'])
  })

  it('counts a new inode number as a change only if the change time is new too', () => {
    const listing = (inode: number, ctime: number) =>
      new Map([['/a', {path: '/a', sizeBytes: 1, fingerprint: `${inode} 1 81a4 0 0 5.5 ${ctime}`}]])
    expect(changedPaths(listing(1, 5.5), listing(2, 5.5), () => true)).to.deep.equal([])
    expect(changedPaths(listing(1, 5.5), listing(2, 6.5), () => true)).to.deep.equal(['/a'])
  })

  it('copies a store although a download beside it is too large, and names only the download', async () => {
    const change = (text: string) => () => {
      write('index', text)
      write('download', text)
      fs.truncateSync(`${data}/download`, 5 * 2 ** 30)
    }

    write('index', '0')
    const {uploads, value, warnings} = await backUp('fileSet', [change('1'), change('22')])
    expect([uploads, value['index']]).to.deep.equal([2, '1'])
    expect(warnings).to.deep.equal([
      `possibly inconsistent files, which kept changing during the backup: ${data}/download`,
    ])
  })

  it('pauses a container only if one of its mounts has changing files', async () => {
    for (const folder of ['db', 'index']) fs.mkdirSync(`${data}/${folder}`)

    for (const name of ['db/page', 'index/segment']) write(name, '0')

    installDocker('true', `${data}/db`)
    await backUp('stream', [() => write('index/segment', '1')])
    expect(calls()).to.deep.equal([])
    await backUp('stream', [() => write('db/page', '1')])
    expect(calls()).to.deep.equal(['pause own', 'unpause own'])
  })

  it('names a file that still changed during the last attempt', async () => {
    const names = ['a', 'b', 'c']
    for (const name of names) writeLarge(name, '1')

    const changes = names.map((name) => () => writeLarge(name, '2'))
    expect((await backUp('stream', changes)).warnings).to.deep.equal([
      `possibly inconsistent files, which kept changing during the backup: ${data}/c`,
    ])
  })

  it('stores the backup and gives the reason if the pause fails', async () => {
    installDocker('{ echo no freezer >&2; exit 1; }')
    write('index', '0')
    const {value, warnings} = await backUp('stream', [() => write('index', '1'), () => write('index', '22')])
    expect(value).to.include({index: '22'})
    expect(warnings.join('\n')).to.include('no freezer').and.include(`${data}/index`)
  })

  it("resumes the containers if the autopilot's whole process group is killed", async () => {
    const sources = new URL('../../../../../src/autopilot', import.meta.url).href
    const script = `import {Programs} from '${sources}/core/programs/program.js'
import {whileInterrupted} from '${sources}/platforms/databases/interruption.js'
import {Shell} from '${sources}/platforms/databases/shell.js'
const pause = {consistency: 'pause', kind: 'containers', targets: ['own']}
await whileInterrupted(pause, new Shell(new Programs(process.env)), {stops: {add() {}}}, () => process.kill(0, 'SIGKILL'))`
    const env = {...process.env, PATH: `${home}/bin:${process.env['PATH']}`}
    const args = [IMPORT_SOURCES, '--input-type=module', '--eval', script]
    const autopilot = spawn(process.execPath, args, {detached: true, env, stdio: 'ignore'})
    expect(await once(autopilot, 'exit')).to.deep.equal([null, 'SIGKILL'])
    while (calls().length < 2) await sleep(50)
    expect(calls()).to.deep.equal(['pause own', 'unpause own'])
  })

  it('resumes the containers at the time limit, although the copy has not ended', async () => {
    const host = new Shell(programs, undefined, undefined)
    const pause = {consistency: 'pause', kind: 'containers', targets: ['own'], limitSeconds: 1} as const
    const copyUntilResumed = () => host.run(`until grep -q unpause ${home}/calls; do sleep 0.1; done`)
    const {message} = expectErr(
      await whileInterrupted(pause, host, {onNotResumed: () => expect.fail(), stops}, copyUntilResumed),
    )
    expect(message).to.include('resumed before')
  })
})
