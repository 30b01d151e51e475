import {expect} from 'chai'
import fs from 'node:fs'
import type {Browser} from 'playwright-core'
import {reportHtml} from '../../src/cli/backup-test/report.js'
import {backup} from '../helpers/audit-facts.js'
import {backupTest} from '../helpers/backup-tests.js'
import {DESKTOP, expectUsable, launchChromium, PHONE} from '../helpers/browser.js'

const MARKUP = `"'></title></pre><script>alert(1)</script><img src=x onerror=alert(1)>`
const HOSTILE = `${MARKUP}\u202E\u001B[2J${'W'.repeat(300)}`
const TESTS = [
  backupTest({name: HOSTILE, screenshot: fs.readFileSync('docs/images/terminal.png')}),
  backupTest({result: 'skipped'}),
  backupTest({result: 'unconfirmed', restore: 'live', keptAs: 900}),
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

describe('the report of a backup test in Chromium', function () {
  this.timeout(120_000)
  let browser: Browser
  before(async () => {
    browser = await launchChromium()
  })
  after(() => browser.close())

  for (const viewport of [PHONE, DESKTOP]) {
    it(`shows failures first and hostile text literally at ${viewport.width} pixels`, async () => {
      const page = await browser.newPage({viewport})
      const events: string[] = []
      page.on('request', (request) => events.push(request.url()))
      page.on('console', (message) => events.push(message.text()))
      await page.setContent(reportHtml(TESTS, {cluster: HOSTILE, now: 0}))

      expect(events).to.deep.equal([])
      expect(await page.textContent('h1')).to.equal('1 of 4 guests booted from backup')
      expect(await page.locator('.badge').allTextContents()).to.deep.equal([
        'failed',
        'unconfirmed',
        'skipped',
        'booted',
      ])
      expect(await page.textContent('h2')).to.include(MARKUP)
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
