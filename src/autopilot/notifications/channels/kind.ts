import {err, ok, type Result} from 'neverthrow'
import type * as z from 'zod/mini'
import {withoutSecrets, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {redact} from '../../../domain/text/redact.js'
import type {Plugin} from '../../core/programs/plugin.js'
import type {Programs} from '../../core/programs/program.js'
import type {Message} from '../../core/settings/notification.js'
import type {Audience, Channel, ReadSecret} from '../../core/settings/settings.js'
import {deliveryFailure, testConnection} from './post.js'

/**
 * A channel setting that is a secret. The config file contains either the value, or a file, command or environment
 * variable that provides it.
 */
interface SecretSetting<Required extends boolean = boolean> {
  readonly secret: string
  readonly required: Required
}

export type ChannelSettings = Readonly<Record<string, SecretSetting | z.ZodMiniType>>

/** The settings of a notification channel as `send` receives them, with secrets resolved to strings. */
type Values<S extends ChannelSettings> = {
  readonly [K in keyof S]: S[K] extends SecretSetting<infer Required>
    ? Required extends true
      ? string
      : string | undefined
    : S[K] extends z.ZodMiniType
      ? z.output<S[K]>
      : never
}

interface ChannelContext {
  readonly programs: Programs
  /** The plugin to run. Set only for channels of type `plugin`. */
  readonly plugin?: Plugin
  readonly audience?: Audience | undefined
}

/**
 * A type of notification channel, such as email or ntfy. Each type has one source file with its settings and its
 * request format.
 */
export interface ChannelKind {
  /** The `type` of the notification channel in the config file. */
  readonly type: string
  /** Describes the channel type in the JSON Schema and in the configuration reference. */
  readonly description: string
  /** A short note about this type of notification channel, shown in the menu of `autopilot add alert`. */
  readonly menuNote?: string
  readonly settings: ChannelSettings
  /**
   * Makes one attempt to send a message. Fails with `unreachable` if the message was not delivered, `outcome-unknown`
   * if it may have arrived, `refused` if the server rejects its text, and `partial` if only some recipients got it.
   */
  send(
    settings: Readonly<Record<string, unknown>>,
    message: Message,
    means: ChannelContext,
  ): PromiseLike<Result<void, Failure>>
  /** Tests the connection and login without sending a message. Default: connect to the server in the `url` setting. */
  check?(settings: Readonly<Record<string, unknown>>): PromiseLike<Result<void, Failure>>
}

/**
 * Declares an optional secret setting of a notification channel.
 * @param description help text for the JSON Schema and the configuration reference
 */
export function secret(description: string): SecretSetting<false> {
  return {secret: description, required: false}
}

export function requiredSecret(description: string): SecretSetting<true> {
  return {secret: description, required: true}
}

export function isSecret(setting: SecretSetting | z.ZodMiniType): setting is SecretSetting {
  return 'secret' in setting
}

/** Defines a type of notification channel. TypeScript infers the types of its settings from their schemas. */
export function channelKind<S extends ChannelSettings>(kind: {
  readonly type: string
  readonly description: string
  readonly menuNote?: string
  readonly settings: S
  send(settings: Values<S>, message: Message, means: ChannelContext): PromiseLike<Result<void, Failure>>
  check?(settings: Values<S>): PromiseLike<Result<void, Failure>>
}): ChannelKind {
  return kind
}

/**
 * Creates a notification channel from its settings. The channel reads its secrets again for every message, and redacts
 * them from errors.
 */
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
    const hidden = Object.values(values.value).flatMap((value) => trimmedLines(value))
    return done.mapErr((failed) => withoutSecrets(failed, (text) => redact(text, hidden)))
  }

  return {
    name,
    on,
    type: kind.type,
    ...(plugin && {plugin}),
    check: () =>
      use(
        async (all) =>
          kind.check?.(all) ?? (typeof all['url'] === 'string' ? testConnection(all['url'], all) : ok(undefined)),
      ),
    send: (message, programs, audience) =>
      use((all) => kind.send(all, message, {audience, programs, ...(plugin && {plugin})})),
  }
}

/**
 * Converts an exception to a failure, so that one misconfigured channel cannot stop the other channels from sending.
 */
async function attempt(work: () => Promise<Result<void, Failure>>): Promise<Result<void, Failure>> {
  try {
    return await work()
  } catch (error) {
    return err(deliveryFailure(false, (error as Error).message))
  }
}
