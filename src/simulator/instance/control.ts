import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {jsonOf} from '../../domain/unknown-value.js'
import {sameText} from '../access/secrets.js'
import {FaultError, type FaultSpec} from '../faults/fault.js'

/** A command for a running simulator, sent by the same user on the same computer. */
export type ControlRequest =
  | {readonly action: 'advance'; readonly seconds: number}
  | {readonly action: 'fault-add'; readonly spec: FaultSpec}
  | {readonly action: 'fault-clear'; readonly id?: string}
  | {readonly action: 'fault-list'}
  | {readonly action: 'reset'; readonly fixture?: string}
  | {readonly action: 'status'}
  | {readonly action: 'stop'}

/** Result of a command, or why it failed. */
export type ControlReply = ControlRefusal | ControlSuccess

interface ControlRefusal {
  readonly ok: false
  readonly message: string
  /** Absent for unexpected errors. */
  readonly kind?: FaultError['kind']
}

export interface ControlSuccess {
  readonly ok: true
  readonly [key: string]: unknown
}

/** Port and key for sending commands to a simulator. */
interface ControlAddress {
  readonly port: number
  readonly key: string
}

const HOST = '127.0.0.1'

/** Accepts commands on a separate loopback port. They work independently of the simulated API with its tokens, certificates and faults. */
export async function openControl(
  key: string,
  handle: (request: ControlRequest) => Promise<ControlReply>,
): Promise<{port: number; close(): void}> {
  const server = http.createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      const answer = (status: number, reply: ControlReply): void => {
        response.writeHead(status, {'Content-Type': 'application/json', Connection: 'close'}).end(JSON.stringify(reply))
      }

      if (!sameText(request.headers.authorization ?? '', `Bearer ${key}`)) {
        answer(401, {ok: false, message: 'not the key of this simulator'})
        return
      }

      const parse = async (): Promise<ControlReply> =>
        handle(JSON.parse(Buffer.concat(chunks).toString()) as ControlRequest)
      parse().then(
        (reply) => answer(200, reply),
        (error: unknown) => answer(500, refusal(error)),
      )
    })
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(0, HOST, resolve)
  })
  return {port: (server.address() as AddressInfo).port, close: () => server.close()}
}

function refusal(error: unknown): ControlRefusal {
  const message = error instanceof Error ? error.message : String(error)
  return {ok: false, message, ...(error instanceof FaultError && {kind: error.kind})}
}

/** The reply to a command, or why there is none. `refused`: no process listens on the port; `silent`: a process listens, but does not reply. */
type ControlOutcome = ControlReply | 'refused' | 'silent'

/** Sends a command to a simulator. */
export function askControl(
  address: ControlAddress,
  command: ControlRequest,
  timeoutMs = 30_000,
): Promise<ControlOutcome> {
  return new Promise((resolve) => {
    const request = http.request(
      {
        host: HOST,
        port: address.port,
        method: 'POST',
        agent: false,
        timeout: timeoutMs,
        headers: {Authorization: `Bearer ${address.key}`, 'Content-Type': 'application/json'},
      },
      (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('end', () => resolve(parseReply(Buffer.concat(chunks).toString())))
        response.on('error', () => resolve('refused'))
      },
    )
    request.on('timeout', () => {
      resolve('silent')
      request.destroy()
    })
    request.on('error', () => resolve('refused'))
    request.end(JSON.stringify(command))
  })
}

function parseReply(text: string): ControlOutcome {
  const reply = jsonOf(text) as ControlReply | null | undefined
  return typeof reply?.ok === 'boolean' ? reply : 'refused'
}
