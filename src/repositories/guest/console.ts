import {okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {Bitmap} from '../../domain/shell/png.js'
import type {Terminal} from '../../domain/shell/terminal.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {Secret} from '../../domain/text/secret.js'
import type {TerminalAddress, TerminalOptions} from '../../proxmox/console/terminal.js'
import {failureFromRequest} from '../failure-from-request.js'
import {asNumber, asText, requestRecord} from '../reply.js'
import {Repository} from '../repository.js'
import type {GuestRef} from './guest-api.js'

/** A console on the server, which waits ten seconds for a client. */
export interface WaitingConsole {
  /** `the console of web (VM 101)`, for messages. */
  readonly what: string
  readonly upid: string
  /** `user@realm` or `user@realm!token`. */
  readonly user: string
  /** URL of the same console in the web interface. */
  readonly webUrl?: string
  readonly address: TerminalAddress
  /** The VNC password of a screen. Older servers use the ticket instead. */
  readonly password?: Secret
}

type JoinOptions = Pick<TerminalOptions, 'onOutput' | 'signal'>

/** `…/termproxy` or `…/vncproxy`, then `…/vncwebsocket` at the same endpoint (docs/proxmox/api.md, "Consoles"). */
export class ConsoleRepository extends Repository<'captureScreen' | 'endpoints' | 'joinTerminal'> {
  /** @param serial serial port, if the VM has several: `serial1` */
  openGuest(guest: GuestRef, serial?: string): ResultAsync<WaitingConsole, Failure> {
    const node = this.api.nodes.$(guest.node)
    const path = `/nodes/${guest.node}/${guest.type}/${guest.vmid}`
    return this.open(`the console of ${guestLabel(guest)}`, path, () =>
      guest.type === 'lxc'
        ? node.lxc.$(guest.vmid).termproxy.$post()
        : node.qemu.$(guest.vmid).termproxy.$post(serial === undefined ? {} : {serial: serial as 'serial0'}),
    ).map((waiting) => ({...waiting, webUrl: this.webUrl(guest)}))
  }

  /** URL of the console in the web interface, which uses the browser's login. A VM's console shows its screen. */
  webUrl({name = '', node, type, vmid}: GuestRef & {readonly name?: string}): string {
    const [console, viewer] = type === 'lxc' ? ['lxc', 'xtermjs'] : ['kvm', 'novnc']
    return this.address({console, [viewer]: '1', vmid: String(vmid), vmname: name, node})
  }

  /** URL of the web interface with the guest selected. pve-manager's StateProvider.js defines the fragment. */
  guestPageUrl({type, vmid}: GuestRef): string {
    return `${this.connection.endpoints.current?.url ?? ''}/#v1:0:=${encodeURIComponent(`${type}/${vmid}`)}`
  }

  openNode(node: string): ResultAsync<WaitingConsole, Failure> {
    return this.open(`the shell of node ${node}`, `/nodes/${node}`, () =>
      this.api.nodes.$(node).termproxy.$post(),
    ).mapErr((failed) => {
      const webUrl = this.address({console: 'shell', xtermjs: '1', vmid: '0', node})
      return failed.kind === 'permission'
        ? {...failed, hint: sentences(failed.hint, `Or open it in the web interface: ${webUrl}`)}
        : failed
    })
  }

  /** @returns undefined if the console ended instead of accepting its ticket */
  join({address, what}: WaitingConsole, options: JoinOptions): ResultAsync<Terminal | undefined, Failure> {
    return this.connection
      .joinTerminal(address, options)
      .mapErr((error) => failureFromRequest(error, {what: `join ${what}`}))
  }

  /** Reads the screen of a running VM over VNC (docs/proxmox/api.md, "Screens"). */
  captureScreen(vm: GuestRef, signal?: AbortSignal): ResultAsync<Bitmap, Failure> {
    const what = `the screen of ${guestLabel(vm)}`
    const send = () => this.api.nodes.$(vm.node).qemu.$(vm.vmid).vncproxy.$post({websocket: true})
    const opened = this.open(what, `/nodes/${vm.node}/qemu/${vm.vmid}`, send)
    const {connection} = this

    return safeTry(async function* () {
      const {address, password, upid} = yield* opened
      const captured = yield* connection
        .captureScreen(address, {password: password ?? address.ticket, signal})
        .mapErr((error) => failureFromRequest(error, {what: `read ${what}`}))

      return captured.mapErr(({kind, message}): Failure => ({
        kind,
        message: `Cannot read ${what}: ${message}`,
        hint: prose`Try again, or see the console's log: ${homelab`proxmox task log ${upid}`}`,
      }))
    })
  }

  private address(query: Readonly<Record<string, string>>): string {
    return `${this.connection.endpoints.current?.url ?? ''}/?${new URLSearchParams(query)}`
  }

  private open(what: string, path: string, send: () => Promise<unknown>): ResultAsync<WaitingConsole, Failure> {
    return requestRecord(`open ${what}`, send).andThen((row) => {
      const [port, ticket, upid, user] = [asNumber(row.port), asText(row.ticket), asText(row.upid), asText(row.user)]
      // No other request was sent in between, so the current endpoint is the one that started the terminal.
      const endpoint = this.connection.endpoints.current?.url
      if (
        port === undefined ||
        ticket === undefined ||
        upid === undefined ||
        user === undefined ||
        endpoint === undefined
      ) {
        return failAsync('protocol-error', `Cannot open ${what}: the server's answer contains no terminal`)
      }

      const address = {endpoint, path, port, user, ticket: new Secret(ticket)}
      const password = asText(row.password)
      return okAsync({what, upid, user, address, ...(password !== undefined && {password: new Secret(password)})})
    })
  }
}
