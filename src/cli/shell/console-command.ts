import {Args, Flags} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {nameOfEscapeKey, parseEscapeKey} from '../../domain/shell/terminal.js'
import type {WaitingConsole} from '../../repositories/guest/console.js'
import {WebPageService} from '../../services/guest/web-pages.js'
import {GuestService} from '../../services/lookup/guests.js'
import {ConsoleService, type ConsoleEnd, type ConsoleStreams} from '../../services/shell/console.js'
import {BaseCommand} from '../base-command.js'
import {CommandError} from '../command-error.js'
import {durationFlag} from '../flags.js'
import type {GlobalFlags} from '../global-flags.js'
import type {FlagValues} from '../list-command.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import {processStreams} from '../process/raw-streams.js'
import type {RawStreams} from '../process/runtime.js'
import {openWebPage, type WebPage} from '../web-page.js'

const DEFAULT_LINGER_MS = 2000

const consoleFlags = {
  escape: Flags.custom<number | undefined>({
    helpValue: 'KEY',
    parse: async (text, _context, flag) =>
      parseEscapeKey(text).match(
        (byte) => byte,
        (failed) => {
          throw new CommandError({...failed, message: `--${flag.name}: ${failed.message}`})
        },
      ),
  })({
    default: async () => 0x1d,
    defaultHelp: async () => 'ctrl-]',
    description:
      'Key that disconnects from the console: ctrl- followed by a letter or one of ] [ \\ ^ _. Use "none" to disable it.',
    env: 'HOMELAB_ESCAPE',
  }),
  stdin: Flags.boolean({
    description: 'Send stdin to the console, and disconnect when the input ends.',
  }),
  linger: durationFlag({
    dependsOn: ['stdin'],
    description: 'With --stdin, disconnect once the console has been silent for this long. Default: 2s.',
  }),
}

type ConsoleFlags = FlagValues<typeof consoleFlags>

/** Result of a console session. */
export interface ConsoleReport {
  readonly console: string
  readonly end: ConsoleEnd
}

const END_MESSAGES: Readonly<Record<ConsoleEnd, string>> = {
  closed: 'ended',
  detached: 'disconnected; its programs keep running',
  'input-ended': 'disconnected at the end of the input',
}

/** Connects the terminal to the console of a guest or node. stdout contains only the console's output. */
export abstract class ConsoleCommand extends BaseCommand<ConsoleReport | WebPage> {
  // oclif stops collecting inherited statics at the first class that does not define them.
  static override flags: typeof consoleFlags = consoleFlags

  /** Hint for users who see an empty screen. */
  protected readonly advice: string | undefined = undefined
  /** True if the console starts a new shell, whose prompt piped input must wait for. */
  protected readonly startsShell: boolean = false

  /**
   * Connects the terminal to a console until the session ends.
   * @param open opens the console for the arguments
   */
  protected async runSession(
    flags: ConsoleFlags,
    open: (service: ConsoleService) => PromiseLike<Result<WaitingConsole, Failure>>,
  ): Promise<ConsoleReport> {
    const streams = this.runtime.rawStreams?.() ?? processStreams(this.runtime.platform)
    this.requireTerminal(streams, flags)
    const service = await this.use(ConsoleService)
    const waiting = await this.unwrap(open(service))
    const escape = flags.stdin ? undefined : flags.escape
    const end = await this.unwrap(
      service.attach(waiting, this.consoleStreams(streams, waiting, escape, flags.stdin), {
        escape,
        lingerMs: flags.stdin ? (flags.linger ?? DEFAULT_LINGER_MS) : 0,
        awaitsShell: flags.stdin && this.startsShell,
        signal: this.signal,
      }),
    )
    this.note(`${waiting.what}: ${END_MESSAGES[end]}`)
    return this.present({console: waiting.what, end}, {text: ''})
  }

  private requireTerminal(streams: RawStreams, flags: ConsoleFlags): void {
    if (this.format !== 'table') {
      this.fail('usage', 'a console cannot print JSON or other formats', {
        hint: 'leave out --json, --jq and --output',
      })
    }

    if (flags.stdin) return
    if (streams.isTerminal && !this.globals['no-input']) return

    const why = this.globals['no-input'] ? '--no-input is set' : 'stdin is redirected'
    this.fail('usage', `a console needs a terminal: ${why}`, {
      hint: 'Run it in a terminal, or send piped input with --stdin',
    })
  }

  private consoleStreams(
    streams: RawStreams,
    {what}: WaitingConsole,
    escape: number | undefined,
    piped: boolean,
  ): ConsoleStreams {
    return {
      begin: () => {
        this.progress.stop()
        const restore = piped ? undefined : streams.raw()
        const leave = escape === undefined ? '' : `. Disconnect with ${nameOfEscapeKey(escape)}`
        const text = `connected to ${what}${leave}${this.advice === undefined ? '' : `. ${this.advice}`}`
        for (const line of wrapProse(text, terminalWidth(this.runtime.stderr)).split('\n')) {
          this.note(line)
          // In raw mode, the cursor must be moved to the first column.
          if (restore !== undefined && !this.globals.quiet) this.runtime.stderr.write('\r')
        }

        if (restore === undefined) return () => {}
        return () => {
          restore()
          // Start the next message on a new line.
          this.runtime.stderr.write('\n')
        }
      },
      onInput: (take) => streams.onInput(take),
      write: (bytes) => streams.write(bytes),
      size: () => streams.size(),
      onResize: (changed) => streams.onResize(changed),
    }
  }
}

const guestConsoleFlags = {
  ...consoleFlags,
  web: Flags.boolean({
    description: "Open the console in the Proxmox VE web UI, and print the address. It shows a VM's graphical screen.",
    exclusive: ['stdin'],
  }),
}

export const vmConsoleFlags = {
  ...guestConsoleFlags,
  serial: Flags.option({options: ['serial0', 'serial1', 'serial2', 'serial3'] as const})({
    description: "Serial port to connect to. Default: the port used as the VM's display, or the first one.",
    exclusive: ['web'],
  }),
}

type GuestConsoleFlags = FlagValues<typeof guestConsoleFlags> & Partial<FlagValues<typeof vmConsoleFlags>>

/** Opens the console of a guest. */
export abstract class GuestConsoleCommand extends ConsoleCommand {
  static override args = {name: Args.string({description: 'Name or VMID of the guest.', required: true})}
  static override flags = guestConsoleFlags

  override async run(): Promise<ConsoleReport | WebPage> {
    const {args, flags} = await this.parse<GuestConsoleFlags, GlobalFlags, {name: string}>()
    if (flags.web) {
      const pages = await this.use(WebPageService)
      return openWebPage(this, await this.unwrap(pages.consoleUrl(this.guestType, args.name)))
    }

    return this.runSession(flags, async (service) => {
      const guests = await this.use(GuestService)
      const guest = await this.unwrap(guests.find(this.guestType, args.name))
      return service.openGuest(guest, flags.serial)
    })
  }
}
