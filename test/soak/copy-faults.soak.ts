import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {CopyLab} from '../helpers/backup/copy-lab.js'
import {selfSigned, type TestCertificate} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'

const DAY_MS = 24 * 3_600_000

let certificate: TestCertificate
let expired: TestCertificate

interface Fault {
  readonly place: 'attic' | 'cloud' | 'usb'
  /** Breaks something, and returns how to repair it. */
  break(lab: CopyLab): () => void
  /** The expected message of the next copy or `status`. */
  readonly says: RegExp
  /** Set if only rereading old data reveals the fault. The nightly checks may take 28 days for that. */
  readonly needsVerify?: true
}

const mount = (lab: CopyLab, options: string): (() => void) => {
  const aside = lab.at('aside')
  fs.renameSync(lab.at('usb'), aside)
  fs.mkdirSync(lab.at('usb'))
  execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', lab.at('usb')])
  return () => {
    execFileSync('umount', [lab.at('usb')])
    fs.rmdirSync(lab.at('usb'))
    fs.renameSync(aside, lab.at('usb'))
  }
}

/** The files of the only copy on the USB disk whose names end like this. */
const copied = (lab: CopyLab, end: string): string => {
  const name = fs.readdirSync(lab.at('usb/photos')).find((fileName) => fileName.endsWith(end))
  return lab.at(`usb/photos/${name}`)
}

const change = (file: string, edit: (data: Buffer) => Buffer): (() => void) => {
  fs.writeFileSync(file, edit(fs.readFileSync(file)))
  return () => {}
}

const flip = (data: Buffer): Buffer => {
  const at = Math.floor(data.length / 2)
  data[at] = data[at]! ^ 1
  return data
}

const edit = (lab: CopyLab, file: string, text: string): (() => void) => {
  const before = fs.readFileSync(lab.at(file), 'utf8')
  lab.write(file, text)
  return () => lab.write(file, before)
}

const refuse = (lab: CopyLab, status: number, code: string): (() => void) => {
  lab.s3.refusal = {status, code}
  return () => (lab.s3.refusal = undefined)
}

const packOf = (lab: CopyLab): string => [...lab.s3.objects.keys()].find((key) => key.startsWith('data/'))!

const FAULTS: Readonly<Record<string, Fault>> = {
  'a disk that is not mounted': {
    place: 'usb',
    says: /cannot find the earlier backups/,
    break(lab) {
      fs.renameSync(lab.at('usb'), lab.at('aside'))
      fs.mkdirSync(lab.at('usb'))
      return () => {
        fs.rmdirSync(lab.at('usb'))
        fs.renameSync(lab.at('aside'), lab.at('usb'))
      }
    },
  },
  'another disk': {
    place: 'usb',
    says: /cannot find the earlier backups/,
    break: (lab) => mount(lab, 'size=9m'),
  },
  'a disk that is full': {
    place: 'usb',
    says: /usb\/photos is full/,
    break(lab) {
      const back = mount(lab, 'size=300k')
      fs.cpSync(lab.at('aside/.homelab-backups'), lab.at('usb/.homelab-backups'))
      return back
    },
  },
  'a disk that is read-only': {
    place: 'usb',
    says: /read-only file system/i,
    break(lab) {
      const folder = lab.at('usb')
      execFileSync('mount', ['--bind', folder, folder])
      execFileSync('mount', ['-o', 'remount,bind,ro', folder])
      return () => void execFileSync('umount', [folder])
    },
  },
  'a changed byte on a disk': {
    place: 'usb',
    says: /changed since it was written/,
    break: (lab) => change(copied(lab, '.zst'), flip),
  },
  'a changed byte in a repository on a disk': {
    place: 'attic',
    says: /lost data|damaged/,
    break(lab) {
      const packs = fs.readdirSync(lab.at('attic/data'), {recursive: true, encoding: 'utf8'})
      const [pack] = packs.filter((name) => name.length > 60)
      fs.chmodSync(lab.at(`attic/data/${pack}`), 0o600)
      const file = lab.at(`attic/data/${pack}`)
      const intact = fs.readFileSync(file)
      change(file, flip)
      return () => fs.writeFileSync(file, intact)
    },
  },
  'older data under the same name': {
    place: 'usb',
    says: /B instead of|B (less|more) than the expected/,
    break(lab) {
      const older = execFileSync('tar', ['--zstd', '-cf', '-', '-C', lab.home, 'ca.pem'])
      return change(copied(lab, '.zst'), () => older)
    },
  },
  'a copy that was cut': {
    place: 'usb',
    says: /has 1000 B instead of/,
    break: (lab) => change(copied(lab, '.zst'), (data) => data.subarray(0, 1000)),
  },
  'a copy without its archive': {
    place: 'usb',
    says: /\.tar\.zst is gone/,
    break(lab) {
      fs.rmSync(copied(lab, '.zst'))
      return () => {}
    },
  },
  'a manifest that someone changed': {
    place: 'usb',
    says: /manifest of .* has changed/,
    break: (lab) =>
      change(copied(lab, '.json'), (data) => Buffer.from(data.toString().replace('"files"', '"files": 7, "old"'))),
  },
  'all copies deleted': {
    place: 'usb',
    says: /usb has no copy/,
    break(lab) {
      fs.rmSync(lab.at('usb/photos'), {recursive: true, maxRetries: 10})
      return () => {}
    },
  },
  'a wrong password': {place: 'cloud', says: /wrong password/, break: (lab) => edit(lab, 'cloud.password', 'wrong\n')},
  'no password': {
    place: 'cloud',
    says: /cloud\.password does not exist/,
    break(lab) {
      fs.renameSync(lab.at('cloud.password'), lab.at('aside'))
      return () => fs.renameSync(lab.at('aside'), lab.at('cloud.password'))
    },
  },
  'a login that was withdrawn': {
    place: 'cloud',
    says: /Access ?Denied/,
    break: (lab) => refuse(lab, 403, 'AccessDenied'),
  },
  'a bucket that is gone': {
    place: 'cloud',
    says: /NoSuchBucket|does not exist|is gone/,
    break: (lab) => refuse(lab, 404, 'NoSuchBucket'),
  },
  'a server that is full': {place: 'cloud', says: /QuotaExceeded/, break: (lab) => refuse(lab, 400, 'QuotaExceeded')},
  'a certificate that nobody knows': {
    place: 'cloud',
    says: /certificate/,
    break: (lab) => edit(lab, 'cloud.env', 'AWS_ACCESS_KEY_ID=lab\nAWS_SECRET_ACCESS_KEY=secret\n'),
  },
  'a certificate that has expired': {
    place: 'cloud',
    says: /certificate has expired/,
    break(lab) {
      lab.s3.present(expired)
      const trustAgain = edit(lab, 'ca.pem', expired.cert)
      return () => {
        lab.s3.present(certificate)
        trustAgain()
      }
    },
  },
  'a connection that breaks': {
    place: 'cloud',
    // restic tries again by itself.
    says: /"copies":\["cloud"\]/,
    break(lab) {
      lab.s3.cutAfter = 100_000
      return () => lab.s3.repair()
    },
  },
  'a server that has stopped answering': {
    place: 'cloud',
    says: /not copied to cloud: restic made no progress/,
    break(lab) {
      lab.s3.outage = 'silent'
      return () => lab.s3.repair()
    },
  },
  'a damaged pack': {
    place: 'cloud',
    needsVerify: true,
    says: /damaged/,
    break(lab) {
      const pack = packOf(lab)
      const data = lab.s3.objects.get(pack)!
      lab.s3.objects.set(pack, flip(Buffer.from(data)))
      // Only people can repair a repository.
      return () => lab.s3.objects.set(pack, data)
    },
  },
  'a pack that is missing': {
    place: 'cloud',
    says: /damaged|is incomplete/,
    break(lab) {
      const pack = packOf(lab)
      const data = lab.s3.objects.get(pack)!
      lab.s3.objects.delete(pack)
      return () => lab.s3.objects.set(pack, data)
    },
  },
  'an empty bucket instead of the repository': {
    place: 'cloud',
    says: /repository with the earlier backups is gone/,
    break(lab) {
      const all = [...lab.s3.objects]
      lab.s3.objects.clear()
      return () => all.forEach(([key, data]) => lab.s3.objects.set(key, data))
    },
  },
  'a clock that is a day ahead': {
    place: 'usb',
    says: /the newest backup has a date in the future/,
    break(lab) {
      const {now} = lab
      lab.now = () => now() - 3 * DAY_MS
      return () => (lab.now = now)
    },
  },
}

describe('copies under injected faults', function () {
  this.timeout(600_000)
  let lab: CopyLab
  let repair: () => void
  before(async () => {
    certificate = await selfSigned('localhost')
    expired = await selfSigned('localhost', Date.now() - 2 * DAY_MS)
  })
  beforeEach(async () => {
    lab = new CopyLab(await S3Server.start(certificate), certificate)
    lab.prepareCloud()
  })
  afterEach(async () => {
    repair()
    await lab.s3.stop()
    fs.rmSync(lab.home, {recursive: true, force: true, maxRetries: 10})
  })

  for (const [name, fault] of Object.entries(FAULTS)) {
    it(name, async () => {
      repair = () => {}
      lab.configure([lab[fault.place]])
      expect((await lab.run('backup', 'run')).result.results[0].copies).to.deep.equal([fault.place])
      const undo = fault.break(lab)
      repair = () => {
        repair = () => {}
        undo()
      }

      const {now} = lab
      lab.now = () => now() + 1.5 * DAY_MS
      if (fault.needsVerify) await lab.run('backup', 'verify', 'photos', '--from', fault.place)

      const status = () => lab.run('status', 'photos')
      const said = JSON.stringify([await status(), await lab.run('backup', 'run'), await status()])
      repair()
      expect(said).to.satisfy((text: string) => fault.says.test(text), said)
      // After any fault is repaired, the next copy must succeed and be fully restorable.
      lab.now = () => now() + 3 * DAY_MS
      const next = await lab.run('backup', 'run')
      const copies = await lab.copies()
      const target = lab.at('restored')
      const restored = await lab.run('backup', 'restore', 'photos', '--from', fault.place, '--to', target)
      expect([copies, restored.exitCode, lab.difference(target)], JSON.stringify([next, restored])).to.deep.equal([
        {[fault.place]: 'ok'},
        ...[0, ''],
      ])
    })
  }
})
