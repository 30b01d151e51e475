import {expect} from 'chai'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {InspectedService, seededRandom} from '../../../../helpers/autopilot/inspected-service.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

const messages = (service: InspectedService) => service.open.map(({message}) => message)
const kinds = (service: InspectedService) => service.open.map(({code, severity}) => `${code} ${severity}`)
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
      expect(String(service.open[0]?.advice)).to.match(
        new RegExp(`restore app --backup ${service.open[0]!.holds![0]!.run}$`),
      )
    })

    it('many wiped folders are reported once, at their parent', () => {
      const service = library(1000, '/srv/other')
      service.nights(1, () => [1, 2, 3, 4].forEach((album) => service.fill(`/srv/albums/${album}`, 10)))
      service.nights(1, () => service.remove(service.below('/srv/albums')))
      expect(messages(service)).to.deep.equal(['/srv/albums lost 40 of 40 files, such as 1/img0.jpg'])
    })

    it('a notice needs 10 files and a third of the old ones, and is critical only for half of the service', () => {
      const outcomes = [
        [9, 9],
        [9, 27],
        [10, 30],
        [10, 31],
        [99, 99],
        [100, 100],
      ].map(([lost, count]) => {
        const service = library(100, '/srv/other')
        service.nights(1, () => service.fill('/srv/album', count!))
        service.nights(1, () => service.remove(service.below('/srv/album').slice(0, lost)))
        return service.open.map(({isCritical}) => (isCritical ? 'critical' : 'notice')).join(' ')
      })
      expect(outcomes).to.deep.equal(['', '', 'notice', '', 'notice', 'critical'])
    })

    it('new files may be deleted or overwritten, unless they are half of the service', () => {
      const service = library(100)
      const download = (count: number) => {
        for (let index = 0; index < count; index++) service.write(`/srv/downloads/${index}.zip`)
      }

      service.nights(2, () => download(90))
      service.nights(1, () => service.remove(service.below('/srv/downloads')))
      expect(service.opened).to.deep.equal([])
      expect(service.history?.quietChanges?.map(({count}) => count)).to.deep.equal([90, 90])
      service.nights(2, () => download(100))
      expect(messages(service)).to.deep.equal(['100 of 100 files in /srv/downloads were overwritten, such as 0.zip'])
    })

    it('a file that was edited yesterday is lost if its path is old', () => {
      const service = library(100, '/srv/other')
      service.nights(1, () => service.fill('/srv/notes', 20))
      service.nights(45, () => service.below('/srv/notes').forEach((path) => service.write(path)))
      service.acknowledge()
      service.nights(1, () => service.remove(service.below('/srv/notes')))
      expect(messages(service)).to.deep.equal(['/srv/notes lost 20 of 20 files, such as img0.jpg'])
    })

    it('a service that rewrites its files every day holds only a few backups for that', () => {
      const service = library(12)
      service.nights(20, () => service.below('/srv').forEach((path) => service.write(path)))
      expect(service.opened).to.have.length(20)
      expect(heldRuns(service)).to.deep.equal(['run0', 'run1', 'run2'])
    })

    it('folders that are wiped one after the other cause a notice each, and all of their files are held', () => {
      const service = library(1000, '/srv/other')
      const years = [2019, 2020, 2021, 2022, 2023].map((year) => `/srv/photos/${year}`)
      service.nights(1, () => years.forEach((year) => service.fill(year, 10)))
      const original = [...service.files.values()]
      service.nights(5, (night) => service.remove(service.below(years[night]!)))
      service.nights(20)
      expect(service.opened).to.have.length(5)
      expect(service.recoverable(original)).to.equal(1050)
    })

    it('a deleted folder suggests to ignore its nearest parent, but never the whole source', () => {
      const service = library(100, '/srv/tv/kept')
      service.nights(1, () => ['/srv/tv/show/season', '/srv/films'].forEach((folder) => service.fill(folder, 10)))
      service.nights(1, () => service.remove([...service.below('/srv/tv/show'), ...service.below('/srv/films')]))
      expect(service.open.map(({ignore}) => ignore)).to.have.deep.members([
        {setting: 'volatile', subject: '/srv/tv/show/season', parent: '/srv/tv'},
        {setting: 'volatile', subject: '/srv/films'},
      ])
    })

    it('a notice stays open when its folder becomes volatile', () => {
      const service = library(100, '/srv/kept')
      service.nights(1, () => service.fill('/srv/data/wedding', 20))
      service.nights(1, () => service.remove(service.below('/srv/data')))
      service.volatile = ['/srv/data']
      service.nights(3)
      expect(heldRuns(service)).to.deep.equal(['run1'])
    })

    const scattered = (service: InspectedService, step: number) =>
      service.below('/srv/photos').filter((_, index) => index % step === 0)

    for (const [photos, step, count] of [
      [4000, 4, 1],
      [3996, 4, 0],
      [20_000, 20, 1],
      [21_000, 21, 0],
    ] as const) {
      it(`a library that loses one in ${step} of ${photos} photos in one night gets ${count} notices`, () => {
        const service = library(photos, '/srv/photos')
        service.nights(1, () => service.remove(scattered(service, step)))
        expect(service.open).to.have.length(count)
      })
    }

    it('the notice about a dead disk of a pool covers only that night, and ends when its files are back', () => {
      const service = new InspectedService({hasChecksums})
      for (let month = 1; month <= 12; month++) service.fill(`/srv/photos/${month}`, 400)

      service.fill('/srv/photos/party', 20)
      service.write('/srv/lock')
      service.nights(2)
      service.nights(1, () => service.remove(scattered(service, 25)))
      const lost = [...new Set([...scattered(service, 4), ...service.below('/srv/photos/party')])]
      const files = lost.map((path) => service.files.get(path)!)
      service.nights(2, () => service.remove([...lost, '/srv/lock']))
      expect(messages(service)).to.have.length(1)
      expect(messages(service)[0]).to.contain(`/srv/photos lost ${lost.length} of`)
      expect(heldRuns(service)).to.deep.equal(['run2'])
      expect(service.history?.baselines.map(({run}) => run)).to.deep.equal(['run1'])

      for (const file of files) service.files.set(file.path, file)

      service.backUp()
      expect([service.opened.length, service.open.length]).to.deep.equal([1, 0])
    })

    it('a camera that deletes its oldest day of 180 stays quiet', () => {
      const service = new InspectedService({hasChecksums})
      function record(day: number, ageDays = 0): void {
        for (let clip = 0; clip < 40; clip++) service.write(`/srv/${day}-${clip}.mp4`, 4000, ageDays)
      }

      for (let day = 0; day < 180; day++) record(day, 180 - day)

      service.nights(35, (night) => {
        service.remove(service.below('/srv').slice(0, 40))
        record(180 + night)
      })
      expect(service.opened).to.deep.equal([])
    })

    it('a camera that deletes recordings after 30 days holds about one backup a month, and that has them all', () => {
      const service = new InspectedService({hasChecksums})
      const deleted: FileEntry[] = []
      service.nights(100, (night) => {
        for (let clip = 0; clip < 10; clip++) service.write(`/srv/${night + 100}/${clip}.mp4`)

        const expired = service.below(`/srv/${night + 69}`)
        deleted.push(...expired.map((path) => service.files.get(path)!))
        service.remove(expired)
      })
      expect(service.backups.length).to.be.at.most(4)
      expect(service.recoverable(deleted)).to.equal(690)
    })

    it('dumps and logs that are kept for 50 days are not lost, unless they go without a replacement', () => {
      const service = library(200, '/srv/other')
      const names = (night: number) => [`/srv/dumps/db-${night}.sql.gz`, `/srv/logs/app-${night}.log`]
      service.nights(80, (night) => {
        for (const name of names(night)) service.write(name)

        service.remove(names(night - 50))
      })
      expect(service.opened).to.deep.equal([])
      service.remove(service.below('/srv/dumps'))
      service.nights(1, () => service.write('/srv/dumps/db-80.sql.gz'))
      expect(messages(service).join()).to.match(/^\/srv\/dumps lost 49 of 50 files/)
    })

    it('a file that changes every day is not lost again and again if the clock of its host is a year behind', () => {
      const service = library(1)
      service.nights(30, () => service.write('/srv/dump.gz', 4000, 365))
      expect(service.opened).to.deep.equal([])
    })

    it('a handful of old files that are all overwritten is reported, but an edit of two of them is not', () => {
      const [edited, encrypted] = [2, 3].map((count) => {
        const service = library(3)
        service.nights(1, () =>
          service
            .below('/srv')
            .slice(0, count)
            .forEach((path) => service.write(path)),
        )
        return messages(service)
      })
      expect([edited, encrypted]).to.deep.equal([[], ['/srv lost 3 of 3 files']])
    })

    it('a notice ends after 90 days', () => {
      const service = library()
      service.remove(service.below('/srv').slice(0, 20))
      service.nights(90)
      expect(service.open).to.have.length(1)
      service.nights(2)
      expect(service.open).to.deep.equal([])
      expect(service.backups).to.have.length(1)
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
        dumps.write(`/srv/dump-${night}.${['Monday', 'Tuesday', 'Friday'][night % 3]}.sql`)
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

    it('a rotated log may take the place of one with the same size and time, but a part of an archive may not', () => {
      const service = library()
      service.nights(1, () =>
        ['kern.log', 'kern.log.4.gz', 'disk.7z.001'].forEach((name) => service.write(`/srv/${name}`)),
      )
      service.nights(1, () => ['kern.log.4.gz', 'disk.7z.001'].forEach((name) => service.corrupt(`/srv/${name}`)))
      expect(messages(service).join()).to.match(/^The contents of \/srv\/disk.7z.001 changed[^,]*,[^,]*$/)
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

    it('a further loss is a new notice, and the open one does not change', () => {
      const service = library(100, '/srv/other')
      service.nights(1, () => service.fill('/srv/a', 30))
      service.nights(1, () => service.below('/srv/a').forEach((path) => service.write(path)))
      const [first] = service.open
      service.nights(1, () => service.remove(service.below('/srv/a')))
      expect(service.open[0]).to.deep.equal(first)
      expect(heldRuns(service)).to.deep.equal(['run1', 'run2'])
    })

    it('after an acknowledgement, losses are measured from the acknowledged state', () => {
      const service = library(100)
      service.nights(6, () => service.remove(service.below('/srv').slice(0, 5)))
      service.acknowledge()
      service.nights(3)
      expect(service.open).to.deep.equal([])
      expect(service.backups).to.have.length(1)
      service.nights(4, () => service.remove(service.below('/srv').slice(0, 5)))
      expect(messages(service)).to.deep.equal(['/srv lost 20 files within 4 days, such as img45.jpg'])
    })

    for (const folder of ['.snapshots/1/snapshot', '.zfs/snapshot/daily']) {
      it(`deleting ${folder} is no loss, even if its files were moved in the source on the same day`, () => {
        const service = new InspectedService({hasChecksums})
        service.fill(`/srv/${folder}/album`, 40)
        for (const file of [...service.files.values()]) {
          const path = file.path.replace(`/${folder}`, '')
          service.files.set(path, {...file, path})
        }

        service.backUp()
        service.remove(service.below(`/srv/${folder}`))
        for (const path of service.below('/srv/album')) service.move(path, path.replace('album', 'holiday'))

        service.backUp()
        expect(service.opened).to.deep.equal([])
      })
    }

    it('scratch folders and Git objects are skipped below the source, and a move to the trash is a deletion', () => {
      const service = new InspectedService({hasChecksums, paths: ['/tmp/srv']})
      const scratch = ['tmp', 'a/cache', '.cache/b', 'node_modules', 'transcodes', 'site/.git/objects/ab']
      for (const folder of [...scratch, 'scans/objects', 'album', 'kept']) service.fill(`/tmp/srv/${folder}`, 20)

      service.write('/tmp/srv/site/.git/HEAD')
      service.nights(1, () => service.fill('/tmp/srv/kept', 100, 20))
      for (const folder of [...scratch, 'scans']) service.remove(service.below(`/tmp/srv/${folder}`))

      for (const path of service.below('/tmp/srv/album')) service.move(path, path.replace('album', 'Trash/files'))

      service.backUp()
      expect(messages(service)).to.have.members([
        '/tmp/srv/scans/objects lost 20 of 20 files, such as img0.jpg',
        '/tmp/srv/album lost 20 of 20 files, such as img0.jpg',
      ])
    })

    it('a backslash in a volatile pattern makes a wildcard an ordinary character', () => {
      const service = new InspectedService({hasChecksums, volatile: [String.raw`/srv/a\*`]})
      service.nights(1, () => ['a*', 'ab', 'kept'].forEach((folder) => service.fill(`/srv/${folder}`, 20)))
      service.nights(1, () => service.remove([...service.below('/srv/a*'), ...service.below('/srv/ab')]))
      expect(messages(service)).to.deep.equal(['/srv/ab lost 20 of 20 files, such as img0.jpg'])
    })

    for (const [pattern, folder] of [
      ['cache', 'cache'],
      ['**/cache', 'deep/cache'],
      ['mnt/**/app', 'mnt/x/app'],
      ['spool.[0-9]', 'spool.1'],
      ['/mnt/cache/app/**/thumbs', 'thumbs'],
      ['/mnt/cache/app/[2020] inbox', '[2020] inbox'],
      [String.raw`/mnt/cache/app/\[2020] inbox`, '[2020] inbox'],
      ['[new]*', '[new] films'],
    ] as const) {
      it(`the volatile pattern ${pattern} hides the loss of ${folder}, and no other below /mnt/cache`, () => {
        const root = '/mnt/cache/app'
        const service = new InspectedService({hasChecksums, paths: [root], volatile: [pattern]})
        service.nights(1, () => [folder, 'photos', 'kept'].forEach((name) => service.fill(`${root}/${name}`, 20)))
        service.nights(1, () => service.remove(service.below(root).filter((path) => !path.includes('/kept'))))
        expect(messages(service)).to.deep.equal([`${root}/photos lost 20 of 20 files, such as img0.jpg`])
      })
    }

    it('volatile paths, name patterns and tagged caches are ignored, but a tag that arrives with the loss is not', () => {
      const service = new InspectedService({hasChecksums, volatile: ['/srv/spool', 'tmp-*']})
      for (const directory of ['spool', 'deep/tmp-1', 'thumbs/small', 'photos']) service.fill(`/srv/${directory}`, 20)

      service.write('/srv/thumbs/CACHEDIR.TAG')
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
      service.nights(3, lose)
      expect(messages(service)).to.deep.equal(['/srv lost 30 files within 6 days, such as img25.jpg'])
      expect(heldRuns(service)).to.deep.equal(['run0', 'run5'])
    })

    it('slow encryption that keeps the modification times is reported as early as slow deletion', () => {
      const service = library(100)
      service.nights(30, (night) => {
        service.move(`/srv/img${night}.jpg`, `/srv/img${night}.jpg.locked`)
        service.corrupt(`/srv/img${night}.jpg.locked`)
      })
      expect(messages(service)).to.deep.equal(['/srv lost 26 files within 26 days, such as img25.jpg'])
      expect(heldRuns(service)).to.contain('run0')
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
      for (const share of scaled({small: [0.05], full: [0.9, 0.1, 0.05, 0.02, 0.01]})) {
        it(`files lost at ${share * 100} % a night are still held 30 nights later with keep_last ${retention.last}`, () => {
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
            service.nights(31, () => {
              everydayUse()
              for (const {path} of remaining.splice(0, share * 200)) attack(service, path)
            })
            expect(service.recoverable(original)).to.equal(200)
            expect(service.opened.length, messages(service).join('\n')).to.be.within(1, 20)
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
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
    service.notBackedUp = service.open.map(({ignore}) => ignore!.subject)
    service.backUp()
    expect(kinds(service)).to.deep.equal(['files-lost notice'])
  })

  it('not_backed_up does not hide that a folder with files has become an empty mount point', () => {
    const service = twoDisks()
    service.notBackedUp = ['/photos']
    service.nights(3, () => unmount(service))
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
  })

  it('an unmounted disk is a problem even if its files are volatile', () => {
    const service = twoDisks()
    service.volatile = ['/photos']
    service.nights(3, () => unmount(service))
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['component-empty problem', 'run0'])
  })

  it('a source that is emptied is reported, even if its files were new and are few of the service', () => {
    const service = new InspectedService({paths: ['/photos', '/docs']})
    service.fill('/photos', 300)
    for (let index = 0; index < 100; index++) service.write(`/docs/${index}.pdf`)

    service.backUp()
    service.nights(2, () => service.remove(service.below('/docs')))
    expect(messages(service)).to.deep.equal(['/docs lost 100 of 100 files'])
  })

  it('a pre hook does not excuse old files that are replaced by default files', () => {
    const service = new InspectedService({pre: 'stop-app'})
    service.nights(1, () => service.fill('/srv', 4))
    service.components = [{name: '/srv', identity: 'mount point'}]
    service.nights(2, () => service.below('/srv').forEach((path) => service.write(path)))
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
  })

  it('a new directory with default files under the old names is a problem, unless a hook makes it anew', () => {
    const outcomes = [undefined, 'make-dump'].map((pre) => {
      const service = new InspectedService({...(pre && {pre})})
      const start = () => ['config.yaml', 'state.json', 'keys.json'].forEach((name) => service.write(`/srv/${name}`))
      service.nights(1, start)
      service.components = [{name: '/srv', identity: 'mount point'}]
      service.nights(3, start)
      return [...kinds(service), ...heldRuns(service)]
    })
    expect(outcomes).to.deep.equal([['component-empty problem', 'run0'], []])
  })

  it('a directory that was copied to a new disk is no problem, even if its database is in use', () => {
    const service = new InspectedService()
    const database = {
      name: '/srv/app.db',
      mayBeEmpty: true,
      database: {engine: 'sqlite', method: 'copy', rows: 50},
    } as const
    for (const identity of ['old disk', 'new disk']) {
      service.components = [{name: '/srv', identity}, database]
      service.nights(2, () => service.write('/srv/app.db'))
    }

    expect(service.opened).to.deep.equal([])
  })

  it('a new volume with a fresh database server is one problem, until the rows are back', () => {
    const service = new InspectedService()
    const night = (identity: string, rows: number) => {
      const database = {engine: 'postgresql', method: 'dump', rows}
      const server = {name: 'PostgreSQL', paths: ['/dumps', '/srv'], database}
      service.components = [{name: '/srv', identity, mayBeEmpty: true}, server]
      service.nights(2, () => service.write('/dumps/dump.sql'))
    }

    night('volume', 5000)
    night('new volume', 3)
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['component-empty problem', 'run1'])
    night('new volume', 5000)
    expect(service.open).to.deep.equal([])
  })

  it('a dropped or emptied database is reported beside a larger one, each time', () => {
    const service = new InspectedService()
    const night = (counts: Record<string, number>) => {
      const databases = Object.entries(counts).map(([name, rows]) => ({name, rows}))
      const database = {engine: 'postgresql', method: 'dump', rows: 90_000, databases}
      service.components = [{name: 'PostgreSQL', paths: ['/srv/pg'], database}]
      service.nights(1, () => service.write('/srv/pg/dump.sql'))
    }

    night({photos: 90_000, wiki: 40, vault: 7, postgres: 0})
    night({photos: 90_000, wiki: 0, vault: 7})
    night({photos: 90_000, wiki: 0})
    expect(messages(service)).to.deep.equal([
      'PostgreSQL lost data (database wiki has 0 rows, down from 40)',
      'PostgreSQL lost data (database vault is gone, with its 7 rows)',
    ])
    night({photos: 90_000, wiki: 400, vault: 70})
    expect(service.open, 'new rows end no notice').to.have.length(2)
  })

  it('an unreadable file holds a backup only if that backup has the file', () => {
    const service = new InspectedService()
    service.fill('/srv', 20)
    service.backUp()
    service.components.push({name: '/srv/new.conf', problem: 'not readable'})
    service.backUp()
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['component-problem problem'])
    service.components.push({name: '/srv/img1.jpg', problem: 'not readable'})
    service.backUp()
    expect(heldRuns(service)).to.deep.equal(['run1'])
  })

  it('restoring the backup of a replaced folder neither ends its problem nor releases the hold', () => {
    const service = new InspectedService()
    service.components = [{name: '/srv', identity: 'data disk'}]
    service.fill('/srv', 20)
    service.backUp()
    service.components = [{name: '/srv', identity: 'system disk'}]
    service.files.clear()
    service.write('/srv/fresh.conf')
    service.backUp()
    service.backUp({restored: 'run1'})
    expect([...kinds(service), ...heldRuns(service)]).to.deep.equal(['component-empty problem', 'run0'])
  })

  for (const [title, restore, rows, open] of [
    ['a restore from before the loss ends', {restored: 'run0'}, 1000, 0],
    ['a restore of the database file ends', {restored: 'run0', path: '/srv/app.db'}, 1000, 0],
    ['a restore from after the loss does not end', {restored: 'run1'}, 1000, 1],
    ['a restore of another folder does not end', {restored: 'run0', path: '/srv/www'}, 1000, 1],
    ['a restore whose rows are lost again does not end', {restored: 'run0', path: '/srv/app.db'}, 10, 1],
  ] as const) {
    it(`${title} the notice about lost rows`, () => {
      const service = new InspectedService()
      const night = (count: number, options = {}) => {
        const database = {engine: 'sqlite', method: 'copy', rows: count}
        service.components = [{name: '/srv'}, {name: '/srv/app.db', mayBeEmpty: true, database}]
        service.write('/srv/app.db')
        service.backUp(options)
      }

      night(1000)
      night(10)
      night(rows, restore)
      expect(service.open).to.have.length(open)
    })
  }

  it('not_backed_up ends the problem of a missing, excluded or unreadable component', () => {
    const service = twoDisks()
    service.components = [
      service.components[0]!,
      {name: '/photos/secret', problem: 'not readable'},
      {name: '/new', leftOut: 'NFS'},
    ]
    service.nights(2, () => service.remove(service.below('/db')))
    expect(service.open.map(({severity}) => severity)).to.deep.equal(['problem', 'problem', 'problem'])
    service.notBackedUp = service.open.map(({ignore}) => ignore!.subject)
    service.nights(2)
    expect(kinds(service)).to.deep.equal(['component-missing notice'])
  })

  it('an empty path is a problem in its first backup, and an inbox may fill and empty', () => {
    const service = new InspectedService({paths: ['/inbox', '/volume'], retention: {last: 2}})
    service.components[1] = {name: '/volume', mayBeEmpty: true}
    service.nights(2)
    expect(messages(service)).to.deep.equal(['/inbox is empty'])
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
    expect(kinds(service)).to.deep.equal(['component-empty problem'])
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

  it('the uid of a guest decides before its MAC addresses, and getting one causes no notice', () => {
    const service = new InspectedService({isGuest: true})
    for (const more of [{identity: 'mac1'}, {identity: 'mac1', uid: 'a'}, {identity: 'mac2', uid: 'a'}]) {
      service.components = [{name: 'rootfs', ...more}]
      service.nights(1)
    }

    expect(service.opened).to.have.length(0)
    service.components = [{name: 'rootfs', identity: 'mac2', uid: 'b'}]
    service.nights(1)
    expect(kinds(service)).to.deep.equal(['guest-replaced notice'])
  })

  it('a guest whose backup shrinks below half causes one notice with a hold', () => {
    const guest = new InspectedService({isGuest: true, paths: []})
    guest.nights(5, (night) => (guest.sizeBytes = [1000, 600, 200, 200, 900][night]!))
    expect([...kinds(guest), ...heldRuns(guest)]).to.deep.equal(['size-dropped notice', 'run0'])
  })

  it('a warning that comes and goes is news only once in some weeks, and ends with the first backup without it', () => {
    const service = twoDisks()
    service.nights(40, (night) => {
      service.warnings = night % 5 === 0 ? [`tar: /db/my file ${night}: file changed as we read it`] : []
    })
    const news = () => service.opened.filter(({isRepeat}) => !isRepeat)
    expect([service.opened.length, news().length, service.open.length]).to.deep.equal([8, 1, 0])
    service.nights(2, () => (service.warnings = ['tar: /db/socket: socket ignored']))
    expect(kinds(service)).to.deep.equal(['source-warning notice'])
    service.nights(30, () => (service.warnings = []))
    service.nights(1, () => (service.warnings = ['tar: /db/socket: socket ignored']))
    expect(news()).to.have.length(3)
  })
})
