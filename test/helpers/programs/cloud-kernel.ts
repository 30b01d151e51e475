import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

/** Debian's cloud kernel, as `scripts/test/install-programs.mjs --cloud-kernel` unpacks it. */
const KERNEL = fileURLToPath(new URL('../../../node_modules/.cache/cloud-kernel', import.meta.url))
const BOOT_TIMEOUT_MS = 300_000

/** Loads the driver of every device, as udev does. Each round finds the devices behind those of the previous one. */
const LOAD_DRIVERS = `
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
depmod
for round in controllers transports drives; do
  for alias in $(cat /sys/bus/*/devices/*/modalias | sort -u); do modprobe -q "$alias"; done
done`

/** The drivers for storage and the power button, and the libraries that they need. */
const MODULES = 'drivers/acpi drivers/ata drivers/block drivers/cdrom drivers/input drivers/scsi drivers/virtio lib'

export interface Boot {
  /** QEMU's working directory, which also receives the initramfs. */
  readonly folder: string
  /** QEMU's arguments for the machine and its devices. */
  readonly hardware: readonly string[]
  /** BusyBox commands that run once the drivers are loaded. The machine switches off after them. */
  readonly script: string
}

/** Boots the kernel in QEMU without KVM, and returns the output of its serial console. Throws if QEMU fails. */
export async function bootCloudKernel({folder, hardware, script}: Boot): Promise<string> {
  const machine = '-nodefaults -display none -no-reboot -m 256 -serial stdio'.split(' ')
  const kernel = cloudKernelArguments(folder, script, 'console=ttyS0 quiet panic=-1')
  const qemu = spawn('qemu-system-x86_64', [...machine, ...kernel, ...hardware], {
    cwd: folder,
    timeout: BOOT_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  let output = ''
  for (const stream of [qemu.stdout, qemu.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))

  const [exitCode] = await once(qemu, 'close')
  if (exitCode !== 0) throw new Error(`QEMU failed: ${output}`)
  return output
}

/** Writes an initramfs that runs the script, and returns the arguments with which QEMU boots it from that folder. */
export function cloudKernelArguments(folder: string, script: string, commandLine: string): string[] {
  writeInitramfs(folder, script)
  // A synchronous scan has found all drives when modprobe returns, so an absent drive needs no waiting.
  return ['-kernel', `${KERNEL}/vmlinuz`, '-initrd', 'initramfs', '-append', `${commandLine} scsi_mod.scan=sync`]
}

function writeInitramfs(folder: string, script: string): void {
  const root = fs.mkdtempSync(path.join(folder, 'root-'))
  for (const name of ['bin', 'dev', 'proc', 'sys']) fs.mkdirSync(path.join(root, name))

  const init = ['#!/bin/busybox sh', '/bin/busybox --install -s /bin', LOAD_DRIVERS, script, 'poweroff -f']
  fs.writeFileSync(path.join(root, 'init'), init.join('\n'), {mode: 0o755})
  const steps = `
    cp "$(command -v busybox)" bin/
    (cd "$KERNEL" && for modules in ${MODULES}; do cp -r --parents lib/modules/*/kernel/$modules "$ROOT"; done)
    find . | busybox cpio -o -H newc > ../initramfs`
  execFileSync('sh', ['-ec', steps], {cwd: root, env: {...process.env, KERNEL, ROOT: root}, stdio: 'pipe'})
}
