/**
 * The main jobs on a simulated three-node cluster, over real HTTPS. Leaves nothing behind.
 *
 *     node scripts/demo.mjs            create a VM and look at it
 *     node scripts/demo.mjs autopilot  back up a VM, a container and a folder, notice a missing disk, get deleted files back from a held backup,
 *                                      find a damaged backup, restore, get a mail, open the dashboard, and recover everything on a new node after a fire
 */
import {spawn, spawnSync} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {tmpdir} from 'node:os'
import {join} from 'node:path'
import {fileURLToPath} from 'node:url'
import {fire} from './demo-fire.mjs'

const bin = fileURLToPath(new URL('../bin/run.js', import.meta.url))
/** Set STANDALONE to the path of the standalone binary to run the demo with it. */
const [program, ...programArgs] = process.env.STANDALONE ? [process.env.STANDALONE] : [process.execPath, bin]
const manifest = fileURLToPath(new URL('../oclif.manifest.json', import.meta.url))
const folder = fs.mkdtempSync(join(tmpdir(), 'homelab-demo-'))
// Use a separate configuration, so that the demo never touches the user's cluster.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('HOMELAB_')))
env.HOMELAB_CONFIG_DIR = folder

const demos = {
  async vm() {
    await homelab('simulator start --name demo --fixture demo --speed 20')
    await homelab('proxmox vm create web ubuntu-22.04')
    await homelab('proxmox vm list')
    await homelab('proxmox vm create shop debian-12 --cores 2 --memory 4GiB --tag prod --start --json')
  },

  async autopilot() {
    const mailbox = await startMailServer()
    try {
      await homelab('simulator start --name demo --fixture demo --speed 40')
      await homelab(`autopilot init --backend files --root ${join(folder, 'backups')}`)
      addFolderAndMail(mailbox.port)
      await homelab('autopilot backup run db dns photos')
      await withoutDisk(() => homelab('autopilot backup run photos', [10]))
      await homelab('autopilot backup run photos')
      await recoverDeletedFiles()
      damageNewest(join(folder, 'backups/photos'))
      await homelab('autopilot backup verify db dns photos', [10])
      await homelab('autopilot status', [10])
      await homelab(`autopilot backup restore photos --to ${join(folder, 'restored')}`)
      show('restored files', fs.readdirSync(join(folder, 'restored'), {recursive: true}).at(-1))
      if (mailbox.mails.length === 0) throw new Error('no mail arrived')
      show('mail that arrived', mailbox.mails.at(-1))
      show('the disk was checked', 'A damaged backup stays a problem until it is acknowledged:')
      const {findings} = json('autopilot status').find(({name}) => name === 'photos')
      await homelab(`autopilot ack ${findings.map(({id}) => id).join(' ')}`)
      await copies()
      await dashboard()
      await fire({env, folder: fs.mkdtempSync(join(folder, 'fire-')), homelab, show})
    } finally {
      mailbox.close()
    }
  },
}

if (!fs.existsSync(manifest)) await run(process.execPath, [fileURLToPath(new URL('build/build.mjs', import.meta.url))])
try {
  await demos[process.argv[2] ?? 'vm']()
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 1
} finally {
  await homelab('simulator stop --name demo --purge').catch((error) => {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  })
  fs.rmSync(folder, {force: true, recursive: true})
}

function homelab(line, accepted, options) {
  process.stdout.write(`\n$ homelab ${line}\n`)
  return run(program, [...programArgs, ...line.split(' ')], accepted, options)
}

/** Returns the JSON output of a command, whatever its exit code is. */
function json(line) {
  return JSON.parse(spawnSync(program, [...programArgs, ...line.split(' '), '--json'], {env}).stdout)
}

/** Copies the photos to a second disk, and asks what would survive a fire. */
async function copies() {
  const destinations = `  copies:\n    - {name: usb, root: ${join(folder, 'usb')}, services: [photos]}\n`
  const file = join(folder, 'homelab-autopilot.yaml')
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('backup:\n', `backup:\n${destinations}`))
  show('a second destination for the photos', destinations)
  await homelab('autopilot backup run photos')
  await homelab('autopilot status --lost home', [0, 10])
}

/** On a terminal, the dashboard runs until Ctrl-C. */
async function dashboard() {
  process.stdout.write('\n$ homelab autopilot serve\n')
  const child = spawn(program, [...programArgs, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
    env,
    stdio: ['inherit', 'pipe', 'inherit'],
  })
  const ended = once(child, 'exit')
  const [line] = await once(child.stdout, 'data')
  process.stdout.write(line)
  const [address] = /http\S+/.exec(String(line))
  const token = fs.readFileSync(join(folder, 'state/autopilot/dashboard-token'), 'utf8').trim()
  const page = await fetch(address, {headers: {Authorization: `Bearer ${token}`}})
  const text = await page.text()
  if (process.stdout.isTTY) {
    // Ctrl-C reaches both processes, but must only end the dashboard.
    process.once('SIGINT', () => {})
    show('open this address in a browser; Ctrl-C continues the demo', `${address}?token=${token}`)
  } else {
    show('the page there', /<title>(.*?)<\/title>/.exec(text)?.[1])
    child.kill('SIGTERM')
  }

  await ended
}

function run(command, args, accepted = [0], options = {}) {
  return new Promise((resolve, reject) => {
    spawn(command, args, {env, stdio: 'inherit', ...options})
      .on('error', reject)
      .on('close', (code) =>
        accepted.includes(code) ? resolve() : reject(new Error(`the demo stopped: exit ${code}`)),
      )
  })
}

function show(title, text) {
  process.stdout.write(`\n# ${title}\n${text}\n`)
}

function addFolderAndMail(port) {
  const photos = join(folder, 'photos')
  fs.mkdirSync(photos)
  fs.writeFileSync(join(photos, 'cat.jpg'), 'meow'.repeat(10_000))
  fs.mkdirSync(join(photos, 'trip'))
  for (let day = 1; day <= 12; day++) fs.writeFileSync(join(photos, `trip/day-${day}.jpg`), `day ${day}`.repeat(100))
  const file = join(folder, 'homelab-autopilot.yaml')
  const mail = `{type: email, smtp_host: 127.0.0.1, smtp_port: ${port}, from: lab@example.org, to: me@example.org}`
  const text = fs
    .readFileSync(file, 'utf8')
    // Every system has gzip.
    .replace('backup:\n', 'backup:\n  compression_algorithm: gzip\n')
    .replace('notifications:\n', `notifications:\n  - ${mail}\n`)
  fs.writeFileSync(file, `${text}  - {name: photos, type: generic, backup_paths: [${photos}]}\n`)
  show('the file, with a folder and a mail address added', fs.readFileSync(file, 'utf8'))
}

/** Empties the photo folder during `work`, as if its disk were not mounted. */
async function withoutDisk(work) {
  const [photos, disk] = [join(folder, 'photos'), join(folder, 'disk')]
  fs.renameSync(photos, disk)
  fs.mkdirSync(photos)
  show(
    'the disk with the photos is not mounted',
    'Its folder is empty. The autopilot reports a problem, and holds the last good backup:',
  )
  await work()
  fs.rmdirSync(photos)
  fs.renameSync(disk, photos)
  show('the disk is mounted again', 'The next backup has the photos:')
}

/** Deletes a folder, and restores it from the backup that the notice holds. */
async function recoverDeletedFiles() {
  const trip = join(folder, 'photos/trip')
  fs.rmSync(trip, {recursive: true})
  show('someone deletes the photos of a trip', 'The next backup opens a notice, and holds the backup from before:')
  await homelab('autopilot backup run photos')
  await homelab('autopilot backup list photos')
  const held = json('autopilot backup list photos').find(({heldBy = []}) => heldBy.some((id) => id !== 'baseline'))
  if (held === undefined) throw new Error('no backup is held')
  await homelab(`autopilot backup restore photos --backup ${held.id} --path ${trip} --to ${join(folder, 'photos')}`)
  show(`${fs.readdirSync(trip).length} photos are back`, 'The next backup closes the notice:')
  await homelab('autopilot backup run photos')
}

function damageNewest(archives) {
  // File names do not order two backups that were made in the same second.
  const modified = (name) => fs.statSync(join(archives, name)).mtimeMs
  const newest = fs
    .readdirSync(archives)
    .filter((name) => name.endsWith('.tar.gz'))
    .sort((a, b) => modified(a) - modified(b))
    .at(-1)
  const file = fs.openSync(join(archives, newest), 'r+')
  fs.writeSync(file, 'damaged', 100)
  fs.closeSync(file)
  show('a disk error', `${newest} is damaged now`)
}

async function startMailServer() {
  const {SMTPServer} = await import('smtp-server')
  const mails = []
  const server = new SMTPServer({
    disableReverseLookup: true,
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    onData(stream, _session, done) {
      let text = ''
      stream
        .on('data', (part) => (text += part))
        .on('end', () => {
          mails.push(text)
          done()
        })
    },
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {close: () => server.close(), mails, port: server.server.address().port}
}
