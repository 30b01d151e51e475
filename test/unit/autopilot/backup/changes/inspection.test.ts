import {expect} from 'chai'
import {InspectedService, seededRandom} from '../../../../helpers/inspected-service.js'
import {scaled} from '../../../../helpers/scale.js'

const messages = (service: InspectedService) => service.open.map(({message}) => message)
const kinds = (service: InspectedService) => service.open.map(({kind, severity}) => `${kind} ${severity}`)
const heldRuns = (service: InspectedService) => service.open.flatMap(({holds = []}) => holds.map(({run}) => run))

for (const hasChecksums of [true, false]) {
  describe(`inspection of file lists ${hasChecksums ? 'with' : 'without'} checksums`, () => {
    function library(count = 40, directory = '/srv'): InspectedService {
      const service = new InspectedService({hasChecksums})
      service.fill(directory, count)
      service.backUp()
      return service
    }

    const attacks: [string, (service: InspectedService, path: string) => void][] = [
      ['deleted', (service, path) => service.remove([path])],
      ['overwritten', (service, path) => service.write(path)],
      ['truncated', (service, path) => service.write(path, 0)],
      [
        'replaced by encrypted files with the same size and time',
        (service, path) => {
          service.move(path, `${path}.locked`)
          service.corrupt(`${path}.locked`)
        },
      ],
      [
        'encrypted under a new name with the same size and time',
        (service, path) => {
          const renamed = path.replace(/img(\d+)\.jpg/, '$1.id-7.crypt')
          service.move(path, renamed)
          service.corrupt(renamed)
        },
      ],
    ]
    for (const [name, attack] of attacks) {
      it(`photos that are ${name} cause one notice, which holds the backup from before`, () => {
        const service = library()
        for (const path of service.below('/srv')) attack(service, path)
        service.nights(5)
        expect(service.opened).to.have.length(1)
        expect(kinds(service)).to.deep.equal(['files-lost notice'])
        expect(service.backups.map(({receipt}) => receipt.run)).to.deep.equal(['run0', 'run5'])
      })
    }

    it('moved and new files cause neither a finding nor a baseline', () => {
      const service = library()
      for (const path of service.below('/srv')) service.move(path, path.replace('/srv/img', '/srv/sorted/photo'))
      service.nights(3, (night) => service.fill(`/srv/new${night}`, 30))
      expect(service.opened).to.deep.equal([])
      expect(service.history?.baselines).to.deep.equal([])
    })

    it('a database and a config file that change daily cause neither a finding nor a baseline', () => {
      const service = library(10)
      service.nights(30, () => {
        service.write('/srv/app.db')
        service.write('/srv/img1.jpg')
        expect(service.history?.baselines).to.deep.equal([])
      })
      expect(service.opened).to.deep.equal([])
    })

    it('a wiped folder in a large library is named, however many files arrive', () => {
      const service = library(1000, '/srv/2020')
      service.nights(1, () => service.fill('/srv/2019', 20))
      service.remove(service.below('/srv/2019'))
      service.nights(1, () => service.fill('/srv/2019', 500, 100))
      expect(messages(service)).to.deep.equal(['/srv/2019 lost 20 of 20 files, such as img0.jpg'])
      expect(service.open[0]?.nextStep).to.contain(
        'backup restore app --before 2027-01-02T03:30:01Z --to ./app-2027-01-02',
      )
    })

    it('many wiped folders are reported once, at their parent', () => {
      const service = library(1000, '/srv/other')
      service.nights(1, () => [1, 2, 3, 4].forEach((album) => service.fill(`/srv/albums/${album}`, 10)))
      service.nights(1, () => service.remove(service.below('/srv/albums')))
      expect(messages(service)).to.deep.equal(['/srv/albums lost 40 of 40 files, such as 1/img0.jpg'])
    })

    it('folders that are wiped one after the other cause two notices, and all of their files are held', () => {
      const service = library(1000, '/srv/other')
      const years = [2019, 2020, 2021, 2022, 2023].map((year) => `/srv/photos/${year}`)
      service.nights(1, () => years.forEach((year) => service.fill(year, 10)))
      const original = [...service.files.values()]
      service.nights(5, (night) => service.remove(service.below(years[night]!)))
      service.nights(20)
      expect(service.opened).to.have.length(2)
      expect(service.recoverable(original)).to.equal(1050)
    })

    it('a database that vanishes or collapses is reported, although it changes daily among many other files', () => {
      for (const size of [undefined, 8000]) {
        const service = library(500)
        service.nights(10, () => service.write('/srv/app.db', 900_000))
        service.nights(1, () => (size ? service.write('/srv/app.db', size) : service.remove(['/srv/app.db'])))
        expect(messages(service)).to.deep.equal([`/srv/app.db ${size ? 'lost most of its contents' : 'was deleted'}`])
      }
    })

    it('the loss of the only two files is reported, but a dump that replaces an older one is not', () => {
      const service = library(2)
      service.nights(1, () => service.remove(service.below('/srv')))
      expect(kinds(service)).to.deep.equal(['files-lost notice'])

      const dumps = new InspectedService({hasChecksums})
      dumps.nights(10, (night) => {
        dumps.files.clear()
        dumps.write(`/srv/dump-${night}.sql`)
      })
      expect(dumps.opened).to.deep.equal([])
    })

    it('a file that changes without a new size or time is reported once, and stays reported', () => {
      const service = library()
      service.nights(6, (night) => night < 3 && service.corrupt('/srv/img7.jpg'))
      expect(service.opened).to.have.length(1)
      expect(kinds(service)).to.deep.equal(['files-corrupted notice'])
      expect(heldRuns(service)).to.deep.equal(['run0'])
    })

    it('photos that are encrypted with the same size and time are reported again after an acknowledgement', () => {
      const service = library()
      const encrypt = () => {
        for (const path of service.below('/srv')) service.corrupt(path)
      }
      service.nights(1, encrypt)
      service.acknowledge()
      service.nights(3)
      const photos = [...service.files.values()]
      encrypt()
      service.nights(3)
      expect(service.open).to.have.length(1)
      expect(service.recoverable(photos)).to.equal(40)
    })

    it('a file that was written in the second of the previous backup is not called corrupted', () => {
      const service = library()
      const modifiedAt = service.backups[0]!.receipt.time / 1000 + 86_400
      service.files.set('/srv/state', {path: '/srv/state', type: 'file', sizeBytes: 9, modifiedAt, sha256: 'first'})
      service.backUp()
      service.nights(1, () => service.corrupt('/srv/state'))
      expect(service.opened).to.deep.equal([])
    })

    it('a loss is resolved by the lost files, not by new ones, and a repeated loss is reported again', () => {
      const service = library(30)
      const original = [...service.files.values()]
      for (let round = 1; round <= 4; round++) {
        service.nights(1, () => original.forEach(({path}) => service.write(path)))
        service.nights(1, () => service.fill('/srv', 6, round * 100))
        expect(kinds(service)).to.deep.equal(['files-lost notice'])
        service.nights(1, () => original.forEach((file) => service.files.set(file.path, file)))
        expect(service.open).to.deep.equal([])
      }
    })

    it('an open finding gains a hold for newer files in its tree, and a loss elsewhere is a new finding', () => {
      const service = library(30, '/srv/a')
      service.nights(1, () => service.fill('/srv/b', 30))
      service.nights(1, () => service.remove(service.below('/srv/a')))
      service.nights(1, () => service.fill('/srv/a', 20, 100))
      service.nights(1, () => service.remove(service.below('/srv/a')))
      expect(heldRuns(service)).to.deep.equal(['run1', 'run3'])
      service.nights(1, () => service.remove(service.below('/srv/b')))
      expect(service.open).to.have.length(2)
    })

    it('after an acknowledgement, losses are measured from the acknowledged state', () => {
      const service = library(100)
      service.nights(6, () => service.remove(service.below('/srv').slice(0, 5)))
      service.acknowledge()
      service.nights(3)
      expect(service.open).to.deep.equal([])
      expect(service.backups).to.have.length(1)
      service.nights(6, () => service.remove(service.below('/srv').slice(0, 5)))
      expect(messages(service)).to.deep.equal(['/srv lost 30 of 70 files, such as img30.jpg'])
    })

    it('a folder whose contents come and go under ever new names falls silent, but its stable files stay protected', () => {
      const service = library(10, '/srv/kept')
      service.nights(40, (night) => {
        const directory = `/srv/${'x'.repeat(night + 1)}`
        service.remove(service.below('/srv').filter((path) => path.startsWith('/srv/x')))
        for (const part of ['k', 'l', 'm']) service.fill(directory + part, 20)
        service.acknowledge()
      })
      expect(service.opened.length).to.be.within(1, 2)
      service.nights(1, () => service.remove(service.below('/srv/kept')))
      expect(messages(service)).to.deep.equal(['/srv/kept lost 10 of 10 files, such as img0.jpg'])
    })

    it('rotated logs are not lost, but logs that are overwritten in place are', () => {
      const service = new InspectedService({hasChecksums})
      const logs = ['a', 'b', 'c', 'd'].map((name) => `/srv/${name}.log`)
      const names = (log: string) => [log, `${log}.1`, `${log}.2.gz`, `${log}.3.gz`]
      service.nights(1, () => logs.flatMap(names).forEach((path) => service.write(path)))
      service.nights(1, () => {
        for (const log of logs) {
          service.move(`${log}.2.gz`, `${log}.3.gz`)
          for (const path of names(log).slice(0, 3)) service.write(path)
        }
      })
      expect(service.opened).to.deep.equal([])
      service.nights(1, () => logs.flatMap(names).forEach((path) => service.write(path)))
      expect(kinds(service)).to.deep.equal(['files-lost notice'])
    })

    it('volatile paths, name patterns and tagged caches are ignored, but a tag that arrives with the loss is not', () => {
      const service = new InspectedService({hasChecksums, volatile: ['/srv/spool', 'tmp-*']})
      for (const directory of ['spool', 'deep/tmp-1', 'cache/transcodes', 'photos'])
        service.fill(`/srv/${directory}`, 20)
      service.write('/srv/cache/CACHEDIR.TAG')
      service.nights(1, () => service.fill('/srv/kept', 20))
      service.remove(service.below('/srv').filter((path) => !path.startsWith('/srv/kept')))
      service.nights(1, () => service.write('/srv/photos/CACHEDIR.TAG'))
      expect(messages(service)).to.deep.equal(['/srv/photos lost 20 of 20 files, such as img0.jpg'])
    })

    it('a slow loss adds up across a lost state database and unreadable file lists', () => {
      const service = library(100)
      const lose = () => service.remove(service.below('/srv').slice(0, 5))
      service.nights(2, lose)
      service.history = {baselines: service.history!.baselines}
      lose()
      service.backUp({canReadLists: false})
      service.nights(2, lose)
      expect(messages(service)).to.deep.equal(['/srv lost 25 of 100 files, such as img0.jpg'])
    })

    it('the baseline of a loss that has stopped is released', () => {
      const service = library(100)
      service.nights(2, () => service.remove(service.below('/srv').slice(0, 5)))
      expect(service.history?.baselines.map(({run}) => run)).to.deep.equal(['run0'])
      service.nights(12)
      expect(service.backups).to.have.length(1)
      expect(service.opened).to.deep.equal([])
    })

    for (const retention of [{last: 1}, {last: 3, daily: 14, weekly: 8, monthly: 6}]) {
      for (const share of scaled({small: [0.05], full: [0.9, 0.1, 0.05, 0.02]})) {
        it(`files lost at ${share * 100} % a night are still held 60 nights later with keep_last ${retention.last}`, () => {
          for (const [index, [, attack]] of attacks.entries()) {
            const random = seededRandom(index + share * 100)
            const service = new InspectedService({hasChecksums, retention})
            for (const year of [2019, 2020, 2021, 2022]) service.fill(`/srv/${year}`, 50)
            const victims = [...service.files.values()].map((file) => ({file, order: random()}))
            const original = victims.sort((a, b) => a.order - b.order).map(({file}) => file)
            const everydayUse = () => {
              service.write('/srv/app.db')
              service.write(`/srv/2027/${random()}.jpg`)
            }
            service.nights(20, everydayUse)
            const remaining = [...original]
            service.nights(61, () => {
              everydayUse()
              for (const {path} of remaining.splice(0, share * 200)) attack(service, path)
            })
            expect(service.recoverable(original)).to.equal(200)
            expect(service.opened.length, messages(service).join('\n')).to.be.within(1, 2)
            expect(new Set(heldRuns(service)).size).to.be.at.most(2)
          }
        })
      }
    }
  })
}

describe('inspection of hostile file lists', () => {
  it('prototype names, very deep paths and terminal sequences are ordinary file names', () => {
    const service = new InspectedService()
    service.fill('/srv/__proto__/constructor', 10)
    service.fill(`/srv/${'d/'.repeat(20_000)}\u001B[2J`, 10)
    service.fill('/srv/kept', 100)
    service.backUp()
    service.nights(1, () => service.remove(service.below('/srv').slice(0, 20)))
    expect(service.open).to.have.length(2)
    for (const message of messages(service)) expect(message).to.match(/^\P{Cc}{20,250}$/u)
  })
})

describe('inspection of components', () => {
  function twoDisks(): InspectedService {
    const service = new InspectedService({paths: ['/photos', '/db']})
    service.fill('/photos', 30)
    service.fill('/db', 8)
    service.backUp()
    return service
  }

  function unmount(service: InspectedService): void {
    service.remove(service.below('/photos'))
    service.components[0] = {name: '/photos', identity: 'mount point'}
  }

  it('components are counted by their paths', () => {
    const service = new InspectedService()
    service.components = [{name: 'dump', paths: ['/srv/a']}]
    service.fill('/srv/a', 2)
    service.nights(1, () => service.fill('/srv/ab', 5))
    expect(service.backups[0]?.receipt.components?.[0]).to.include({files: 2, sizeBytes: 8000})
  })

  it('an unmounted disk is a problem until its files return, even if new files arrive on the mount point', () => {
    const service = twoDisks()
    const original = [...service.files.values()]
    unmount(service)
    service.nights(3, (night) => service.fill('/photos/new', night * 20))
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
    expect(heldRuns(service)).to.deep.equal(['run0'])
    service.nights(1, () => original.forEach((file) => service.files.set(file.path, file)))
    expect(service.open).to.deep.equal([])
  })

  it('a disk that returns without many of its files keeps its hold', () => {
    const service = twoDisks()
    const original = [...service.files.values()]
    service.nights(2, () => unmount(service))
    service.nights(1, () => original.slice(12).forEach((file) => service.files.set(file.path, file)))
    expect(kinds(service)).to.deep.equal(['files-lost notice'])
    expect(heldRuns(service)).to.deep.equal(['run0'])
  })

  it('acknowledging a cleanup does not accept a disk that disappears afterwards', () => {
    const service = twoDisks()
    service.nights(1, () => service.remove(service.below('/photos').slice(0, 22)))
    service.acknowledge()
    service.nights(2, () => unmount(service))
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
    service.acknowledge()
    service.nights(2)
    expect(service.open).to.deep.equal([])
  })

  it('an empty path is a problem in its first backup, and an acknowledged inbox may fill and empty', () => {
    const service = new InspectedService({paths: ['/inbox', '/volume']})
    service.components[1] = {name: '/volume', mayBeEmpty: true}
    service.nights(2)
    expect(messages(service)).to.deep.equal(['/inbox is empty'])
    service.acknowledge()
    service.nights(6, (night) => (night % 2 === 0 ? service.write('/inbox/scan.pdf') : service.files.clear()))
    expect(service.opened).to.have.length(1)
  })

  it('a missing component is a problem, a notice if the user removed it, and nothing if its files moved', () => {
    const results = ['vanished', 'removed', 'moved'].map((how) => {
      const service = twoDisks()
      service.components.pop()
      if (how === 'removed') service.configuredPaths = ['/photos']
      if (how === 'moved') for (const path of service.below('/db')) service.move(path, `/photos${path}`)
      service.nights(3, () => service.remove(service.below('/db')))
      return [...kinds(service), ...heldRuns(service)]
    })
    expect(results).to.deep.equal([['component-missing problem', 'run0'], ['component-missing notice', 'run0'], []])
  })

  it('a component is only a notice if the user removed the path that contained it', () => {
    const service = twoDisks()
    service.configuredPaths = ['/']
    service.nights(1, () => {})
    service.components.pop()
    service.configuredPaths = ['/photos']
    service.nights(1, () => service.remove(service.below('/db')))
    expect(kinds(service)).to.deep.equal(['component-missing notice'])
  })

  it('a missing component that returns empty keeps its hold', () => {
    const service = twoDisks()
    service.components.pop()
    service.nights(2, () => service.remove(service.below('/db')))
    service.components.push({name: '/db'})
    service.nights(2)
    expect(kinds(service)).to.deep.equal(['component-empty problem', 'files-lost notice'])
    expect(heldRuns(service)).to.deep.equal(['run0'])
  })

  it('a problem that the source reports holds the last good backup while it lasts', () => {
    const service = twoDisks()
    service.components[1] = {name: '/db', problem: 'the dump is stale'}
    service.nights(3)
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['component-problem problem', 'run0'])
    service.components[1] = {name: '/db'}
    service.backUp()
    expect(service.open).to.deep.equal([])
  })

  it('only a disk that is newly and unintentionally excluded is a problem, until it is included', () => {
    const guest = new InspectedService({isGuest: true, paths: []})
    guest.components = [{name: 'rootfs'}, {name: 'mp0', leftOut: 'backup=0'}]
    guest.backUp()
    guest.components.push({name: 'mp1', leftOut: 'backup=0'}, {name: 'swap', leftOut: 'swap', isIntended: true})
    guest.nights(3)
    expect(messages(guest)).to.deep.equal(['mp1 is not in the backup: backup=0'])
    guest.components[2] = {name: 'mp1'}
    guest.backUp()
    expect(guest.open).to.deep.equal([])
  })

  it('a new guest in the place of an old one causes one notice with a hold, but another network card does not', () => {
    const service = new InspectedService({isGuest: true})
    for (const identity of ['mac1', 'mac1 mac2', 'mac3']) {
      service.components = [{name: 'rootfs', identity}]
      service.nights(3)
    }

    expect(service.opened).to.have.length(1)
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['guest-replaced notice', 'run5'])
  })

  it('a guest whose backup shrinks below half causes one notice with a hold', () => {
    const guest = new InspectedService({isGuest: true, paths: []})
    guest.nights(5, (night) => (guest.sizeBytes = [1000, 600, 200, 200, 900][night]!))
    expect([...kinds(guest), ...heldRuns(guest)]).to.deep.equal(['size-dropped notice', 'run1'])
  })

  it('a warning that comes and goes is one finding, another class is a new one, and both end after some weeks', () => {
    const service = twoDisks()
    service.nights(40, (night) => {
      service.warnings = night % 5 === 0 ? [`tar: /db/my file ${night}: file changed as we read it`] : []
    })
    expect(service.opened).to.have.length(1)
    service.nights(1, () => (service.warnings = ['tar: /db/socket: socket ignored']))
    expect(kinds(service)).to.deep.equal(['source-warning notice', 'source-warning notice'])
    service.nights(30, () => (service.warnings = []))
    expect(service.open).to.deep.equal([])
  })
})
