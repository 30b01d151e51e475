import path from 'node:path'
import {Flags} from '@oclif/core'
import {failure} from '../../domain/failure.js'
import {Secret} from '../../domain/text/secret.js'
import {CommandError} from '../command-error.js'
import {ConfigurationCommand} from '../context/configuration-command.js'

export const simulatorFlags = {
  name: Flags.string({
    default: 'simulator',
    description: 'Name of the simulator. Use different names to run several simulators at once.',
    env: 'HOMELAB_SIMULATOR',
    helpValue: 'NAME',
  }),
}

/** The simulator's clock speed: a factor such as `20` or `0.5`, `instant`, or `stepped`. */
export const speedFlag = Flags.custom<number | 'instant' | 'stepped'>({
  helpValue: 'FACTOR|instant|stepped',
  async parse(text) {
    const factor = Number(text)
    if (text === 'instant' || text === 'stepped') return text
    if (text.trim() !== '' && factor > 0 && factor <= 100_000) return factor

    throw new CommandError(
      failure('usage', `--speed: invalid value "${text}"`, {hint: 'use a factor, e.g. 10, or instant or stepped'}),
    )
  },
})

export interface SimulatorRow {
  readonly name: string
  readonly status: 'crashed' | 'running' | 'stopped'
  readonly url: string
  readonly fingerprint: string
  /** Absent if it is not running. */
  readonly pid?: number
  /** Name of the context for the simulator. */
  readonly context?: string
  readonly tokenId: string
  readonly fixture: string
  readonly pveVersion: string
  /** URLs of the running nodes. */
  readonly nodes: Readonly<Record<string, string>>
  /** True if it continues with the state of the previous run. */
  readonly resumed: boolean
}

type SimulatorFacts = Omit<SimulatorRow, 'context' | 'nodes' | 'status'> & {
  readonly urls: SimulatorRow['nodes']
}

/** Base of commands for simulators, and manages their contexts. */
export abstract class SimulatorCommand<R extends object> extends ConfigurationCommand<R> {
  protected async simulatorRow(facts: SimulatorFacts, status: SimulatorRow['status']): Promise<SimulatorRow> {
    const {name, url, fingerprint, pid, tokenId, fixture, pveVersion, resumed} = facts
    const context = await this.contextOf(name)
    return {
      name,
      status,
      url,
      fingerprint,
      ...(status === 'running' && pid !== undefined && {pid}),
      ...(context !== undefined && {context: name}),
      tokenId,
      fixture,
      pveVersion,
      nodes: facts.urls,
      resumed,
    }
  }

  /** Makes paths absolute: the simulator runs in another folder. */
  protected fixtureName(given: string | undefined): string | undefined {
    if (given === undefined || !/[/\\.]/.test(given)) return given
    return path.resolve(this.runtime.cwd, given)
  }

  /** Refuses a name that belongs to a context of another cluster. */
  protected async checkContextName(name: string): Promise<void> {
    const {contexts} = await this.unwrap(this.configuration())
    const existing = Object.hasOwn(contexts, name) ? contexts[name] : undefined
    if (existing === undefined || existing.endpoints.every((endpoint) => isLoopback(endpoint))) return

    this.fail(
      failure('already-exists', `context ${name} already exists for another cluster`, {
        hint: 'use another --name, or --no-context',
      }),
    )
  }

  /** Adds or updates the context. It becomes the current one only if there is no other. */
  protected async keepContext({name, url, fingerprint, tokenId}: SimulatorFacts, secret: string): Promise<void> {
    await this.addContext(
      {
        name,
        endpoints: [url],
        fingerprint,
        login: {kind: 'token', id: tokenId, secret: {kind: 'value', value: new Secret(secret)}},
      },
      {replace: true, use: false},
    )
  }

  protected async hasContext(name: string): Promise<boolean> {
    return (await this.contextOf(name)) !== undefined
  }

  /** Removes the simulator's context. A context of the same name for another cluster is kept. */
  protected async removeContextOf(name: string): Promise<void> {
    const context = await this.contextOf(name)
    if (context) await this.dropContext(context)
  }

  private async contextOf(name: string) {
    const {contexts} = await this.unwrap(this.configuration())
    const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined
    const isOurs = context?.file !== undefined && context.endpoints.every((endpoint) => isLoopback(endpoint))
    return isOurs ? this.storedContext(name) : undefined
  }
}

const isLoopback = (endpoint: string): boolean => /^127\./.test(new URL(endpoint).hostname)
