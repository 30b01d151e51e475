import {expect} from 'chai'
import type {Component} from '../../../../../src/autopilot/core/settings/component.js'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

const TABLES = 30

for (const hasChecksums of [true, false]) {
  describe(`a store in backups ${hasChecksums ? 'with' : 'without'} checksums`, () => {
    let service: InspectedService
    const tables = () => service.below('/srv/db').filter((path) => path.endsWith('.ldb'))
    const codes = () => service.open.map(({code}) => code)

    function compact(generation: number, share: number): void {
      service.remove([...tables(), `/srv/db/MANIFEST-${generation - 1}`])
      service.write(`/srv/db/MANIFEST-${generation}`, 100)
      service.write(`/srv/db/merged-${generation}.ldb`, TABLES * 4000 * share)
    }

    beforeEach(() => {
      service = new InspectedService({hasChecksums})
      for (const name of ['CURRENT', 'MANIFEST-1']) service.write(`/srv/db/${name}`, 100)

      for (let index = 0; index < TABLES; index++) service.write(`/srv/db/${index}.ldb`, 4000, 60)

      service.backUp()
    })

    it('a compaction that deletes all old files is no loss', () => {
      compact(2, 0.3)
      service.backUp()

      expect(service.opened).to.eql([])
    })

    it('a store that keeps less than a quarter of its bytes is reported, also after it has grown again', () => {
      compact(2, 0.1)
      service.backUp()
      expect(codes()).to.eql(['files-lost'])

      compact(3, 1)
      service.nights(2)
      expect(codes()).to.eql(['files-lost'])
    })

    it('the notice about a store ends after its restore, even if it has tidied up since', () => {
      const original = new Map(service.files)
      service.remove(tables())
      service.backUp()

      for (const [path, file] of original) service.files.set(path, file)

      service.remove(tables().slice(5))
      service.write('/srv/db/merged.ldb', TABLES * 4000)
      service.backUp({restored: 'run0', path: '/srv/db'})

      expect(codes()).to.eql([])
    })

    for (const [harm, damage] of Object.entries({
      'encrypted and renamed': (path: string) => [service.remove([path]), service.write(`${path}.locked`)],
      overwritten: (path: string) => service.write(path),
    })) {
      it(`files that are ${harm} in a store are a loss`, () => {
        for (const path of tables()) damage(path)

        service.backUp()

        expect(codes()).to.eql(['files-lost'])
      })
    }

    it('a folder that is no longer a store has lost its files', () => {
      compact(2, 1)
      service.remove(['/srv/db/CURRENT'])
      service.backUp()

      expect(codes()).to.eql(['files-lost'])
    })

    it('a new store in a new directory does not pass for one that has tidied up', () => {
      compact(2, 1)
      service.components = [{name: '/srv', identity: 'other disk'}]
      service.backUp()

      expect(codes()).to.eql(['component-empty'])
    })

    it('a store that was put back into a new directory may tidy up', () => {
      compact(2, 1)
      service.components = [{name: '/srv', identity: 'other disk'}]
      service.backUp({refilled: ['/srv']})

      expect(codes()).to.eql([])
    })

    it("MongoDB's preallocated journal does not hide the loss of its collections", () => {
      for (const name of ['WiredTiger', 'WiredTiger.turtle']) service.write(`/srv/mongo/${name}`, 100)

      service.write('/srv/mongo/journal/WiredTigerLog.1', 10_000_000)
      service.fill('/srv/mongo/collections', 20)
      service.backUp()
      service.remove(service.below('/srv/mongo/collections'))
      service.backUp()

      expect(codes()).to.eql(['files-lost'])
    })
  })
}

describe('an SQLite database in a new directory', () => {
  const components = (identity: string, rows: number, smallRows = 20): Component[] => [
    {name: '/srv', identity},
    {name: '/srv/app.db', database: {engine: 'sqlite', method: 'copy', rows}, mayBeEmpty: true},
    {name: '/srv/sessions.db', database: {engine: 'sqlite', method: 'copy', rows: smallRows}, mayBeEmpty: true},
  ]

  function codesAfter(next: Component[], options: {volatile?: string[]; restored?: string; kept?: string[]} = {}) {
    const service = new InspectedService({volatile: options.volatile ?? []})
    for (const name of ['app.db', 'sessions.db']) service.write(`/srv/${name}`)

    service.components = components('first disk', 700)
    service.backUp()
    service.components = next
    service.backUp(options)
    return service.open.map(({code}) => code)
  }

  it('the largest database must keep 95% of its rows, but only in a new directory', () => {
    expect(codesAfter(components('other disk', 660))).to.eql(['component-empty'])
    expect(codesAfter(components('other disk', 670, 12))).to.eql([])
    expect(codesAfter(components('first disk', 400))).to.eql([])
  })

  it('a volatile or restored database may have fewer rows, but not one that the restore has kept', () => {
    const next = components('other disk', 400)

    expect(codesAfter(next, {volatile: ['/srv/app.db']})).to.eql([])
    expect(codesAfter(next, {restored: 'run0'})).to.eql([])
    expect(codesAfter(next, {restored: 'run0', kept: ['/srv']})).to.eql(['component-empty'])
  })
})
