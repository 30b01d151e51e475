import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {localSink} from '../../../cli/process/local-file.js'
import {guestLabel, guestOnNode} from '../../../domain/guest.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {ScreenshotService} from '../../../services/shell/screenshot.js'

export default class VmScreenshot extends BaseCommand {
  static override summary = "Save a VM's screen as a PNG file."
  static override description = `The VM must be running, but needs no guest agent or network. The command sends no keys, so a sleeping display stays dark.

A VM with vga=none or vga=serial0 has no screen. Use "vm console" for a serial display.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> web --to web.png --force',
  ]
  static override args = {name: Args.string({description: 'Name or VMID of the VM.', required: true})}
  static override flags = {
    to: Flags.string({
      description: 'Destination file or directory, or - to write to stdout. Default: vm-VMID.png.',
      helpValue: 'FILE',
    }),
    force: Flags.boolean({description: 'Overwrite an existing file.'}),
  }

  override async run() {
    const {args, flags} = await this.parse(VmScreenshot)
    const isStdout = flags.to === '-'
    if (isStdout) this.checkStdout()

    const guests = await this.use(GuestService)
    const vm = await this.unwrap(guests.find('qemu', args.name))
    // The VM's name is untrusted text, so it stays out of the path.
    const {path, replacesFile, sink} = await this.unwrap(localSink(this.runtime, flags.to ?? '.', `vm-${vm.vmid}.png`))
    this.onClose(() => sink.discard())
    if (replacesFile && !flags.force) {
      this.fail('already-exists', `"${path}" already exists`, {
        hint: 'Choose another file with --to, or overwrite it with --force',
      })
    }

    const screenshots = await this.use(ScreenshotService)
    const {height, png, width} = await this.unwrap(screenshots.take(vm, {signal: this.signal}))
    await sink.write(png)
    await this.unwrap(sink.commit())
    const text = isStdout ? '' : `saved the screen of ${guestLabel(vm)} to ${path} (${width}x${height})`
    return this.present({...guestOnNode(vm), file: path, width, height}, {text})
  }

  private checkStdout(): void {
    if (this.format !== 'table') {
      this.fail('usage', `cannot print the picture and ${this.format} output to stdout`, {
        hint: 'Leave out --json, --jq and --output, or use --to FILE',
      })
    }

    if (this.runtime.stdout.isTTY) {
      this.fail('usage', 'cannot print a PNG file to a terminal', {hint: 'Redirect stdout, or use --to FILE'})
    }
  }
}
