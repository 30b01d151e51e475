import {expect} from 'chai'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

const FILES = 30

for (const hasChecksums of [true, false]) {
  describe(`housekeeping in backups ${hasChecksums ? 'with' : 'without'} checksums`, () => {
    let service: InspectedService
    const names = (type: string, first = 0): string[] =>
      Array.from({length: FILES}, (_, index) => `/srv/data/part${first + index}/values.${type}`)
    const outcome = (): string => service.open.map(({isCritical}) => (isCritical ? 'critical' : 'notice'))[0] ?? 'none'

    function begin(type: string, {ageDays = 0, isMount = true} = {}): void {
      service = new InspectedService({hasChecksums})
      const mounts = [{service: 'app', path: '/srv/data', destination: '/data'}]
      if (isMount) service.components = [{...service.components[0]!, mounts}]

      for (const name of names(type)) service.write(name, 4000, ageDays)

      service.backUp()
    }

    for (const [title, type, ageDays, merged, bytes, expected] of [
      ['young files that are merged are no loss', 'bin', 0, 'bin', 30_000, 'none'],
      ['a merge that keeps less than a quarter is a notice', 'bin', 0, 'bin', 29_000, 'notice'],
      ['new files of another type replace nothing', 'bin', 0, 'locked', 120_000, 'notice'],
      ['old files are never merged away', 'bin', 40, 'bin', 120_000, 'critical'],
      ['new photos replace no photos', 'jpg', 0, 'jpg', 120_000, 'critical'],
    ] as const) {
      it(title, () => {
        begin(type, {ageDays})
        service.remove(names(type))
        service.write(`/srv/data/merged/values.${merged}`, bytes)
        service.backUp()
        expect(outcome()).to.equal(expected)
      })
    }

    it('young files that reappear with a suffix are a critical loss, also beside new ones', () => {
      begin('bin')
      service.remove(names('bin'))
      for (const name of names('bin')) service.write(`${name}.locked`)

      for (const name of names('bin')) service.write(name.replace('values', 'note'))

      service.backUp()
      expect(outcome()).to.equal('critical')
    })

    for (const [title, options, expected] of [
      ['files that a container overwrites every day are no loss', {}, 'none'],
      ['young files that it overwrites once are a notice', {ageDays: 3}, 'notice'],
      ['outside a mount, overwriting all files is critical', {isMount: false}, 'critical'],
    ] as const) {
      it(title, () => {
        begin('wsp', options)
        for (const name of names('wsp')) service.write(name)

        service.backUp()
        expect(outcome()).to.equal(expected)
      })
    }

    it('expired files do not make the loss of a few old ones critical', () => {
      begin('bin')
      service.fill('/srv/data/photos', 25)
      service.backUp()
      service.remove([...names('bin'), ...service.below('/srv/data/photos').slice(0, 10)])
      service.backUp()
      expect(outcome()).to.equal('notice')
    })
  })
}
