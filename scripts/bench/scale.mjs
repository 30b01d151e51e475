/** How the CPU time of everyday work grows from a usual home to one of ten times its size. */

import {createPrivateKey, randomUUID, sign} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {backedUpCluster} from './audit.mjs'
import {startCountedCluster} from './counted-cluster.mjs'
import {withDaemon} from './daemon.mjs'
import {Lab} from './lab.mjs'

/** Ten times the work, and some noise. */
export const MAX_GROWTH = 12

const DAY_MS = 86_400_000
/** The DER prefix of an Ed25519 private key. */
const PKCS8 = Buffer.from('302e020100300506032b657004220420', 'hex')
const PARTS = [
  {unit: 'guests', usual: 30, measure: guests},
  {unit: 'services', usual: 20, measure: services},
  {unit: 'archives', usual: 365, measure: archives},
]

/** Returns each measure's name, its CPU seconds at both sizes, and their ratio. */
export async function benchScale(root, scale) {
  const rows = []
  for (const {measure, unit, usual} of PARTS) {
    const size = Math.ceil(usual * scale)
    const small = await Lab.use((lab) => measure(lab, size, root))
    const large = await Lab.use((lab) => measure(lab, 10 * size, root))
    for (const [name, seconds] of Object.entries(small)) {
      // Less than 20 ms is noise.
      rows.push([`${name}, ${size} ${unit}`, seconds, large[name], large[name] / Math.max(seconds, 0.02)])
    }
  }

  return rows
}

const cpuOf = async (lab, line) => (await lab.homelab(line.split(' '))).cpuSeconds

/** The first run fills the catalog and the code cache. */
async function repeated(lab, line) {
  await cpuOf(lab, line)
  return cpuOf(lab, line)
}

/** Never due while a measurement runs. */
const laterToday = () => `${(new Date().getUTCHours() + 12) % 24}:00`

async function guests(lab, count, root) {
  // Without a recipient, the job has one warning for all its guests.
  const cluster = backedUpCluster({guests: count, backupsPerGuest: 7, mailto: undefined})
  const {env, simulator} = await startCountedCluster({environment: lab.env, root}, cluster)
  lab.onClose(() => simulator.stop())
  lab.env = env
  lab.configure({backup: {schedule: laterToday(), restore_testing: {enabled: false}}, guests: 'all'})
  return {
    'backup audit': await repeated(lab, 'proxmox backup audit'),
    'repeated status': await repeated(lab, 'autopilot status'),
    ...(await withDaemon(lab, async ({page}) => ({'the page of one guest': await page('/services/guest-0')}))),
  }
}

function configureFolders(lab, count, retention, more = {}) {
  const entries = Array.from({length: count}, (_, index) => {
    const folder = lab.path(`source/s${index}`)
    fs.mkdirSync(folder, {recursive: true})
    fs.writeFileSync(path.join(folder, 'notes.txt'), String(index))
    return {name: `s${index}`, type: 'generic', backup_paths: [folder], ...more}
  })
  const backup = {schedule: laterToday(), root: lab.path('backups'), restore_testing: {enabled: false}, retention}
  lab.configure({backup, services: entries})
}

async function services(lab, count) {
  const check = {type: 'command', command: 'true', every: '1h'}
  configureFolders(lab, count, {keep_daily: 28}, {health_checks: [check]})
  const firstNight = await cpuOf(lab, 'autopilot backup run')
  addOlderArchives(lab, 27)
  return {
    'the first night': firstNight,
    status: await repeated(lab, 'autopilot status'),
    'backup list': await repeated(lab, 'autopilot backup list'),
    'checks with their own pace': await repeated(lab, 'autopilot check'),
    'the backup of one service': await cpuOf(lab, 'autopilot backup run s0'),
    ...(await withDaemon(lab, ({startSeconds}) => ({"the daemon's start": startSeconds}))),
  }
}

async function archives(lab, count) {
  configureFolders(lab, 1, {keep_last: 9999})
  await cpuOf(lab, 'autopilot backup run')
  addOlderArchives(lab, count - 1)
  const status = await repeated(lab, 'autopilot status')
  const list = await repeated(lab, 'autopilot backup list')
  configureFolders(lab, 1, {keep_last: 28})
  return {status, 'backup list': list, 'a night that prunes to 28': await cpuOf(lab, 'autopilot backup run')}
}

/** Gives each service's only archive signed clones, one for each earlier day. Real nights would take hours. */
function addOlderArchives(lab, days) {
  const seed = Buffer.from(fs.readFileSync(lab.path('config/secrets/backup-key'), 'utf8').trim(), 'base64url')
  const key = createPrivateKey({format: 'der', type: 'pkcs8', key: Buffer.concat([PKCS8, seed])})
  for (const service of fs.readdirSync(lab.path('source'))) {
    const at = (name) => lab.path(`backups/${service}/${name}`)
    const file = fs.readdirSync(at('')).find((name) => name.endsWith('.json'))
    const original = file.slice(0, -'.json'.length)
    const {signature, ...manifest} = JSON.parse(fs.readFileSync(at(file), 'utf8'))
    for (let day = 1; day <= days; day++) {
      const createdAt = new Date(Date.parse(manifest.createdAt) - day * DAY_MS).toISOString()
      const run = `${createdAt.slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')}-copy`
      const id = `${createdAt.slice(0, 19).replaceAll(':', '-')}Z-${run}`
      const clone = {...manifest, nonce: randomUUID(), run, createdAt, archive: manifest.archive.replace(original, id)}
      const signed = sign(null, Buffer.from(`homelab backup ${JSON.stringify(clone)}`), key).toString('base64url')
      fs.copyFileSync(at(manifest.archive), at(clone.archive))
      fs.copyFileSync(at(`${original}.files.gz`), at(`${id}.files.gz`))
      fs.writeFileSync(at(`${id}.json`), JSON.stringify({...clone, signature: `${signature.split('.')[0]}.${signed}`}))
    }
  }
}
