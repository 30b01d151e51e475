import fs from 'node:fs'
import {expect} from 'chai'
import type {Browser} from 'playwright-core'
import {reportHtml} from '../../src/cli/backup-test/report.js'
import type {GuestAudit} from '../../src/domain/audit/report.js'
import {backup, hoursAgo} from '../helpers/backup/audit-facts.js'
import {backupTest} from '../helpers/backup/backup-tests.js'
import {DESKTOP, expectUsable, launchChromium, PHONE} from '../helpers/programs/browser.js'

const MARKUP = `"'></title></pre><script>alert(1)</script><img src=x onerror=alert(1)>`
const HOSTILE = `${MARKUP}\u202E\u001B[2J${'W'.repeat(300)}`
const TESTS = [
  backupTest({vmid: 101, name: HOSTILE, screenshot: fs.readFileSync('docs/images/terminal.png')}),
  backupTest({vmid: 102, result: 'skipped'}),
  backupTest({vmid: 103, result: 'unconfirmed', restore: 'live', keptAs: 900}),
  backupTest({
    result: 'failed',
    type: 'lxc',
    name: HOSTILE,
    node: HOSTILE,
    reason: HOSTILE,
    hint: HOSTILE,
    backup: backup(10, {volume: HOSTILE}),
    leftOut: [HOSTILE],
    removed: [HOSTILE],
    warnings: [HOSTILE],
    consoleText: `${HOSTILE}\r\n`.repeat(1000),
  }),
]

const NAMES = 'home-assistant nextcloud immich jellyfin paperless-ngx'.split(' ')
const GUESTS = Array.from({length: 25}, (_, index): GuestAudit => ({
  vmid: 100 + index,
  name: `${NAMES[index % NAMES.length]}-${index}`,
  type: 'qemu',
  node: 'pve1',
  jobs: [],
  ...(index === 24 ? {state: 'problem', codes: ['no-job']} : {state: 'ok', codes: [], newest: backup()}),
  ...(index === 20 && {state: 'warning', codes: ['disk-excluded']}),
}))
const LAST_TESTS = GUESTS.slice(0, 23).map(({vmid}, index) =>
  backupTest({
    vmid,
    testedAt: hoursAgo(index * 9),
    backup: backup(index * 9 + 10),
    ...(index === 20 && {leftOut: ['scsi1 (tank:vm-120-disk-1)']}),
    ...(index === 21 && {result: 'unconfirmed', reason: 'nothing answered within 3 minutes'}),
    ...(index === 22 && {
      result: 'failed',
      reason: 'the task log says: vma: restore failed - short vma extent (1024 < 3801600)',
      screenshot: fs.readFileSync('docs/images/terminal.png'),
    }),
  }),
)

describe('the report of a backup test in Chromium', () => {
  let browser: Browser
  before(async () => {
    browser = await launchChromium()
  })
  after(() => browser.close())

  for (const viewport of [PHONE, DESKTOP]) {
    it(`starts with a table of 25 guests, worst first, at ${viewport.width} pixels`, async () => {
      const page = await browser.newPage({viewport})
      await page.setContent(reportHtml(LAST_TESTS, {cluster: 'home', now: Date.parse(hoursAgo(0)), guests: GUESTS}))
      const states = page.locator('tbody .state')
      const texts = await states.allTextContents()
      expect(texts).to.have.length(25)
      expect(texts.slice(0, 6).join(', ')).to.equal('failed, no backup, unconfirmed, data left out, not tested, booted')
      const colors = await page.evaluate<string[]>(
        '[...document.querySelectorAll("tbody .state")].map((state) => getComputedStyle(state).color)',
      )
      expect(colors[1], 'no backup').to.equal(colors[0])
      expect(colors[3], 'data left out').to.equal(colors[2])
      expect(new Set(colors).size).to.equal(4)
      expect(await page.textContent('tbody tr')).to.include('8d ago')
      expect((await states.nth(3).boundingBox())!.y).to.be.below(viewport.height)
      await expectUsable(page)
    })

    it(`shows failures first and hostile text literally at ${viewport.width} pixels`, async () => {
      const page = await browser.newPage({viewport})
      const events: string[] = []
      page.on('request', (request) => events.push(request.url()))
      page.on('console', (message) => events.push(message.text()))
      await page.setContent(reportHtml(TESTS, {cluster: HOSTILE, now: 0}))

      expect(events).to.deep.equal([])
      expect(await page.textContent('h1')).to.equal('1 of 4 guests booted from backup')
      expect(await page.locator('tbody .state').allTextContents()).to.deep.equal([
        'failed',
        'unconfirmed',
        'skipped',
        'booted',
      ])
      expect(await page.textContent('h3')).to.include(MARKUP)
      expect(await page.textContent('pre')).to.include(MARKUP)
      expect(await page.content()).not.to.include('\u202E')
      expect(await page.locator('script, [onerror]').count()).to.equal(0)
      expect(await page.evaluate('document.images[0].naturalWidth')).to.be.above(0)
      const isClipped = '[...document.querySelectorAll("article")].some((card) => card.scrollWidth > card.clientWidth)'
      expect(await page.evaluate(isClipped)).to.equal(false)
      await expectUsable(page)
    })
  }

  it('enlarges a screenshot in the report on a click', async () => {
    const page = await browser.newPage({viewport: DESKTOP})
    await page.setContent(reportHtml(TESTS, {cluster: 'home', now: 0}))
    await page.click('img')
    expect(await page.evaluate('document.images[0].width')).to.be.above(900)
  })

  it('forbids scripts in the report, even if one were injected', async () => {
    const page = await browser.newPage()
    await page.setContent(`${reportHtml([], {cluster: 'home', now: 0})}<script>document.title = 'ran'</script>`)
    expect(await page.title()).to.equal('home: No backups were tested')
  })
})
