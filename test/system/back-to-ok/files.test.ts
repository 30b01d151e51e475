import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {expect} from 'chai'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {backToOk, restoreOldestOffer, statusOf, succeed} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {putQuickRepository, QUICK_PASSWORD} from '../../helpers/backup/copy-lab.js'

const PHOTOS = Array.from({length: 12}, (_, index) => `photos/${index}.jpg`)

for (const destination of ['archives', 'restic']) {
  describe(`the way back to ok: files in ${destination}`, () => {
    const lastYear = new Date(Date.now() - 365 * DAY_MS)
    let site: FolderSite
    const remove = (name: string) => fs.rmSync(site.at(name), {recursive: true})
    const restoreInPlace = () => restoreOldestOffer(site, 'photos', '--in-place')

    function configure(service: object = {}): void {
      const restic = {root: undefined, repository: site.at('main'), repository_password: QUICK_PASSWORD}
      site.configure(destination === 'restic' ? restic : {compression: false}, service)
    }

    /** Every version has other contents, but the same size and time. */
    function writeOldFile(name: string): void {
      site.write(name, randomBytes(2000))
      fs.utimesSync(site.at(name), lastYear, lastYear)
    }

    /** Backs up before and after a change, a day apart. */
    async function backUpAround(change: () => void): Promise<void> {
      await succeed(site, 'autopilot', 'backup', 'run')
      site.days++
      change()
      await site.homelab('autopilot', 'backup', 'run')
    }

    beforeEach(() => {
      site = new FolderSite()
      if (destination === 'restic') putQuickRepository(site.at('main'))

      configure()
      PHOTOS.forEach(writeOldFile)
    })
    afterEach(() => site.remove())

    backToOk('files-lost', 'deleted files are put back', () => site, {
      cause: () => backUpAround(() => PHOTOS.forEach(remove)),
      follow: (advice) => advice.run('autopilot restore'),
    })

    backToOk('files-lost', 'overwritten files are restored in place, and then edited', () => site, {
      cause: () => backUpAround(() => PHOTOS.forEach((name) => site.write(name, randomBytes(3000)))),
      async follow() {
        await restoreInPlace()
        site.write('photos/cat.jpg', randomBytes(40_000))
      },
    })

    backToOk('files-lost', 'a folder that was emptied twice is ignored once', () => site, {
      async cause() {
        await backUpAround(() => PHOTOS.forEach(remove))
        for (const name of PHOTOS) site.write(name, randomBytes(3000))

        await backUpAround(() => PHOTOS.forEach(remove))
        expect((await statusOf(site)).findings).to.have.length(2)
      },
      follow: (advice) => advice.run('autopilot ignore'),
    })

    backToOk('files-corrupted', 'the file is restored to a folder, and copied back', () => site, {
      async cause() {
        await backUpAround(() => writeOldFile('photos/0.jpg'))
        // Another backup of the damaged file must not end the notice.
        await site.homelab('autopilot', 'backup', 'run')
      },
      async follow(advice) {
        await advice.run('autopilot restore')
        const folder = /--to (\S+)/.exec(advice.text)![1]!
        fs.copyFileSync(site.at(folder) + site.at('photos/0.jpg'), site.at('photos/0.jpg'))
      },
    })

    function replaceFolder(): void {
      fs.renameSync(site.at('photos'), site.at('disk'))
      fs.mkdirSync(site.at('photos'))
    }

    backToOk('component-empty', 'the data is copied back with new modification times', () => site, {
      cause: () => backUpAround(replaceFolder),
      follow: () => fs.cpSync(site.at('disk'), site.at('photos'), {recursive: true}),
    })

    backToOk('component-empty', 'the data is restored in place', () => site, {
      cause: () => backUpAround(replaceFolder),
      follow: restoreInPlace,
    })

    backToOk('component-missing', 'the removal of a path is acknowledged', () => site, {
      async cause() {
        writeOldFile('scans/letter.pdf')
        configure({backup_paths: [site.at('photos'), site.at('scans')]})
        await backUpAround(configure)
      },
      async follow(advice) {
        await advice.run('autopilot restore')
        await advice.run('autopilot ack')
      },
    })

    backToOk('component-problem', 'a damaged database is restored', () => site, {
      async cause() {
        const file = site.at('photos/index.db')
        execFileSync('sqlite3', [file, 'CREATE TABLE photos AS SELECT value FROM generate_series(1, 2000)'])
        configure({sqlite: 'index.db'})
        await backUpAround(() => fs.writeFileSync(file, fs.readFileSync(file).fill('X', 8192, 12_288)))
      },
      follow: restoreInPlace,
    })

    backToOk('source-warning', 'a broken program is repaired', () => site, {
      cause: () =>
        backUpAround(() => {
          fs.mkdirSync(site.at('bin'))
          fs.symlinkSync('/bin/false', site.at('bin/gzip'))
          site.env['PATH'] = `${site.at('bin')}:${process.env['PATH']}`
        }),
      follow: () => remove('bin'),
    })
  })
}
