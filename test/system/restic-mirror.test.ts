import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {errAsync, ResultAsync} from 'neverthrow'
import type {Listed} from '../../src/autopilot/core/drivers/destination.js'
import type {FileSet, Stream} from '../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {toText} from '../../src/autopilot/core/programs/tar-format.js'
import {packingProgram, unpackingProgram} from '../../src/autopilot/core/programs/tar.js'
import {INDEX_FILE} from '../../src/autopilot/destinations/restic/mirror/index-file.js'
import {fileSet, missingTools, type FileSetSelection} from '../../src/autopilot/platforms/files/file-set/file-set.js'
import {tarStream} from '../../src/autopilot/platforms/files/tar-stream.js'
import {filesInTar, pipeInto} from '../../src/autopilot/platforms/files/unpack.js'
import {failure, type Failure} from '../../src/domain/failure.js'
import {ResticLab} from '../helpers/autopilot/restic-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

describe('restic backups through a mirror', () => {
  const {statfsSync} = fs
  let lab: ResticLab
  let programs: Programs
  let repository: string
  let selection: FileSetSelection
  let newest: Listed | undefined
  /** The names of the files that the last backup asked for, by batch. */
  let fetched: string[][]
  let beforeRead: () => 'fail' | void

  beforeEach(() => {
    lab = new ResticLab()
    programs = new Programs({PATH: `${lab.at('bin')}:${process.env['PATH']}`})
    repository = lab.create('repository')
    selection = {paths: [lab.source], exclude: []}
    newest = undefined
    beforeRead = () => {}
  })
  afterEach(() => {
    fs.statfsSync = statfsSync
    shell('chmod -R u+rwX ..')
    lab.remove()
  })

  function shell(script: string, cwd = lab.source): string {
    return execFileSync('bash', ['-ec', script], {cwd, encoding: 'latin1'})
  }

  function store(): ResultAsync<Listed, Failure> {
    const source = fileSet(selection, programs)
    fetched = []
    const read: FileSet['read'] = (paths, onFile) => {
      if (beforeRead() === 'fail') return errAsync(failure('unreachable', 'the host is offline'))

      fetched.push(paths.map((file) => path.relative(lab.source, toText(file))).filter((name) => name !== ''))
      return source.read(paths, onFile)
    }

    const payload = {fileSet: {...source, read}, stream: tarStream(packingProgram(selection), programs)}
    const opened = ResultAsync.fromSafePromise(lab.open(repository))
    return opened.andThen((destination) => lab.store(destination, payload, newest && {parent: newest.receipt}))
  }

  async function backUp(): Promise<string[]> {
    newest = expectOk(await store())
    return fetched.flat()
  }

  async function stream(): Promise<Stream> {
    const destination = await lab.open(repository)
    return expectOk(await destination.get(newest!.receipt, () => {})).stream!
  }

  /** Extracts an archive, and returns the folder that corresponds to the source. */
  async function extract(archive: Stream): Promise<string> {
    const folder = fs.mkdtempSync(lab.at('restored-'))
    expectOk(await pipeInto(archive, unpackingProgram(folder, undefined), programs))
    return path.join(folder, lab.source)
  }

  /** tar packs everything that it can restore, so equal archives mean equal files. */
  async function expectRestorable(): Promise<void> {
    const options = `--format=posix --sort=name --acls --xattrs --pax-option=exthdr.name=x,delete=atime,delete=ctime`
    const digest = `tar -c ${options} . | sha256sum; find . -printf '%p %y %m %n %T@ %l\n' | sort`
    expect(shell(digest, await extract(await stream()))).to.equal(shell(digest))
  }

  const formats = (): string[] => lab.restic(repository, 'snapshots', '--json').match(/format=\w+|homelab-\w+"/g) ?? []
  const mirror = (): string => path.join(lab.at('cache/mirrors'), fs.readdirSync(lab.at('cache/mirrors'))[0]!, 'files')

  function limitSpace(bytes: number): void {
    fs.statfsSync = ((file: string) =>
      file.includes('mirrors') ? {bavail: bytes, bsize: 1} : statfsSync(file)) as typeof statfsSync
  }

  function fakeProgram(name: string, script: string): void {
    const real = shell(`command -v ${name}`).trim()
    fs.mkdirSync(lab.at('bin'), {recursive: true})
    fs.writeFileSync(lab.at(`bin/${name}`), `#!/bin/sh\nreal=${real}\n${script}\n`, {mode: 0o755})
  }

  it('a mirrored backup restores names, links, holes and attributes exactly', async () => {
    shell(String.raw`mkdir -p a/empty a.b locked; echo 1 >a/$'bad\xff'; echo 2 >$'line\nbreak \\0011 \0011'; echo 3 >a.b/größe
      echo 4 >-$(printf 'x%.0s' {1..200}); : >empty; mkfifo fifo; ln -s $'to\xfe' link; ln cat.jpg a/hard; ln cat.jpg a/hard2
      truncate -s 3M holes; echo middle >>holes; truncate -s 9M holes; echo 5 >locked/old; touch -d '1960-01-01 00:00:00.25' locked/old
      setfattr -n user.raw -v 0xff000a80 a.b/größe; setfacl -m u:1234:r cat.jpg; setfacl -dm u:1234:r a/empty
      [ $UID != 0 ] || { mknod null c 1 3; chown 3000000:5 empty; }; chmod 4755 empty; chmod 444 locked/old; chmod 555 locked`)
    await backUp()
    await expectRestorable()
    expect(shell('find . -perm /6000 -o -type p -o -type c -o -name "*.jpg" -printf %b', mirror())).to.match(/^[0-8]$/)

    const archive = await stream()
    const folder = await extract(archive.subtree!(`${lab.source}/a`))
    expect(shell('ls; stat -c %h,%s a/hard2', folder)).to.equal('a\n2,400000\n')
    const file = await extract(archive.subtree!(`${lab.source}/holes`))
    expect(shell(`cmp holes ${lab.source}/holes; ls; du -m holes`, file)).to.equal('holes\n1\tholes\n')

    fs.rmSync(lab.at('cache'), {recursive: true})
    const listed = expectOk(await (await lab.open(repository)).files(newest!.receipt))
    const packed = expectOk(await filesInTar((sink) => tarStream(packingProgram(selection), programs).read(sink)))
    expect(listed).to.have.deep.members(packed)
    lab.restic(repository, 'restore', 'latest', '--target', lab.at('plain'))
    shell(`cmp cat.jpg ${lab.source}/cat.jpg; [ "$(stat -c %a locked/old)" = 444 ]`, lab.at(`plain${lab.source}`))
  })

  it('only changed files are fetched, even if their size and modification time are the same', async () => {
    shell('echo old >note; mkdir folder cache; echo 1 >folder/file; echo 2 >becomes-folder; echo 3 >cache/file')
    selection = {...selection, exclude: ['cache']}
    await backUp()
    expect(await backUp()).to.deep.equal([])
    shell(`touch -r note ../time; echo new >note; touch -r ../time note
      rm -r cache folder becomes-folder; ln -s /etc folder; mkdir becomes-folder; echo 4 >becomes-folder/file`)
    expect(await backUp()).to.deep.equal(['becomes-folder', 'becomes-folder/file', 'folder', 'note'])
    await expectRestorable()
  })

  it('a lost mirror is rebuilt from the previous snapshot without fetching files', async () => {
    await backUp()
    fs.rmSync(lab.at('cache'), {recursive: true})
    expect(await backUp()).to.deep.equal([])
    await expectRestorable()
  })

  describe('the index for restoring one file', () => {
    const restoredMode = async (archive: Stream): Promise<string> => shell('stat -c %a note', await extract(archive))
    const note = async (): Promise<Stream> => (await stream()).subtree!(`${lab.source}/note`)
    /** Changes the mode of the note from 600 to 644, to show which index a restore has read. */
    const editMirroredIndex = (): string => shell(`sed -i '/note"/s/"mode":384/"mode":420/' .${INDEX_FILE}`, mirror())

    beforeEach(async () => {
      shell('echo old >note; chmod 600 note')
      await backUp()
    })

    it('comes from the mirror, but that of a whole backup comes from the repository', async () => {
      editMirroredIndex()
      shell(`printf '%s %s' $(cut -d' ' -f1 ../state) $(sha256sum <.${INDEX_FILE} | cut -d' ' -f1) >../state`, mirror())
      expect(await restoredMode(await note())).to.equal('644\n')
      expect(await restoredMode(await stream())).to.equal('600\n')
    })

    it('comes from the repository if that of the mirror has changed, is broken or is gone', async () => {
      editMirroredIndex()
      expect(await restoredMode(await note())).to.equal('600\n')
      shell(`echo broken >.${INDEX_FILE}`, mirror())
      expect(await restoredMode(await note())).to.equal('600\n')
      shell(`rm .${INDEX_FILE}`, mirror())
      expect(await restoredMode(await note())).to.equal('600\n')
    })

    it('comes from the repository for an older backup', async () => {
      const older = await note()
      shell('chmod 640 note')
      await backUp()
      expect(await restoredMode(older)).to.equal('600\n')
      expect(await restoredMode(await note())).to.equal('640\n')
    })
  })

  it('files are fetched again if the previous snapshot has lost their data', async () => {
    await backUp()
    shell('rm -f "$(ls -S data/*/* | head -1)"', repository)
    lab.restic(repository, 'rebuild-index')
    expect(await backUp()).to.deep.equal(['cat.jpg'])
    await expectRestorable()
  })

  it('a placeholder that restic has read is never stored as the file', async () => {
    await backUp()
    const {lutimesSync} = fs
    // Changes the placeholder after it was checked, while its directory is finished.
    fs.lutimesSync = (...args) => {
      fs.lutimesSync = lutimesSync
      fs.utimesSync(path.join(mirror(), lab.source, 'cat.jpg'), 5, 5)
      lutimesSync(...args)
    }

    shell('touch -d 2020-01-01 .')
    expect(await backUp()).to.deep.equal(['cat.jpg'])
    await expectRestorable()
  })

  it('a fetched file that another process overwrites in the mirror is fetched again', async () => {
    await backUp()
    shell('echo right >note')
    const [note, time] = [path.join(mirror(), lab.source, 'note'), lab.at('time')]
    const overwrite = `touch -r ${note} ${time}; echo wrong >${note}; touch -r ${time} ${note}`
    fakeProgram('restic', `[ "$1" != backup ] || [ -e ${time} ] || { ${overwrite}; }; exec $real "$@"`)
    expect(await backUp()).to.include('cat.jpg')
    await expectRestorable()
  })

  it('a file that tar has padded with zeros is fetched again, although it has not changed', async () => {
    const warning = `tar: .${lab.source}/cat.jpg: File shrank by 9 bytes; padding with zeros`
    fakeProgram('tar', `case $* in *files-from*) $real "$@"; echo '${warning}' >&2; exit 1; esac; $real "$@"`)
    await backUp()
    fs.rmSync(lab.at('bin/tar'))
    expect(await backUp()).to.deep.equal(['cat.jpg'])
  })

  it('a folder that disappears during the listing causes no warning', async () => {
    shell('mkdir folder')
    fakeProgram('find', `case $* in *folder*) mv ${lab.source}/folder ${lab.source}/moved; esac; $real "$@"`)
    expect(expectOk(await fileSet(selection, programs).list(() => {}))).to.deep.equal([])
  })

  it('a source larger than the free space is stored in batches, and continues after an interruption', async () => {
    for (const name of ['dog.jpg', 'eel.jpg']) lab.write(name, randomBytes(400_000))

    limitSpace(1_200_000)
    beforeRead = () => (fetched.length === 1 ? 'fail' : undefined)
    expect(expectErr(await store()).kind).to.equal('unreachable')
    beforeRead = () => {}
    await backUp()
    expect(fetched).to.deep.equal([['dog.jpg'], ['eel.jpg']])
    expect(formats()).to.deep.equal(['format=indexed'])
    await expectRestorable()
  })

  it('a file that is deleted after the listing is left out, but a read error fails the backup', async () => {
    lab.write('temporary', 'x')
    beforeRead = () => fs.rmSync(path.join(lab.source, 'temporary'), {force: true})
    await backUp()
    expect(newest!.receipt.warnings ?? []).to.deep.equal([])
    await expectRestorable()
    lab.write('new', 'x')
    fakeProgram('tar', 'case $* in *files-from*) $real "$@"; echo "tar: new: Read error" >&2; exit 2; esac; $real "$@"')
    expect(expectErr(await store()).message).to.contain('Read error')
  })

  it('a staged file replaces the original, and is fetched every time', async () => {
    const original = path.join(lab.source, 'cat.jpg')
    shell(`mkdir -p ../staged${lab.source}; printf consistent >../staged${original}`)
    selection = {...selection, excludedPaths: [original], staged: {folder: lab.at('staged'), paths: [original]}}
    await backUp()
    expect(await backUp()).to.deep.equal(['cat.jpg'])
    expect(lab.restic(repository, 'dump', 'latest', original)).to.equal('consistent')
  })

  it('a mirror moves to the work folder without fetching the unchanged files', async () => {
    await backUp()
    limitSpace(500_000)
    lab.workFolder = fs.mkdtempSync(lab.at('work-'))
    lab.write('video', randomBytes(400_000))
    expect(await backUp()).to.deep.equal(['video'])
    expect(fs.readdirSync(lab.at('cache/mirrors'))).to.deep.equal([])
    await expectRestorable()
  })

  it('a backup that stops while restic stores a batch continues with that batch', async () => {
    for (const name of ['dog.jpg', 'eel.jpg']) lab.write(name, randomBytes(400_000))

    limitSpace(1_200_000)
    fakeProgram('restic', 'case $* in backup*--parent*) exit 1; esac; exec $real "$@"')
    expectErr(await store())
    fakeProgram('restic', 'exec $real "$@"')
    expect(await backUp()).to.deep.equal(['dog.jpg', 'eel.jpg'])
    await expectRestorable()
  })

  it('an interrupted backup continues in a new work folder', async () => {
    for (const name of ['dog.jpg', 'eel.jpg']) lab.write(name, randomBytes(400_000))

    limitSpace(1_200_000)
    beforeRead = () => (fetched.length === 1 ? 'fail' : undefined)
    expectErr(await store())
    beforeRead = () => {}
    lab.workFolder = fs.mkdtempSync(lab.at('work-'))
    expect(await backUp()).to.deep.equal(['dog.jpg', 'eel.jpg'])
    await expectRestorable()
  })

  describe('with a library of 4 MB, a small work folder and the repository on the same disk', () => {
    function setFreeSpace(workFolder: number, cache: number): void {
      fs.statfsSync = ((file: string) => {
        if (file.includes('.homelab-work')) return {bavail: workFolder, bsize: 1}
        return file.includes('mirrors') ? {bavail: cache, bsize: 1} : statfsSync(file)
      }) as typeof statfsSync
    }

    beforeEach(() => {
      fs.rmSync(path.join(lab.source, 'cat.jpg'))
      for (let number = 0; number < 40; number++) lab.write(`${number}.jpg`, randomBytes(100_000))

      lab.workFolder = fs.mkdtempSync(lab.at('work-'))
    })

    it('the mirror moves for batches of a tenth, and the next backup fetches nothing', async () => {
      setFreeSpace(600_000, 6_000_000)
      await backUp()
      expect(fetched).to.have.length(10)
      expect(fs.readdirSync(path.join(lab.workFolder!, '.homelab-work'))).to.deep.equal([])
      expect(lab.warnings).to.deep.equal([])
      expect(await backUp()).to.deep.equal([])
      await expectRestorable()
    })

    it('only the backup that had no space for large batches has a warning', async () => {
      setFreeSpace(600_000, 4_000_000)
      await backUp()
      expect(String(lab.warnings)).to.match(/took 20 batches, and would take about 10 .*backup.work_folder/)
      await backUp()
      expect(lab.warnings).to.deep.equal([])
    })
  })

  it('an unchanged file that no longer fits does not end incremental backups', async () => {
    await backUp()
    limitSpace(500_000)
    lab.write('note', 'x')
    expect(await backUp()).to.deep.equal(['note'])
  })

  it("a deployed autopilot keeps its mirror out of the container's backups", async () => {
    await backUp()
    const folder = '/var/tmp/.homelab-work'
    const moved = path.join(folder, path.basename(path.dirname(mirror())))
    lab.isDeployed = true
    try {
      expect(await backUp()).to.deep.equal([])
      expect(fs.readdirSync(moved)).to.include('files')
      expect(fs.readdirSync(lab.at('cache/mirrors'))).to.deep.equal([])
      expect(fs.readFileSync(`${folder}/.pxarexclude`, 'utf8')).to.equal('*\n')
    } finally {
      fs.rmSync(moved, {recursive: true, force: true})
    }
  })

  it('the tar stream is stored if a file does not fit or the host lacks GNU find', async () => {
    limitSpace(500_000)
    await backUp()
    fs.statfsSync = statfsSync
    fakeProgram('ssh', 'for command; do :; done; exec sh -c "$command"')
    selection = {...selection, host: {destination: 'nas'}}
    expect(await missingTools(selection.host, programs)).to.equal(undefined)
    fakeProgram('find', 'exit 1')
    expect(await missingTools(selection.host, programs)).to.contain('GNU find')
    await backUp()
    expect(formats()).to.deep.equal(['format=tar', 'format=tar'])
    await expectRestorable()
  })

  it('a host cannot add paths outside of backup_paths to the mirror', async () => {
    fs.writeFileSync(`${lab.source}-other`, 'attack')
    fakeProgram('tar', `$real "$@"; case $* in *--file=/dev/null*) echo .${lab.source}-other; esac`)
    expect(expectErr(await store()).message).to.contain('outside of the paths to back up')
    expect(formats()).to.deep.equal([])
  })

  it('a host cannot write outside of the mirror through a symbolic link', async () => {
    shell('mkdir folder; echo attack >folder/file')
    const swap = `rm -r ${lab.source}/folder; mkdir ${lab.at('bait')}; ln -s ${lab.at('bait')} ${lab.source}/folder`
    const send = `echo attack >${lab.at('bait/file')}; $real "$@"; rm ${lab.at('bait/file')}; exit`
    fakeProgram('tar', `case $* in *files-from*) ${swap}; ${send}; esac; $real "$@"`)
    await backUp()
    expect(fs.readdirSync(lab.at('bait'))).to.deep.equal([])
    expect(formats()).to.deep.equal(['format=tar'])
  })
})
