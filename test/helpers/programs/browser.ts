import {spawnSync} from 'node:child_process'
import axe, {type AxeResults} from 'axe-core'
import {expect} from 'chai'
import {chromium, type Browser, type Page} from 'playwright-core'

export const PHONE = {width: 390, height: 844}
export const SMALL_PHONE = {width: 320, height: 568}
export const DESKTOP = {width: 1280, height: 860}

/** Starts the Chromium that is installed on this machine. */
export function launchChromium(): Promise<Browser> {
  const executablePath = spawnSync('sh', ['-c', 'command -v chromium'], {encoding: 'utf8'}).stdout.trim()
  return chromium.launch({executablePath, chromiumSandbox: false})
}

/** Asserts that a page fits the width of its viewport and passes axe-core, in the light and the dark color scheme. */
export async function expectUsable(page: Page): Promise<void> {
  // A click returns when the next page starts to arrive, which may be before its styles.
  await page.waitForLoadState()
  await page.waitForSelector('[data-busy]', {state: 'detached'})
  await page.evaluate(axe.source)
  expect(await page.evaluate('document.documentElement.scrollWidth'), page.url()).to.equal(page.viewportSize()!.width)
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({colorScheme})
    const {violations} = (await page.evaluate('axe.run()')) as AxeResults
    const problems = violations.map(({help, nodes}) => [help, nodes[0]?.html])
    expect(problems, `${page.url()} in ${colorScheme}`).to.deep.equal([])
  }
}
