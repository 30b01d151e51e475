import {err, ok, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {GuestInterface} from '../../domain/guest/address.js'
import type {AgentReplies, AgentCommand, AgentQuery, TrimmedPath} from '../../domain/shell/agent-answers.js'
import {bytesOf} from '../../domain/text/bytes.js'
import {failureFromAgent} from '../failure-from-request.js'
import {asFlag, asNumber, asText, record, records, requestAndParse, requestRecord, type Fields} from '../reply.js'
import {READERS, rowsOf, trimmedPaths} from './agent-answer.js'
import {GuestApi, type GuestRef} from './guest-api.js'

/** State of a command in a guest; `stdout` and `stderr` are set when it has ended. */
export interface CommandState {
  readonly exited: boolean
  readonly exitCode?: number
  /** Number of the signal that ended the command. */
  readonly signal?: number
  readonly stdout: Uint8Array
  readonly stderr: Uint8Array
  /** True if the output exceeded the agent's limit of 16 MiB. */
  readonly stdoutTruncated: boolean
  readonly stderrTruncated: boolean
}

interface FileContent {
  readonly bytes: Uint8Array
  /** True if the file is longer than what was read. */
  readonly truncated: boolean
}

/**
 * Sends a request to a guest agent. Proxmox VE returns agent errors with status 200, so they are converted to failures
 * here.
 */
function resultOf(what: string, send: () => Promise<unknown>): ResultAsync<unknown, Failure> {
  return requestAndParse(what, send, z.nullish(record)).andThen((answer) => {
    const refused = refusal.safeParse(answer?.result)
    return refused.success ? err(failureFromAgent(refused.data.error.desc, {what})) : ok(answer?.result)
  })
}

const refusal = z.object({error: z.object({desc: z.string()})})
const started = z.object({pid: z.union([z.number(), z.string()])})

/** The guest agent of a VM: `/nodes/{node}/qemu/{vmid}/agent/…` (docs/proxmox/guests.md, "Guest agent"). Requests contain only ASCII. */
export class AgentRepository extends GuestApi {
  query<Question extends AgentQuery>(vm: GuestRef, question: Question): ResultAsync<AgentReplies[Question], Failure> {
    const what = question.replace(/^get-/, '')
    return resultOf(`ask the agent of ${guestLabel(vm)} for ${what}`, () => this.agent(vm)[question].$get()).map(
      (result) => READERS[question](result),
    )
  }

  /** True if the VM's file systems are frozen; `POST …/fsfreeze-status`. */
  isFrozen(vm: GuestRef): ResultAsync<boolean, Failure> {
    return this.sendCommand(vm, 'fsfreeze-status').map((result) => result === 'frozen')
  }

  /** Discards unused blocks of the VM's file systems; `POST …/fstrim`. */
  trim(vm: GuestRef): ResultAsync<TrimmedPath[], Failure> {
    return this.sendCommand(vm, 'fstrim').map((result) => trimmedPaths(result))
  }

  /**
   * `POST …/agent/{order}`.
   * @returns the agent's reply: nothing, or after a freeze or thaw the number of file systems
   */
  sendCommand(vm: GuestRef, order: AgentCommand): ResultAsync<unknown, Failure> {
    return resultOf(`send ${order} to the agent of ${guestLabel(vm)}`, () => this.agent(vm)[order].$post())
  }

  /**
   * Starts a command; `POST …/exec`.
   * @param command program and arguments; before 8.0 as one text, each ended with NUL
   * @param input data for stdin, with one character per byte
   * @returns the process ID in the guest
   */
  start(vm: GuestRef, command: readonly string[] | string, input?: string): ResultAsync<number, Failure> {
    const body = {command, ...(input !== undefined && {'input-data': input})}
    return requestAndParse(
      `start a command in ${guestLabel(vm)}`,
      () => this.agent(vm).exec.$post(body as never),
      started,
    ).map(({pid}) => Number(pid))
  }

  /** `GET …/exec-status`. The agent reports the end of a command only once. */
  state(vm: GuestRef, pid: number): ResultAsync<CommandState, Failure> {
    return requestRecord(`read the status of process ${pid} in ${guestLabel(vm)}`, () =>
      this.agent(vm)['exec-status'].$get({pid}),
    ).map((row) => stateFrom(row))
  }

  /** The first 16 MiB of a file; `GET …/file-read`. */
  readFile(vm: GuestRef, file: string): ResultAsync<FileContent, Failure> {
    return requestRecord(`read ${file} in ${guestLabel(vm)}`, () => this.agent(vm)['file-read'].$get({file})).map(
      (row) => ({
        bytes: bytesOf(textOf(row.content)),
        truncated: asFlag(row.truncated),
      }),
    )
  }

  /**
   * Creates or replaces a file; `POST …/file-write`.
   * @param content in base64, at most 61440 characters
   */
  writeFile(vm: GuestRef, file: string, content: string): ResultAsync<void, Failure> {
    return requestAndParse(
      `write ${file} in ${guestLabel(vm)}`,
      () => this.agent(vm)['file-write'].$post({file, content, encode: false}),
      z.unknown(),
    ).map(() => {})
  }

  private agent(vm: GuestRef) {
    return this.at(vm).agent
  }
}

function stateFrom(row: Fields): CommandState {
  return defined({
    exited: asFlag(row.exited),
    exitCode: asNumber(row.exitcode),
    signal: asNumber(row.signal),
    stdout: bytesOf(textOf(row['out-data'])),
    stderr: bytesOf(textOf(row['err-data'])),
    stdoutTruncated: asFlag(row['out-truncated']),
    stderrTruncated: asFlag(row['err-truncated']),
  })
}

/** Converts command output to a string. The API can return numeric output as a number. */
function textOf(value: unknown): string {
  return asText(value) ?? ''
}

/** Network interfaces of a running guest, with their current addresses. */
export class AddressRepository extends GuestApi {
  /** Interfaces of a VM, from its guest agent; `GET …/agent/network-get-interfaces`. */
  ofVm(vm: GuestRef): ResultAsync<GuestInterface[], Failure> {
    return resultOf(`ask the agent of ${guestLabel(vm)} for its addresses`, () =>
      this.at(vm).agent['network-get-interfaces'].$get(),
    ).map((result) => rowsOf(result).map((row) => interfaceFrom(row, addressesOf(row))))
  }

  /** Interfaces of a container, from its node; empty if it is stopped. Since 8.1; `GET …/interfaces`. */
  ofContainer(container: GuestRef): ResultAsync<GuestInterface[], Failure> {
    return requestAndParse(
      `read the addresses of ${guestLabel(container)}`,
      () => this.api.nodes.$(container.node).lxc.$(container.vmid).interfaces.$get(),
      z.nullish(records),
    ).map((rows) =>
      (rows ?? []).map((row) => {
        // `inet` and `inet6` contain one address each. Newer releases also return a list with all of them.
        const all = addressesOf(row)
        const single = [asText(row.inet), asText(row.inet6)].filter((address) => address !== undefined)
        return interfaceFrom(row, all.length > 0 ? all : single)
      }),
    )
  }
}

function interfaceFrom(row: Fields, addresses: readonly string[]): GuestInterface {
  const mac = asText(row['hardware-address']) ?? asText(row.hwaddr)
  return {name: asText(row.name) ?? '', ...(mac !== undefined && {mac: mac.toUpperCase()}), addresses}
}

function addressesOf(row: Fields): string[] {
  const addresses: string[] = []
  for (const entry of rowsOf(row['ip-addresses'])) {
    const address = asText(entry['ip-address'])
    const prefix = asNumber(entry.prefix)
    if (address !== undefined) addresses.push(prefix === undefined ? address : `${address}/${prefix}`)
  }

  return addresses
}
