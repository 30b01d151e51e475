import {spawn, type ChildProcess} from 'node:child_process'
import {createHash} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'

const USER = 'root'
export const PASSWORD = 'c0rrect <horse> & "battery"'

/** `scripts/test/install-programs.mjs` builds it. */
function program(): string {
  const hash = createHash('sha256').update(fs.readFileSync(new URL('main.go', import.meta.url)))
  const name = `esxi-simulator-${hash.digest('hex').slice(0, 12)}`
  return fileURLToPath(new URL(`../../../node_modules/.cache/${name}`, import.meta.url))
}

export const escapeXml = (value: string): string => value.replaceAll(/[&<>"]/g, (char) => `&#${char.codePointAt(0)};`)

/** Returns the texts of all elements with this name. The tests do not use the XML code of the driver. */
export function elements(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}(?: [^>]*)?>([^<]*)</${name}>`, 'g'))].map(([, value]) =>
    value!.replaceAll(/&#(\d+);/g, (_, code) => String.fromCodePoint(Number(code))).replaceAll('&amp;', '&'),
  )
}

export function envelope(body: string): string {
  const namespaces = `xmlns:soapenv="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"`
  return `<?xml version="1.0" encoding="UTF-8"?><soapenv:Envelope ${namespaces}><soapenv:Body>${body}</soapenv:Body></soapenv:Envelope>`
}

export interface Reply {
  readonly status: number
  readonly body: string
  readonly cookie?: string | undefined
}

/** VMware's simulator from govmomi, with a login of its own for the tests. */
export class Simulator {
  /** The folders of the datastores, by name. */
  readonly datastores = new Map<string, string>()
  private readonly agent = new http.Agent({keepAlive: true})
  #cookie = ''

  private constructor(
    private readonly child: ChildProcess,
    private readonly folder: string,
    readonly port: number,
  ) {}

  static async start(parent = os.tmpdir()): Promise<Simulator> {
    const folder = fs.mkdtempSync(path.join(parent, 'homelab-esxi-'))
    const env = {TMPDIR: folder, ESXI_USER: USER, ESXI_PASSWORD: PASSWORD}
    const child = spawn(program(), [], {env, stdio: ['pipe', 'pipe', 'ignore']})
    await once(child, 'spawn')
    const [address] = await once(child.stdout, 'data')
    const simulator = new Simulator(child, folder, Number(String(address).split(':')[1]))
    const login = `<userName>${USER}</userName><password>${escapeXml(PASSWORD)}</password>`
    const body = envelope(`<Login xmlns="urn:vim25"><_this type="SessionManager">ha-sessionmgr</_this>${login}</Login>`)
    simulator.#cookie = (await simulator.post(body, '')).cookie!
    for (const entry of fs.readdirSync(folder)) {
      simulator.datastores.set(/LocalDS_\d/.exec(entry)![0], path.join(folder, entry))
    }

    return simulator
  }

  async post(body: string, cookie: string): Promise<Reply> {
    const options = {host: '127.0.0.1', port: this.port, method: 'POST', path: '/sdk', agent: this.agent}
    const request = http.request({...options, headers: {Cookie: cookie, 'Content-Type': 'text/xml'}}).end(body)
    const [response] = (await once(request, 'response')) as [http.IncomingMessage]
    const renewed = response.headers['set-cookie']?.[0]?.split(';')[0]
    return {status: response.statusCode!, body: await text(response), cookie: renewed}
  }

  async call(method: string, type: string, id: string, parameters = '', cookie = this.#cookie): Promise<string> {
    const call = `<${method} xmlns="urn:vim25"><_this type="${type}">${id}</_this>${parameters}</${method}>`
    const {body, status} = await this.post(envelope(call), cookie)
    if (status !== 200) throw new Error(`${method}: ${body}`)
    return body
  }

  property(type: string, id: string, name: string): Promise<string> {
    const spec = `<propSet><type>${type}</type><pathSet>${name}</pathSet></propSet><objectSet><obj type="${type}">${id}</obj></objectSet>`
    return this.call('RetrieveProperties', 'PropertyCollector', 'ha-property-collector', `<specSet>${spec}</specSet>`)
  }

  /** Returns the result of the task in a response, or undefined if it has failed. The simulator finishes tasks at once. */
  async resultOf(response: string): Promise<string | undefined> {
    const [task] = elements(response, 'returnval')
    const info = task === undefined ? '' : await this.property('Task', task, 'info')
    return elements(info, 'state')[0] === 'success' ? (elements(info, 'result')[0] ?? '') : undefined
  }

  async stop(): Promise<void> {
    this.agent.destroy()
    this.child.kill('SIGKILL')
    await once(this.child, 'close')
    fs.rmSync(this.folder, {recursive: true, force: true})
  }
}
