import {err, ok, type Result} from 'neverthrow'
import type * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import {redact} from '../../domain/text/redact.js'
import type {Plugin} from '../programs/plugin.js'
import type {Programs} from '../programs/program.js'
import type {Message} from '../settings/notification.js'
import type {Channel, ReadSecret} from '../settings/settings.js'
import {notSent, reach} from './post.js'

/** A setting with a secret. The autopilot file contains its value, or the file, command or variable to read it from. */
export interface SecretSetting<Required extends boolean = boolean> {
  readonly secret: string
  readonly required: Required
}

export type ChannelSettings = Readonly<Record<string, SecretSetting | z.ZodMiniType>>

/** The settings as passed to `send`, with secrets as text. */
type Values<S extends ChannelSettings> = {
  readonly [K in keyof S]: S[K] extends SecretSetting<infer Required>
    ? Required extends true
      ? string
      : string | undefined
    : S[K] extends z.ZodMiniType
      ? z.output<S[K]>
      : never
}

export interface Means {
  readonly programs: Programs
  /** Only for channels with the setting `plugin`. */
  readonly plugin?: Plugin
}

/** One way to send messages, e.g. by email. Each kind has its own file with its settings, the format of its messages, and the request. */
export interface ChannelKind {
  /** The `type` of the channel in the autopilot file. */
  readonly type: string
  /** Explains the type in editors and in the reference. */
  readonly description: string
  readonly settings: ChannelSettings
  /**
   * Tries once to send a message. Fails with `outcome-unknown` if it may have arrived although the server did not answer, and with
   * `refused` if the server does not accept its text.
   */
  send(settings: Readonly<Record<string, unknown>>, message: Message, means: Means): PromiseLike<Result<void, Failure>>
  /** Connects and logs in without sending anything. By default, only the server of `url` is tried. */
  check?(settings: Readonly<Record<string, unknown>>): PromiseLike<Result<void, Failure>>
}

/** @param description explains the secret in editors */
export function secret(description: string): SecretSetting<false> {
  return {secret: description, required: false}
}

export function requiredSecret(description: string): SecretSetting<true> {
  return {secret: description, required: true}
}

export function isSecret(setting: SecretSetting | z.ZodMiniType): setting is SecretSetting {
  return 'secret' in setting
}

/** Defines a kind of channel. The types of its settings follow from its schema. */
export function channelKind<S extends ChannelSettings>(kind: {
  readonly type: string
  readonly description: string
  readonly settings: S
  send(settings: Values<S>, message: Message, means: Means): PromiseLike<Result<void, Failure>>
  check?(settings: Values<S>): PromiseLike<Result<void, Failure>>
}): ChannelKind {
  return kind
}

/** Creates a channel of the autopilot file. Its secrets are read again for each message, and removed from the messages of failures. */
export function newChannel(
  kind: ChannelKind,
  {on, name, plugin}: Pick<Channel, 'name' | 'on' | 'plugin'>,
  settings: Readonly<Record<string, unknown>>,
  secrets: Readonly<Record<string, ReadSecret>>,
): Channel {
  const read = async (): Promise<Result<Record<string, string>, Failure>> => {
    const values: Record<string, string> = {}
    for (const [key, readSecret] of Object.entries(secrets)) {
      const value = await readSecret()
      if (value.isErr()) return err(value.error)
      values[key] = value.value.reveal()
    }

    return ok(values)
  }
  const use = async (
    work: (all: Readonly<Record<string, unknown>>) => PromiseLike<Result<void, Failure>>,
  ): Promise<Result<void, Failure>> => {
    const values = await read()
    if (values.isErr()) return err(values.error)
    const done = await attempt(async () => work({...settings, ...values.value}))
    return done.mapErr((failed) => ({...failed, message: redact(failed.message, Object.values(values.value))}))
  }
  return {
    name,
    on,
    type: kind.type,
    ...(plugin && {plugin}),
    check: () =>
      use(
        async (all) => kind.check?.(all) ?? (typeof all['url'] === 'string' ? reach(all['url'], all) : ok(undefined)),
      ),
    send: (message, programs) => use((all) => kind.send(all, message, {programs, ...(plugin && {plugin})})),
  }
}

/** Settings that make a channel throw must not keep the others from sending. */
async function attempt(work: () => Promise<Result<void, Failure>>): Promise<Result<void, Failure>> {
  try {
    return await work()
  } catch (error) {
    return err(notSent(false, (error as Error).message))
  }
}
