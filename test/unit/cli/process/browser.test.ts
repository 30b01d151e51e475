import {expect} from 'chai'
import {browserCommand, openBrowser} from '../../../../src/cli/process/browser.js'

describe('the browser', () => {
  for (const [platform, env, expected] of [
    ['linux', {}, []],
    ['linux', {DISPLAY: ':0'}, ['xdg-open']],
    ['linux', {WAYLAND_DISPLAY: 'wayland-0'}, ['xdg-open']],
    ['linux', {BROWSER: '"my browser" --new-tab', DISPLAY: ':0'}, ['my browser', '--new-tab']],
    ['darwin', {}, ['open']],
    ['darwin', {SSH_CONNECTION: '::1 50000 ::1 22'}, []],
    ['win32', {}, ['rundll32', 'url.dll,FileProtocolHandler']],
  ] as const) {
    it(`is ${expected[0] ?? 'missing'} on ${platform} with ${JSON.stringify(env)}`, () => {
      expect(browserCommand({env, platform})).to.deep.equal(expected)
    })
  }

  it('reports a program that is not installed', async () => {
    expect(await openBrowser('https://pve/', {env: {BROWSER: '/no/browser'}, platform: 'linux'})).to.equal(false)
  })
})
