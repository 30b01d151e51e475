import {expect} from 'chai'
import type {Component} from '../../../../../src/autopilot/core/settings/component.js'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

const pathOf = (name: string) => `/var/lib/docker/volumes/${name}/_data`
const [FIRST, SECOND, THIRD] = ['a', 'b', 'c'].map((digit) => pathOf(digit.repeat(64))) as [string, string, string]

function volume(path: string, service = 'web'): Component {
  return {name: path, identity: path, mounts: [{service, path, destination: '/data'}]}
}

for (const hasChecksums of [true, false]) {
  describe(`a replaced Docker volume, ${hasChecksums ? 'with' : 'without'} checksums`, () => {
    let service: InspectedService

    beforeEach(() => {
      service = new InspectedService({paths: [], hasChecksums})
      service.fill('/app', 50)
    })

    /** Backs up these components, and returns the open findings. Files outside the components are gone. */
    function night(...components: Component[]): string[] {
      service.components = [{name: '/app'}, ...components]
      const names = components.filter(({leftOut}) => leftOut === undefined).map(({name}) => name)
      service.remove(service.below('/var').filter((path) => !names.some((name) => path.startsWith(name))))
      service.backUp()
      return service.open.map(({code, isCritical, severity}) => `${code} ${isCritical ? 'critical' : severity}`)
    }

    it('a cache in a new anonymous volume is no finding, even if the old volume still exists', () => {
      service.write(`${FIRST}/dump.rdb`)
      night(volume(FIRST))
      service.write(`${SECOND}/dump.rdb`)
      expect(night(volume(SECOND), {name: FIRST, leftOut: 'no longer used'})).to.deep.equal([])
    })

    it('photos in an anonymous volume are one notice, until they are back in a later volume', () => {
      service.fill(FIRST, 20)
      const photos = service.below(FIRST).map((path) => service.files.get(path)!)
      night(volume(FIRST))
      expect([night(volume(SECOND)), night(volume(THIRD))]).to.deep.equal([
        ['files-lost notice'],
        ['files-lost notice'],
      ])
      expect(service.opened.map(({subject}) => subject)).to.deep.equal([`${FIRST} since run0`])
      expect(service.opened[0]!.message).to.contain('web:/data lost 20 of 20 files')
      expect(service.recoverable(photos)).to.equal(20)

      for (const photo of photos) {
        const path = photo.path.replace(FIRST, THIRD)
        service.files.set(path, {...photo, path})
      }

      expect(night(volume(THIRD))).to.deep.equal([])
    })

    it('other files of the same names and sizes are a loss, which is critical for half of the service', () => {
      service.fill(FIRST, 60)
      night(volume(FIRST))
      service.fill(SECOND, 60)
      expect(night(volume(SECOND))).to.deep.equal(['files-lost critical'])
    })

    it('an anonymous volume that gives way to a folder of the project is a notice', () => {
      service.fill(FIRST, 20)
      night(volume(FIRST))
      service.remove(service.below(FIRST))
      service.components = [{name: '/app', mounts: [{service: 'web', path: '/app/data', destination: '/data'}]}]
      service.backUp()
      expect(service.open.map(({severity}) => severity)).to.deep.equal(['notice'])
    })

    it('a named volume is a problem until its successor has its files', () => {
      const [old, next] = [pathOf('old'), pathOf('new')]
      service.fill(old, 20)
      const photos = service.below(old).map((path) => service.files.get(path)!)
      night(volume(old))
      expect(night({...volume(next), mayBeEmpty: true})).to.deep.equal(['component-empty problem'])
      for (const photo of photos) {
        const path = photo.path.replace(old, next)
        service.files.set(path, {...photo, path})
      }

      expect(night(volume(next))).to.deep.equal([])
    })

    it('the volume of another service is no successor', () => {
      service.fill(FIRST, 20)
      night(volume(FIRST))
      service.write(`${SECOND}/dump.rdb`)
      expect(night(volume(SECOND, 'cache'))).to.deep.equal(['component-missing problem'])
    })

    for (const [contents, finding] of [
      ['files', 'files-lost notice'],
      ['an SQLite database', 'component-missing problem'],
    ]) {
      for (const [destination, entry] of [
        ['/data', 'web:/data'],
        ['/data [1]', String.raw`web:/data \[1]`],
      ] as const) {
        it(`one ignore lasts for an anonymous volume with ${contents} at ${destination}`, () => {
          function replace(path: string, rows: number): string[] {
            service.fill(`${path}/${rows}`, 10, rows)
            service.write(`${path}/index`, 4000, 365)
            const database = {engine: 'sqlite', method: 'copy', rows}
            const databases = contents === 'files' ? [] : [{name: `${path}/index`, mayBeEmpty: true as const, database}]
            return night({...volume(path), mounts: [{service: 'web', path, destination}]}, ...databases)
          }

          replace(FIRST, 1000)
          expect(replace(SECOND, 100)).to.deep.equal([finding])
          const {parent, setting, subject} = service.open[0]!.ignore!
          expect([setting, parent ?? subject]).to.deep.equal(['volatile', `web:${destination}`])
          service.volatile = [entry]
          service.acknowledge()
          expect(replace(THIRD, 10)).to.deep.equal([])
        })
      }
    }
  })
}
