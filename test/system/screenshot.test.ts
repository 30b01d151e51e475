import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {inflateSync} from 'node:zlib'
import {expect} from 'chai'
import sinon from 'sinon'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

/** Machine code that fills the upper half of the screen with red and the lower half with blue. */
const PAINT = {
  text: [
    'b401 b90020 cd10', // Hide the cursor.
    'b800b8 8ec0 31ff', // Point ES:DI at the text buffer.
    'b82040 b9c003 f3ab', // Write 12 rows of red spaces.
    'b82010 b91004 f3ab', // Write 13 rows of blue spaces.
  ],
  graphics: [
    'b81300 cd10', // Select mode 13h.
    'b800a0 8ec0 31ff', // Point ES:DI at the frame buffer.
    'b004 b90078 f3aa', // Write 96 red rows.
    'b001 b90082 f3aa', // Write 104 blue rows.
  ],
}
const RED_ROWS = 192
/** Writes one byte to QEMU's debug console, and halts. */
const REPORT_AND_HALT = 'e6e9 fa f4'

describe('screenshots of real QEMU', () => {
  let cluster: TestCluster
  let folder: string
  let qemu: ChildProcess

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-vnc-'))
    cluster = await startCluster({pveVersion: '8.4'})
    // The simulator answers the API requests, and connects the websocket to QEMU.
    sinon.stub(cluster.simulator.world.consoles.ports, 'connect').callsFake(() => net.connect(path.join(folder, 'vnc')))
  })

  afterEach(async () => {
    sinon.restore()
    await cluster.stop()
    if (qemu.kill()) await once(qemu, 'exit')

    fs.rmSync(folder, {recursive: true})
  })

  async function boot(code: readonly string[], password: string): Promise<void> {
    const disk = Buffer.alloc(1024 * 1024)
    disk.write([...code, REPORT_AND_HALT].join('').replaceAll(' ', ''), 'hex')
    disk.write('55aa', 510, 'hex')
    fs.writeFileSync(path.join(folder, 'disk'), disk)
    const machine = '-nodefaults -m 16 -vga std -drive file=disk,format=raw -debugcon stdio'
    const vnc = `-object secret,id=vnc,data=${password} -vnc unix:vnc,password-secret=vnc`
    qemu = spawn('qemu-system-x86_64', `${machine} ${vnc}`.split(' '), {cwd: folder, stdio: ['pipe', 'pipe', 'ignore']})
    await once(qemu.stdout!, 'data')
  }

  /** VNC uses eight characters of the ticket, which starts with the time. */
  const ticketPassword = (): string => `PVEVNC:${cluster.simulator.world.clock.now().toString(16)}`.slice(0, 8)
  const screenshot = () => cluster.run(['proxmox', 'vm', 'screenshot', 'db', '--to', folder])

  for (const [mode, width] of [
    ['text', 720],
    ['graphics', 640],
  ] as const) {
    it(`a screenshot of QEMU in ${mode} mode has every pixel that the guest drew @smoke`, async () => {
      await boot(PAINT[mode], ticketPassword())
      const {exitCode, stderr} = await screenshot()
      expect(exitCode, stderr).to.equal(0)

      const png = fs.readFileSync(path.join(folder, 'vm-100.png'))
      expect([png.readUInt32BE(16), png.readUInt32BE(20)]).to.deep.equal([width, 400])
      const rows = inflateSync(png.subarray(png.indexOf('IDAT') + 4))
      const rowBytes = 1 + width * 3
      for (let y = 0; y < 400; y++) {
        const color = y < RED_ROWS ? 'a80000' : '0000a8'
        expect(rows.toString('hex', y * rowBytes, (y + 1) * rowBytes), `row ${y}`).to.equal(`00${color.repeat(width)}`)
      }
    })
  }

  it('a password that QEMU rejects is reported, and leaves no file', async () => {
    await boot([], 'other')
    expect((await screenshot()).stderr).to.contain('rejected the VNC password')
    expect(fs.readdirSync(folder)).to.have.members(['disk', 'vnc'])
  })
})
