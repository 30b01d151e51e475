/**
 * Backups, an alert, the dashboard and a recovery after a fire, in at most 100 lines of an 80-column terminal.
 * With `--dashboard`, the demo pauses so that you can open the dashboard.
 */

import {execFileSync} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {join} from 'node:path'
import {text} from 'node:stream/consumers'
import {capture, folder, homelab, print, runDemo, show, start} from './session.mjs'
import {atSite} from './site.mjs'

const EXIT_REFUSED = 8

const INTRODUCTION = `
# The autopilot is set up to back up a VM and a container to a NAS, to copy the
# backups to a USB disk at the office, and to send alerts by email. In this
# demo, the USB disk is only a folder.`

const FIRE = `
# A fire destroys the server, the NAS and the laptop. The USB disk and the
# recovery kit are left. On a new laptop, logged in to an empty server:`

const NEXT_STEPS = `npm run demo:autopilot -- --dashboard  # pause to explore the dashboard
homelab autopilot init                 # once installed: protect your own data`

await runDemo(async () => {
  process.chdir(folder)
  await atSite(['docker', 'pihole'], async (simulator, laptop) => {
    const mailbox = await startMailServer()
    try {
      configure(laptop, mailbox.port)
      await backUp()
      await alert(simulator, mailbox.mails)
      await dashboard(laptop)
    } finally {
      mailbox.close()
    }
  })
  await atSite([], recover)
  show('Next steps', NEXT_STEPS)
})

function configure(laptop, mailPort) {
  const config = `services:
  - {name: pihole, type: lxc}
  - {name: docker, type: vm, depends_on: [pihole]}
backup:
  storage: nas
  compression_algorithm: gzip
  copies: [{name: usb, root: '${join(folder, 'usb')}', place: office}]
notifications:
  - {type: email, from: lab@example.org, to: me@example.org,
     smtp_host: 127.0.0.1, smtp_port: ${mailPort}}`
  fs.writeFileSync(join(laptop, 'homelab-autopilot.yaml'), config, {mode: 0o600})
  print(INTRODUCTION)
}

async function backUp() {
  await redirect('autopilot backup run --quiet', 'backup.log')
  await redirect('autopilot recovery-kit --yes --quiet', 'kit.yaml')
  await homelab('autopilot status --quiet')
}

async function alert(simulator, mails) {
  print('\n# The NAS fills up, and the next backup fails.')
  await simulator.faults.add({kind: 'storage-full', storage: 'nas'})
  await homelab('autopilot backup run pihole', [EXIT_REFUSED])
  const mail = mails.find((candidate) => candidate.includes('backup failed'))
  if (mail === undefined) throw new Error('no mail arrived')

  const [subject] = /^Subject: .*/m.exec(mail)
  const [, firstLine] = /\r\n\r\n(.*)/.exec(mail)
  show('An email arrives. It begins:', `${subject}\n${firstLine}`)
}

async function dashboard(laptop) {
  print('\n$ homelab autopilot serve')
  const child = start('autopilot serve --listen 127.0.0.1:0', {stdio: ['ignore', 'pipe', 'inherit']})
  const ended = once(child, 'close')
  try {
    const [line] = await Promise.race([once(child.stdout, 'data'), ended])
    const address = /http\S+/.exec(String(line))?.[0]
    if (address === undefined) throw new Error('the dashboard did not start')

    print(`dashboard: ${address}`)
    const token = fs.readFileSync(join(laptop, 'state/autopilot/dashboard-token'), 'utf8').trim()
    const page = await fetch(address, {headers: {Authorization: `Bearer ${token}`}})
    const [, headline] = /<h1.*?>([^<>]+)<\/h1>/s.exec(await page.text())
    print(`# Its headline: ${headline}`)
    if (process.argv.includes('--dashboard')) {
      show('Open this link in a browser. Enter continues the demo.', `${address}?token=${token}`)
      await Promise.race([once(process.stdin, 'data'), ended])
      process.stdin.destroy()
    }
  } finally {
    child.kill('SIGTERM')
    await ended
  }
}

async function recover() {
  print(FIRE)
  await redirect('autopilot recover --kit kit.yaml --yes', 'report.txt')
  print('\n$ head -n 5 report.txt')
  execFileSync('head', ['-n', '5', 'report.txt'], {stdio: 'inherit'})
}

/** Prints and runs `homelab LINE > FILE`. */
async function redirect(line, file) {
  print(`\n$ homelab ${line} > ${file}`)
  fs.writeFileSync(file, await capture(line), {mode: 0o600})
}

async function startMailServer() {
  const {SMTPServer} = await import('smtp-server')
  const mails = []
  const server = new SMTPServer({
    disableReverseLookup: true,
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    onData(stream, _session, done) {
      text(stream).then((mail) => {
        mails.push(mail)
        done()
      }, done)
    },
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {close: () => server.close(), mails, port: server.server.address().port}
}
