import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {createInterface} from 'node:readline'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {SWITCHED_OFF, watchVm} from '../../src/domain/restore-test/vm-watch.js'
import type {Clock} from '../../src/domain/time/clock.js'
import {cloudKernelArguments} from '../helpers/programs/cloud-kernel.js'

const READ_DISK = 'dd if=/dev/vda of=/dev/null bs=1M count=12'
/** Switches off at the first event of an input device. Nobody types, so that is the power button. */
const AWAIT_BUTTON = `modprobe button; modprobe evdev
for device in /dev/input/event*; do (dd if=$device bs=24 count=1 && poweroff -f) & done; sleep 9999`
const PANIC = 'echo c > /proc/sysrq-trigger'
const clock = {now: () => Date.now(), sleep: (ms: number) => sleep(ms)} as Clock

describe('the verdict on a VM without agent and serial port, in real QEMU', function () {
  this.timeout('10m')
  let folder: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-button-'))
    fs.writeFileSync(path.join(folder, 'disk'), Buffer.alloc(16 * 2 ** 20))
  })

  afterEach(() => fs.rmSync(folder, {recursive: true}))

  /** Starts QEMU, and watches it through QMP as Proxmox VE does. Gives up after `maxPresses` ignored presses. */
  async function watch(system: readonly string[], maxPresses = Infinity) {
    const machine = '-nodefaults -display none -m 256 -qmp stdio -drive file=disk,format=raw,if=virtio'.split(' ')
    const qemu = spawn('qemu-system-x86_64', [...machine, ...system], {cwd: folder, stdio: ['pipe', 'pipe', 'inherit']})
    const closed = once(qemu, 'close')
    // QEMU may exit at any time after a press.
    qemu.stdin.on('error', () => {})
    const lines = createInterface(qemu.stdout)[Symbol.asyncIterator]()
    async function execute(command: string) {
      qemu.stdin.write(`${JSON.stringify({execute: command})}\n`)
      for (let line = await lines.next(); !line.done; line = await lines.next()) {
        const reply = JSON.parse(line.value)
        if ('return' in reply) return reply.return
      }

      return undefined
    }

    const end = new AbortController()
    let presses = 0
    const vm = {
      hasStopped: async () => qemu.exitCode !== null,
      readConsole: async () => '',
      readBytes: async () => (await execute('query-blockstats'))?.[0].stats.rd_bytes,
      async pressPowerButton() {
        const isPressed = (await execute('system_powerdown')) !== undefined
        // A stop between two presses is no evidence, so a system that should obey gets more time.
        await Promise.race([closed, sleep(maxPresses === Infinity ? 30_000 : 5000, undefined, {ref: false})])
        if (++presses === maxPresses) end.abort()
        if (!isPressed) return 'failed' as const
        return qemu.exitCode === null ? ('ignored' as const) : ('obeyed' as const)
      },
    }
    try {
      await execute('qmp_capabilities')
      const seen = await watchVm(vm, {clock, limitMs: 300_000, signal: end.signal, waitsForAgent: false})
      return {result: seen.isOk() ? seen.value : seen.error.message, presses}
    } finally {
      qemu.kill('SIGKILL')
      await closed
    }
  }

  it('a system that reacts to the power button has booted', async () => {
    const {result} = await watch(cloudKernelArguments(folder, `${READ_DISK}; ${AWAIT_BUTTON}`, 'quiet'))
    expect(result).to.equal(SWITCHED_OFF)
  })

  it('an empty disk fails', async () => {
    expect((await watch([])).result).to.contain('found nothing to boot')
  })

  it('a kernel panic gives no evidence', async () => {
    const system = cloudKernelArguments(folder, `${READ_DISK}; ${PANIC}`, 'quiet')
    expect(await watch(system, 2)).to.deep.equal({result: 'interrupted', presses: 2})
  })
})
