import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {decodeUtf8, toBytes} from '../../../src/autopilot/core/programs/file-names.js'
import {TarListing, type ArchivedFile} from '../../../src/autopilot/core/programs/tar.js'
import {putQuickRepository, QUICK_PASSWORD} from '../backup/copy-lab.js'
import {withDaemon} from '../dashboard-visitor.js'
import {useHomelab} from '../fixture.js'
import {withoutRecoveryBundle} from './recovery-bundle.js'

const LETTERS = 40

/** Makes the lists of tar archives as version 0.15.0 did, which decoded each name as UTF-8. */
function listAsReleased(): {restore(): void} {
  const {through} = TarListing.prototype
  return sinon.stub(TarListing.prototype, 'through').callsFake(function (this: TarListing, chunks) {
    const onFile = Reflect.get(this, 'onFile') as (file: ArchivedFile) => unknown
    Reflect.set(this, 'onFile', (file: ArchivedFile) => onFile({...file, path: decodeUtf8(toBytes(file.path))}))
    return through.call(this, chunks)
  })
}

/** Defines the tests of names that are not UTF-8. `released` are archives whose first list is that of version 0.15.0. */
export function testOddNames(lists: 'files' | 'released' | 'restic'): void {
  const homelab = useHomelab()
  withoutRecoveryBundle()
  const at = (name: string): string => `${homelab.folder.path}/${name}`
  const bytes = (name: string): Buffer => Buffer.from(at(name), 'latin1')
  /** Cyrillic names in Windows-1251, which all have one length. */
  const letter = (number: number): Buffer =>
    bytes(`share/\u00CF\u00E8/${String.fromCodePoint(0xe0 + (number >> 4), 0xe0 + (number % 16))}.pdf`)
  const json = (line: string) => homelab.json(`autopilot ${line}`, {exitCode: 'any'})
  const backUp = async () => (await json('backup run')).results[0]

  beforeEach(async () => {
    fs.mkdirSync(bytes('share/\u00CF\u00E8'), {recursive: true})
    const files = [...Array.from({length: LETTERS}, (_, number) => letter(number)), bytes('share/caf\u00E9.txt')]
    for (const [number, file] of files.entries()) {
      fs.writeFileSync(file, 'x'.repeat(100 + number))
      fs.utimesSync(file, 1e9, 1e9)
    }

    const password = homelab.folder.write('password', QUICK_PASSWORD)
    fs.chmodSync(password, 0o600)
    if (lists === 'restic') putQuickRepository(at('main'))

    const place = lists === 'restic' ? {repository: at('main'), repository_password_file: password} : {root: at('main')}
    const services = [{name: 'share', type: 'generic', backup_paths: [at('share')]}]
    homelab.folder.write(
      'homelab-autopilot.yaml',
      JSON.stringify({backup: {...place, retention: {keep_last: 9}}, services}),
    )
    const stub = lists === 'released' ? listAsReleased() : undefined
    await backUp()
    stub?.restore()
  })

  it('an unchanged backup changes nothing, and a loss is counted and comes back', async () => {
    if (lists === 'released') {
      expect((await backUp()).findings).to.equal(undefined)
      expect((await json('backup diff share')).files).to.deep.equal([])
    }

    for (let number = 0; number < 35; number++) fs.rmSync(letter(number))

    const {id} = (await json('backup list')).at(-1)
    expect((await json(`restore share --backup ${id} --dry-run`)).missing).to.include({files: 35})
    expect((await backUp()).findings[0].message).to.contain('lost 35 of 4')
    expect((await json('backup diff share')).totals).to.include({added: 0, changed: 0, deleted: 35})

    expect((await json(`restore share --backup ${id}`)).missing).to.include({files: 35})
    expect(fs.readFileSync(letter(7), 'utf8')).to.have.length(107)
  })

  it('a plan never takes another file of an equal name for the deleted one', async () => {
    fs.rmSync(bytes('share/caf\u00E9.txt'))
    fs.writeFileSync(bytes('share/caf\u00E8.txt'), 'another file')
    const {stdout} = await homelab.run('autopilot restore share --dry-run -o table')
    expect(stdout).to.contain(lists === 'files' ? 'put back 1 missing file' : 'cannot tell whether 1 file')
    expect(stdout).not.to.contain('no file')
  })

  it('a listed name can be found, downloaded and restored, and the backup passes its test', async () => {
    const listed: {path: string}[] = await json('backup files share')
    expect(new Set(listed.map(({path}) => path)).size).to.equal(lists === 'files' ? LETTERS + 1 : 2)

    const {path} = listed.find((file) => file.path.includes('/caf'))!
    const folder = listed.find((file) => file.path !== path)!.path.replace(/\/[^/]*$/, '')
    await homelab.run(`autopilot restore share --path '${path}' --to ${at('out')}`)
    expect(fs.readFileSync(bytes('out/caf\u00E9.txt'), 'utf8')).to.have.length(100 + LETTERS)
    await withDaemon(homelab, async (visitor) => {
      const download = (wanted: string) =>
        visitor.open(`/services/share/download?${new URLSearchParams({path: wanted})}`)
      expect((await download(path)).html).to.equal('x'.repeat(100 + LETTERS))
      expect((await download(folder)).html).to.contain('x'.repeat(139))
      if (lists !== 'files') {
        expect((await download(`${folder}/\uFFFD\uFFFD.pdf`)).html).to.contain('40 files have this')
      }
    })

    fs.rmSync(bytes('share/caf\u00E9.txt'))
    const found = await homelab.run('autopilot backup find caf --json')
    if (lists === 'files') expect(found.json()[0]).to.include({path, isDeleted: true})
    else expect(found.stderr).to.contain('cannot tell which files were deleted')

    // Results spell the name, also where the list cannot.
    expect(await json("backup find 'caf\uFFFDxE9.txt'")).to.have.length(1)
    expect((await json("restore share --path 'caf\uFFFDxE9.txt' --dry-run")).missing).to.include({files: 1})

    expect((await json(`restore share --path '${path}'`)).missing).to.include({files: 1})
    expect(fs.existsSync(bytes('share/caf\u00E9.txt'))).to.equal(true)
    await homelab.run('autopilot backup test share')
  })
}
