import {expect} from 'chai'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

describe('new exclude patterns', () => {
  let service: InspectedService
  const open = () => service.open.map(({code, isCritical, severity}) => `${code} ${isCritical ? 'critical' : severity}`)

  beforeEach(() => {
    service = new InspectedService()
    service.fill('/srv/library', 20)
    service.fill('/srv/thumbs', 40)
    service.backUp()
    service.exclude = ['thumbs']
    service.remove(service.below('/srv/thumbs'))
  })

  for (const canReadLists of [true, false]) {
    it(`excluded files get one notice with a hold, ${canReadLists ? 'at once' : 'after an unreadable file list'}`, () => {
      service.backUp({canReadLists})
      service.nights(2)
      expect(open()).to.deep.equal(['component-missing notice'])
      expect(service.open[0]?.message).to.contain('40 files')
      expect(service.backups[0]?.receipt.run).to.equal('run0')
      service.acknowledge()
      service.nights(2)
      expect(service.opened).to.have.length(1)
    })
  }

  it('a new exclude pattern does not hide the loss of other files', () => {
    service.nights(1, () => service.remove(service.below('/srv/library').slice(5)))
    expect(open()).to.deep.equal(['component-missing notice', 'files-lost critical'])
  })

  it('a source whose files are all excluded is a problem until they are included again', () => {
    service.exclude = ['*.jpg']
    service.nights(3, () => service.files.clear())
    expect(open()).to.have.members(['component-empty problem', 'component-missing notice'])
    service.exclude = []
    for (const file of service.backups[0]!.files) service.files.set(file.path, file)

    service.backUp()
    expect(open()).to.deep.equal([])
  })
})
