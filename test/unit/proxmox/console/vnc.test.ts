import {expect} from 'chai'
import sinon from 'sinon'
import {Secret} from '../../../../src/domain/text/secret.js'
import {captureScreen} from '../../../../src/proxmox/console/vnc.js'

// The server's messages are written in hex.
const words = (...values: number[]): string => values.map((value) => value.toString(16).padStart(4, '0')).join('')
const VERSION = Buffer.from('RFB 003.008\n').toString('hex')
const CHALLENGE = `${VERSION}0102${'00'.repeat(16)}`
const screen = (width: number, height: number, name = '00000000'): string =>
  CHALLENGE + words(0, 0, width, height) + '00'.repeat(16) + name
const row = (x: number, y: number, ...pixels: string[]): string =>
  words(0, 1, x, y, pixels.length, 1, 0, 0) + pixels.join('')
const resize = (width: number, height: number): string => `${words(0, 1, 0, 0, width, height)}ffffff21`
const RED = '0000ff00'
const BLUE = 'ff000000'

/** Delivers the messages byte by byte, and returns the picture or the failure as text. */
async function capture(hex: string, options: {staysOpen?: boolean; signal?: AbortSignal} = {}): Promise<string> {
  const close = sinon.stub().resolves()
  const closed = new Promise<'ended'>((resolve) => {
    if (!options.staysOpen) resolve('ended')
  })
  const result = await captureScreen(
    async (onMessage) => {
      for (const byte of Buffer.from(hex, 'hex')) onMessage(Uint8Array.of(byte))
      return {close, closed, send: async () => {}}
    },
    {password: new Secret('password'), signal: options.signal},
  )
  expect(close.callCount).to.equal(1)
  return result.match(
    ({height, rgb, width}) => `${width}x${height} ${Buffer.from(rgb).toString('hex')}`,
    ({kind, message}) => `${kind}: ${message}`,
  )
}

describe('VNC client', () => {
  afterEach(() => sinon.restore())

  const pictures = {
    'overlapping updates': screen(2, 1) + row(0, 0, BLUE) + row(0, 0, RED) + row(1, 0, BLUE),
    'a resize': screen(1, 2) + row(0, 0, BLUE) + resize(2, 1) + row(0, 0, RED, BLUE),
    'a bell and clipboard text': `${screen(2, 1)}02030000000000000141${row(0, 0, RED, BLUE)}`,
    'pixels outside the screen': screen(2, 1) + row(0, 9, RED, RED) + row(0, 0, RED, BLUE, RED),
  }
  for (const [name, messages] of Object.entries(pictures)) {
    it(`a screenshot is complete after ${name}`, async () => {
      expect(await capture(messages)).to.equal('2x1 ff00000000ff')
    })
  }

  const faults = {
    'does not use VNC': '1b'.repeat(12),
    'no VNC password login': `${VERSION}0113`,
    'rejected the VNC password': `${CHALLENGE}00000001`,
    'size of 0x0': screen(0, 0),
    'size of 65535x65535': screen(65_535, 65_535),
    'size of 9000x9000': screen(1, 1) + resize(9000, 9000),
    'size of 0x65535': screen(1, 1) + words(0, 1, 0, 0, 0, 65_535, 0, 0),
    'text of 4294967295 bytes': screen(1, 1, 'ffffffff'),
    'keeps changing its size': screen(1, 1) + resize(1, 1).repeat(9),
    'VNC encoding 7': screen(1, 1) + words(0, 1, 0, 0, 1, 1, 0, 7),
    'VNC message 9': `${screen(1, 1)}09`,
    'connection was closed': screen(2, 1) + row(0, 0, RED),
  }
  for (const [reason, messages] of Object.entries(faults)) {
    it(`a faulty VNC server is reported: ${reason}`, async () => {
      expect(await capture(messages))
        .to.match(/^protocol-error/)
        .and.contain(reason)
    })
  }

  it('a screenshot times out if the server stalls', async () => {
    const clock = sinon.useFakeTimers({toFake: ['setTimeout', 'clearTimeout']})
    const captured = capture(screen(1, 1), {staysOpen: true})
    await clock.tickAsync(30_000)
    expect(await captured).to.match(/^timeout/)
  })

  it('a screenshot can be interrupted', async () => {
    const controller = new AbortController()
    setImmediate(() => controller.abort())
    expect(await capture(screen(1, 1), {staysOpen: true, signal: controller.signal})).to.match(/^interrupted/)
  })
})
