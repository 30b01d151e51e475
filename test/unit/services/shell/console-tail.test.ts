import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Guest} from '../../../../src/domain/guest.js'
import {ConsoleTail, lastConsoleLines} from '../../../../src/services/shell/console-tail.js'
import {ConsoleService, type ConsoleStreams} from '../../../../src/services/shell/console.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const VM: Guest = {type: 'qemu', vmid: 100, node: 'pve1', status: 'running', template: false, tags: []}

/** Sends the output byte by byte, as a serial port may. */
async function shownLines(output: Buffer): Promise<string[]> {
  const pve = new StubPve().with(ConsoleService, {
    openGuest: () => okAsync({}),
    attach(_console: unknown, streams: ConsoleStreams) {
      for (const byte of output) void streams.write(Uint8Array.of(byte))
      return okAsync({})
    },
  })

  const tail = new ConsoleTail(pve, VM)
  await tail.close()
  return lastConsoleLines(tail.text)
}

describe('the last lines of a serial console', () => {
  it('keeps the ellipsis with which systemd shortens a line', async () => {
    const line = '[FAILED] Failed to start ssh.servic… - OpenBSD Secure Shell server.'
    expect(await shownLines(Buffer.from(`${line}\r\n`))).to.deep.equal([line])
  })

  it("keeps the text after a firmware's bytes that are not UTF-8", async () => {
    const [line] = await shownLines(Buffer.from('\xDA\xC4No bootable device.\r\n', 'latin1'))
    expect(line).to.match(/No bootable device\.$/)
  })
})
