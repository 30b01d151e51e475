import {expect} from 'chai'
import {problemOf} from '../../../../src/autopilot/backup/catalog/verdict.js'
import {InspectedService, seededRandom} from '../../../helpers/autopilot/inspected-service.js'
import {scaled} from '../../../helpers/rounds/scale.js'

const SEEDS = Array.from({length: scaled({small: 25, full: 500})}, (_, index) => index + 1)

describe('random nights and acknowledgements', () => {
  it('a service has a problem exactly while its disk or database is broken, and its last good backup stays', () => {
    for (const seed of SEEDS) {
      const random = seededRandom(seed)
      const service = new InspectedService({paths: ['/photos', '/db'], hasChecksums: seed % 2 === 0})
      service.fill('/photos', 30)
      service.fill('/db', 3)
      service.backUp()
      let lastGood = service.backups[0]!.receipt.run
      let fault = 'none'
      let disk = [...service.files.values()]
      for (let night = 1; night <= 25; night++) {
        if (fault === 'none') disk = [...service.files.values()]
        if (random() < 0.3) fault = ['none', 'unmounted', 'defaults', 'damaged', 'missing'][Math.floor(random() * 5)]!

        service.files.clear()
        for (const file of disk) service.files.set(file.path, file)

        service.components = [
          {name: '/photos', identity: fault === 'unmounted' || fault === 'defaults' ? 'mount point' : 'first disk'},
          {name: '/db', identity: 'first disk', ...(fault === 'damaged' && {problem: 'the database is damaged'})},
        ]
        if (fault === 'unmounted') service.remove(service.below('/photos'))
        if (fault === 'defaults') for (const path of service.below('/photos')) service.write(path, 3000)
        if (fault === 'missing') {
          service.components.pop()
          service.remove(service.below('/db'))
        }

        if (fault === 'none') service.write(`/photos/new${night}.jpg`)

        service.backUp()
        service.acknowledge(() => random() < 0.7)

        const where = `seed ${seed}, night ${night}, fault ${fault}: ${service.open.map(({message}) => message).join('; ')}`
        const {receipt} = service.backups.at(-1)!
        expect(
          service.open.some(({severity}) => severity === 'problem'),
          where,
        ).to.equal(fault !== 'none')
        expect(problemOf(receipt) !== undefined, where).to.equal(fault !== 'none')
        if (fault === 'none') lastGood = receipt.run

        expect(
          service.backups.map((backup) => backup.receipt.run),
          where,
        ).to.include(lastGood)
      }
    }
  })

  it('the same losses are announced, whichever notices are open or acknowledged', () => {
    let announced = 0
    for (const seed of SEEDS) {
      const [away, tidy, moody] = [0, 1, 0.5].map((share) => {
        const random = seededRandom(seed)
        const mood = seededRandom(seed + 1000)
        const service = new InspectedService({hasChecksums: seed % 2 === 0, retention: {last: 40}})
        const albums = [1, 2, 3, 4].map((album) => `/srv/album${album}`)
        for (const album of albums) service.fill(album, 24)

        service.backUp()
        for (let night = 1; night <= 25; night++) {
          const album = albums[Math.floor(random() * albums.length)]!
          const paths = service.below(album)
          const action = Math.floor(random() * 5)
          if (action === 0) for (const path of paths) service.write(path)
          if (action === 1) service.remove(paths.slice(0, 5))
          if (action === 2) service.remove(paths)
          if (action > 2) service.fill(album, 12, night * 100)

          const before = service.opened.length
          service.backUp()
          if (action === 2 && paths.length >= 10) {
            expect(service.opened.length, `seed ${seed}, night ${night}`).to.equal(before + 1)
          }

          service.acknowledge(() => mood() < share)
        }

        return service.opened.map(({message, openedAt}) => `${openedAt} ${message}`)
      })
      expect(tidy, `seed ${seed}`).to.deep.equal(away)
      expect(moody, `seed ${seed}`).to.deep.equal(away)
      announced += away!.length
    }

    expect(announced).to.be.greaterThan(SEEDS.length * 3)
  })
})
