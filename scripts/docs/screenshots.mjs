/** Records the pictures of the README, `docs/images/*.png`, from the built program and a simulated cluster. Needs Linux and Chromium. */
import xterm from '@xterm/headless'
import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath, pathToFileURL} from 'node:url'
import {chromium} from 'playwright-core'

const root = fileURLToPath(new URL('../..', import.meta.url))
const images = path.join(root, 'docs/images')
const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-screenshots-'))
const env = {HOME: home, LANG: 'C.UTF-8', PATH: `${home}:${process.env.PATH}`, SHELL: '/bin/sh', TERM: 'xterm-256color'}

const COLUMNS = 98
const SESSION = [
  'homelab vm create web ubuntu-22.04 --cores 4 --memory 8GiB --start',
  'homelab vm list -l status=running',
  'homelab autopilot backup run dns proxy',
  'homelab autopilot backup test dns',
]
const TESTED_SERVICES = ['db', 'git', 'proxy', 'web']
/** The eight ANSI colors. Bright colors use the same values. */
const PALETTE = ['#8b949e', '#ff7b72', '#3fb950', '#d29922', '#58a6ff', '#bc8cff', '#39c5cf', '#e6edf3']

const homelab = (...args) => execFileSync('homelab', args, {cwd: home, encoding: 'utf8', env})

/** Runs the session in a pseudo-terminal, and returns the screen after a terminal emulator has processed the output. */
async function recordSession() {
  const lines = SESSION.map((command) => `printf '\\033[32m$\\033[0m \\033[1m%s\\033[0m\\n' '${command}'; ${command}`)
  const line = `stty cols ${COLUMNS} rows 50; ${lines.join(' && echo && ')}`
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
  await page.setContent(`<pre style="${style}">${text.join('\n')}</pre>`)
  await page.locator('pre').screenshot({path: path.join(images, 'terminal.png')})
}

async function captureDashboard(browser) {
  homelab(...'proxmox storage add nfs attic --server 192.0.2.5 --export /backups --content backup'.split(' '))
  homelab('autopilot', 'add', 'copy', 'attic')
  homelab('autopilot', 'backup', 'run')
  homelab('autopilot', 'restore-test', ...TESTED_SERVICES)
  homelab('autopilot', 'check')
  const daemon = spawn('homelab', ['autopilot', 'serve', '--listen', '127.0.0.1:0'], {cwd: home, env})
  try {
    const [firstLine] = await once(daemon.stdout, 'data')
    const [address] = /http\S+/.exec(String(firstLine))
    const token = fs.readFileSync(path.join(home, '.local/share/homelab/autopilot/dashboard-token'), 'utf8').trim()
    const page = await browser.newPage({deviceScaleFactor: 2, viewport: {width: 1100, height: 660}})
    await page.goto(`${address}?token=${token}`)
    await page.waitForSelector('.services')
    await page.waitForSelector('[data-busy]', {state: 'detached'})
    await page.evaluate('document.fonts.ready')
    await page.screenshot({path: path.join(images, 'dashboard.png')})
  } finally {
    daemon.kill()
    await once(daemon, 'exit')
  }
}

async function captureReport(browser) {
  const file = path.join(home, 'report.html')
  homelab('backup', 'test', 'db', 'dns', '--yes', '--report', file)
  const page = await browser.newPage({deviceScaleFactor: 2, viewport: {width: 1100, height: 660}})
  await page.goto(pathToFileURL(file).href)
  await page.screenshot({fullPage: true, path: path.join(images, 'report.png')})
}

fs.mkdirSync(images, {recursive: true})
fs.symlinkSync(path.join(root, 'bin/run.js'), path.join(home, 'homelab'))
const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).trim()
const browser = await chromium.launch({executablePath})
try {
  homelab('simulator', 'start', '--fixture', 'demo-backups', '--speed', '4')
  await captureReport(browser)
  homelab('simulator', 'stop', '--purge')
  homelab('simulator', 'start', '--speed', '40')
  homelab('autopilot', 'init')
  await captureTerminal(browser)
  await captureDashboard(browser)
} finally {
  await browser.close()
  homelab('simulator', 'stop', '--purge')
  fs.rmSync(home, {force: true, recursive: true})
}
