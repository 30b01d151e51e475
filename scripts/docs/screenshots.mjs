/** Records the pictures of the docs, `docs/images/*.png`, from the built program and a simulated cluster. Needs Linux, OpenSSH and Chromium. */

import {execFileSync, spawn, spawnSync} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {createRequire} from 'node:module'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath, pathToFileURL} from 'node:url'
import xterm from '@xterm/headless'
import {chromium} from 'playwright-core'

const {demoBackups} = createRequire(import.meta.url)('../../src/simulator/fixtures/demo-backups.ts')

const root = fileURLToPath(new URL('../..', import.meta.url))
const images = path.join(root, 'docs/images')
const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-screenshots-'))
const env = {HOME: home, LANG: 'C.UTF-8', PATH: `${home}:${process.env.PATH}`, SHELL: '/bin/sh', TERM: 'xterm-256color'}

const COLUMNS = 90
const SESSION = [
  'homelab backup audit',
  'homelab backup test db --yes',
  'homelab vm create web ubuntu-22.04 --node pve1 --cores 4 --memory 8GiB --start',
]
const VIEWPORT = {width: 1100, height: 660}
/** The eight ANSI colors. Bright colors use the same values. */
const PALETTE = ['#8b949e', '#ff7b72', '#3fb950', '#d29922', '#58a6ff', '#bc8cff', '#39c5cf', '#e6edf3']

const homelab = (...args) => execFileSync('homelab', args, {cwd: home, encoding: 'utf8', env})

/** Writes a fixture with a month of backups, whose only fault is that no job has the VM `git`. Returns its path. */
function writeMonthFixture() {
  const options = {...demoBackups.backupJobs[0].options, 'prune-backups': 'keep-daily=30'}
  const backupJobs = [
    {id: 'daily', schedule: '02:00', pastRuns: 30, options: {...options, vmid: '100,102,200,201,202'}},
    {id: 'weekly', schedule: 'sun 03:00', pastRuns: 5, options: {...options, vmid: '103,9000,9001,9002'}},
  ]
  const guests = demoBackups.guests.map(({config: {scsi1: _excludedDisk, ...config}, ...guest}) => ({...guest, config}))
  const file = path.join(home, 'month.json')
  fs.writeFileSync(file, JSON.stringify({...demoBackups, backupJobs, guests}))
  return file
}

/** Runs the session in a pseudo-terminal, and returns the screen after a terminal emulator has processed the output. */
async function recordSession() {
  // Most users have a key. Without one, `vm create` prints a warning.
  fs.mkdirSync(path.join(home, '.ssh'))
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path.join(home, '.ssh/id_ed25519')])
  const lines = SESSION.map((command) => `printf '\\033[32m$\\033[0m \\033[1m%s\\033[0m\\n' '${command}'; ${command}`)
  // The audit's exit code reports its finding, so it must not end the session.
  const line = `stty cols ${COLUMNS} rows 50; ${lines.join(' || [ $? = 10 ] && echo && ')}`
  const output = execFileSync('script', ['-qec', line, '/dev/null'], {cwd: home, env})
  const terminal = new xterm.Terminal({allowProposedApi: true, cols: COLUMNS, rows: 50})
  await new Promise((resolve) => terminal.write(output, resolve))
  return terminal.buffer.active
}

function cellHtml(cell) {
  const styles = [
    cell.isFgPalette() && `color:${PALETTE[cell.getFgColor() % 8]}`,
    cell.isBold() && 'font-weight:bold',
    cell.isDim() && 'opacity:.65',
  ]
  const character = `&#${(cell.getChars() || ' ').codePointAt(0)};`
  return `<span style="${styles.filter(Boolean).join(';')}">${character}</span>`
}

async function captureTerminal(browser) {
  const screen = await recordSession()
  const rows = Array.from({length: screen.cursorY}, (_, row) => screen.getLine(row))
  const text = rows.map((row) => Array.from({length: COLUMNS}, (_, column) => cellHtml(row.getCell(column))).join(''))
  const style = 'display:inline-block;margin:0;padding:20px;background:#0d1117;color:#e6edf3;font:14px/1.4 monospace'
  const page = await browser.newPage({deviceScaleFactor: 2})
  await page.setContent(`<body style="background:#0d1117"><pre style="${style}">${text.join('\n')}</pre>`)
  await page.locator('pre').screenshot({path: path.join(images, 'terminal.png')})
}

/** Saves a page from its top to the end of an element. */
async function captureDownTo(element, file) {
  const {height, y} = await element.boundingBox()
  const clip = {x: 0, y: 0, width: VIEWPORT.width, height: Math.ceil(y + height) + 15}
  await element.page().screenshot({clip, fullPage: true, path: path.join(images, file)})
}

/** Lets the autopilot find two faults in the month of backups: a damaged backup, and two nights without one. */
function prepareDashboard() {
  homelab('backup', 'delete', 'playground@latest', '--yes')
  homelab('backup', 'delete', 'playground@latest', '--yes')
  homelab('simulator', 'fault', 'add', 'backup-damage', '--vmid', '102', '--storage', 'nas')
  homelab('autopilot', 'init', '--yes')
  homelab('autopilot', 'backup', 'run', 'git')
  // The test of the damaged backup fails, so the exit code is not checked.
  spawnSync('homelab', ['autopilot', 'backup', 'test', 'ci', 'dns', '--yes'], {cwd: home, env, stdio: 'inherit'})
  homelab('autopilot', 'check')
}

async function captureDashboard(browser) {
  const daemon = spawn('homelab', ['autopilot', 'serve', '--listen', '127.0.0.1:0'], {cwd: home, env})
  try {
    const [firstLine] = await once(daemon.stdout, 'data')
    const [address] = /http\S+/.exec(String(firstLine))
    const token = fs.readFileSync(path.join(home, '.local/share/homelab/autopilot/dashboard-token'), 'utf8').trim()
    const page = await browser.newPage({deviceScaleFactor: 2, viewport: VIEWPORT})
    await page.goto(`${address}?token=${token}`)
    await page.getByRole('link', {name: 'Backups', exact: true}).click()
    await page.waitForSelector('.survival')
    await page.waitForSelector('[data-busy]', {state: 'detached'})
    await page.evaluate('document.fonts.ready')
    await captureDownTo(page.locator('.destinations'), 'dashboard.png')
  } finally {
    daemon.kill()
    await once(daemon, 'exit')
  }
}

async function captureReport(browser) {
  const file = path.join(home, 'report.html')
  homelab('backup', 'test', 'db', 'dns', '--yes', '--report', file)
  const page = await browser.newPage({deviceScaleFactor: 2, viewport: VIEWPORT})
  await page.goto(pathToFileURL(file).href)
  await captureDownTo(page.locator('article').first(), 'report.png')
}

fs.mkdirSync(images, {recursive: true})
fs.symlinkSync(path.join(root, 'bin/run.js'), path.join(home, 'homelab'))
const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).trim()
const browser = await chromium.launch({executablePath})
try {
  homelab('simulator', 'start', '--fixture', 'demo-backups', '--speed', '4')
  await captureReport(browser)
  homelab('simulator', 'stop', '--purge')
  const month = writeMonthFixture()
  homelab('simulator', 'start', '--fixture', month, '--speed', '4')
  await captureTerminal(browser)
  homelab('simulator', 'stop', '--purge')
  homelab('simulator', 'start', '--fixture', month, '--speed', '40')
  prepareDashboard()
  await captureDashboard(browser)
} finally {
  await browser.close()
  homelab('simulator', 'stop', '--purge')
  fs.rmSync(home, {force: true, recursive: true})
}
