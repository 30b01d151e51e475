import {expect} from 'chai'
import {InspectedService, seededRandom} from '../../../../helpers/autopilot/inspected-service.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

/** Builds the services of an ordinary home, in which nothing is lost. Each function makes the changes of one day. */
function ordinaryHome(seed: number, hasChecksums: boolean): Map<InspectedService, (day: number) => void> {
  const random = seededRandom(seed)
  const between = (min: number, max: number) => min + Math.floor(random() * (max - min + 1))
  const repeat = (count: number, action: (index: number) => void) => {
    for (let index = 0; index < count; index++) action(index)
  }

  let counter = 0
  const next = () => ++counter
  const home = new Map<InspectedService, (day: number) => void>()
  const add = (paths: string[], setUp: (service: InspectedService) => (day: number) => void) => {
    const service = new InspectedService({paths, hasChecksums})
    home.set(service, setUp(service))
  }

  add(['/photos'], (service) => {
    repeat(400, () => service.write(`/photos/${between(2019, 2026)}/img${next()}.jpg`, 4000, 400))
    return (day) => {
      repeat(between(0, 4), () => service.write(`/photos/2027/img${next()}.jpg`))
      const share = day === 18 ? 0.05 : 0.12
      if (day === 18 || day === 41) service.remove(service.below('/photos').filter(() => random() < share))
    }
  })
  add(['/downloads'], (service) => {
    const download = () => service.write(`/downloads/f${next()}`, Math.round(500 * 100 ** random()))
    repeat(8, download)
    return (day) => (day % 14 === 13 ? service.remove(service.below('/downloads')) : repeat(between(0, 2), download))
  })
  add(['/logs'], (service) => {
    const append = (path: string, bytes: number) =>
      service.write(path, (service.files.get(path)?.sizeBytes ?? 0) + bytes)
    const rotate = (path: string, keep: number) => {
      for (let age = keep - 1; age > 1; age--) service.move(`${path}.${age}.gz`, `${path}.${age + 1}.gz`)
      if (service.files.has(`${path}.1`)) service.write(`${path}.2.gz`, between(300, 3000))

      service.move(path, `${path}.1`)
    }

    const log = (day: number) => {
      for (const [name, bytes] of [
        ['syslog', 11_000],
        ['auth.log', 2000],
        ['kern.log', 300],
      ] as const) {
        if (day % 7 === 0) rotate(`/logs/${name}`, 4)

        append(`/logs/${name}`, bytes)
      }

      rotate('/logs/nginx/access.log', 14)
      append('/logs/nginx/access.log', between(2000, 9000))
      append('/logs/dpkg.log', 100)
      service.write('/logs/wtmp')
    }

    repeat(35, (day) => log(day - 35))
    return log
  })
  add(['/cameras'], (service) => {
    const record = (day: number) => {
      repeat(between(3, 14), () => service.write(`/cameras/${day + 100}/clip${next()}.mp4`))
      service.remove(service.below(`/cameras/${day + 93}`))
    }

    repeat(7, (day) => record(day - 7))
    return record
  })
  add(['/jellyfin'], (service) => {
    service.fill('/jellyfin/metadata', 300)
    service.write('/jellyfin/data/library.db', 40_000)
    return () => {
      service.remove(service.below('/jellyfin/transcodes'))
      if (random() < 0.1) repeat(100, () => service.write(`/jellyfin/transcodes/s${next()}.ts`))
    }
  })
  add(['/hass'], (service) => {
    repeat(40, () => service.write(`/hass/.storage/s${next()}`, 500))
    return (day) => service.write('/hass/home-assistant_v2.db', day < 36 ? 400_000 : 160_000)
  })
  add(['/gitea'], (service) => {
    const hex = (digits: number) => Array.from({length: digits}, () => between(0, 15).toString(16)).join('')
    const pack = (repository: string) => {
      service.remove(service.below(`/gitea/${repository}.git/objects`))
      service.remove(service.below(`/gitea/${repository}.git/refs`))
      const name = `objects/pack/pack-${hex(40)}`
      for (const file of [
        `${name}.pack`,
        `${name}.idx`,
        `${name}.bitmap`,
        'objects/info/packs',
        'objects/info/commit-graph',
        'packed-refs',
        'info/refs',
      ]) {
        service.write(`/gitea/${repository}.git/${file}`)
      }
    }

    const repositories = ['a', 'b', 'c']
    for (const repository of repositories) {
      repeat(17, (index) => service.write(`/gitea/${repository}.git/hooks/${index}.sample`))
      service.write(`/gitea/${repository}.git/HEAD`, 21)
      pack(repository)
    }

    service.write('/gitea/gitea.db', 50_000)
    return (day) => {
      const repository = `/gitea/${repositories[between(0, 2)]}.git`
      if (random() < 0.6) {
        repeat(between(4, 18), () => service.write(`${repository}/objects/${hex(2)}/${hex(38)}`, 300))
        service.write(`${repository}/refs/heads/main`, 41)
      }

      if (day % 30 === 25) for (const name of repositories) pack(name)
    }
  })
  add(['/feeds'], (service) => {
    service.write('/feeds/compose.yaml', 500)
    return (day) => service.write('/feeds/feeds.sql.gz', day < 35 ? 50_000 : 25_000)
  })
  add(['/wiki'], (service) => {
    service.write('/wiki/compose.yaml', 500)
    return (day) => {
      service.write(`/wiki/dumps/wiki-${day}.sql.gz`, 20_000)
      service.remove([`/wiki/dumps/wiki-${day - 7}.sql.gz`])
    }
  })
  add(['/paperless/data', '/paperless/media', '/paperless/consume'], (service) => {
    service.fill('/paperless/media', 120)
    service.write('/paperless/data/db', 30_000)
    return () => {
      for (const path of service.below('/paperless/consume')) service.move(path, path.replace('consume', 'media'))
      if (random() < 0.3) service.write(`/paperless/${random() < 0.15 ? 'consume' : 'media'}/d${next()}.pdf`)
    }
  })
  add(['/vault'], (service) => {
    service.fill('/vault/icon_cache', 60)
    service.write('/vault/db.sqlite3', 40_000)
    return () => {
      if (random() < 0.2) service.write('/vault/db.sqlite3', 40_000)
    }
  })
  add(['/cloud'], (service) => {
    repeat(200, () => service.write(`/cloud/files/d${next()}`))
    return (day) => {
      repeat(between(0, 3), () => service.write(`/cloud/files/d${next()}`))
      if (day % 9 === 0) service.move(service.below('/cloud/files')[between(0, 150)]!, `/cloud/trash/t${next()}`)
      if (day % 30 === 29) service.remove(service.below('/cloud/trash'))
    }
  })
  return home
}

describe('inspection of an ordinary home', () => {
  for (const seed of scaled({small: [2, 3], full: [1, 2, 3, 4, 5, 6]})) {
    const nights = seed === 1 ? 365 : 60
    it(`an ordinary home has few notices, no problems and few baselines for ${nights} nights (seed ${seed})`, () => {
      const early: string[] = []
      const late: string[] = []
      let baselineNights = 0
      for (const [service, change] of ordinaryHome(seed, seed % 2 === 0)) {
        service.nights(1, change)
        service.acknowledge()
        service.opened.length = 0
        for (let day = 1; day < nights; day++) {
          change(day)
          service.backUp()
          baselineNights += service.history!.baselines.length
          const opened = service.opened.splice(0).map(({severity, message}) => `${severity}, day ${day}: ${message}`)
          ;(day < 60 ? early : late).push(...opened)
        }

        expect(JSON.stringify(service.history).length).to.be.below(10_000)
      }

      expect([...early, ...late].filter((line) => line.startsWith('problem'))).to.deep.equal([])
      expect(early.length, early.join('\n')).to.be.at.most(8)
      // The downloads are a service of their own, which is emptied every two weeks.
      const unexpected = late.filter((line) => !line.includes('/downloads'))
      expect(unexpected.length, unexpected.join('\n')).to.be.at.most(1)
      expect(baselineNights / nights, 'baselines of all twelve services on an average night').to.be.below(2)
    })
  }
})
