import * as z from 'zod/mini'
import {optional, titled} from '../../../domain/described.js'
import {normalizeFingerprint} from '../../../domain/text/fingerprint.js'
import {splitCommand} from '../../../domain/text/split-command.js'
import {parseConfigDuration} from '../../../domain/time/duration.js'

/** Value types for config keys, shared by the config file schema and the notification channels. */

export const text = z.string().check(z.minLength(1))
export const words = z.union([text, z.array(text).check(z.minLength(1))])
export const count = z.int().check(z.minimum(1))
export const port = z.int().check(z.minimum(1), z.maximum(65_535))
export const duration = titled('duration', z.string().check(z.refine((value) => parseConfigDuration(value).isOk())))

export const path = titled('absolute path', z.string().check(z.regex(/^\//)))
export const caFile = optional(
  text,
  'PEM file with the certificate authority that signed the TLS certificate of the server. Default: the authorities that the system trusts.',
)
export const certificateFingerprint = titled(
  'SHA-256 fingerprint',
  z.string().check(z.refine((value) => normalizeFingerprint(value) !== undefined)),
)
export const hostName = z.string().check(z.regex(/^[^\s/@-][^\s/@]*$/))
export const webAddress = titled(
  'URL',
  z.string().check(z.refine((value) => /^https?:\/\/./.test(value) && URL.canParse(value))),
)
/** An SSH destination. A leading dash is rejected, because ssh would read it as an option. */
export const sshAddress = titled('SSH address', z.string().check(z.regex(/^(?:(?:ssh|sudo):\/\/)?[^\s/-][^\s/]*$/)))
export const sshHost = optional(
  sshAddress,
  'Host on which the health check runs over SSH. Default: the `host` of the service, or this machine.',
)

export const pluginName = z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/))
export const ownPlugin = optional(
  pluginName,
  'File name of a plugin in the `plugins.d` folder. Default: the `plugin` of the service.',
)
/** The config keys that are available wherever a plugin is configured. */
export const pluginKeys = {
  options: optional(z.record(z.string(), z.unknown()), 'Settings that the autopilot passes to the plugin unchanged.'),
  timeout: optional(
    duration,
    'Time limit for one call of the plugin. While a hypervisor plugin transfers a guest, the limit applies only to periods without progress.',
    '1h',
  ),
}

/** Converts a command from the config file, given as one string or as a list, to an argument list. */
export function commandArguments(command: string | readonly string[]): readonly string[] {
  return typeof command === 'string' ? (splitCommand(command) ?? []) : command
}

/**
 * The ways to supply a secret without writing it in the config file. For a password, the keys are `password_command`,
 * `password_file` and `password_env`.
 */
export const SECRET_SOURCES = ['command', 'file', 'env'] as const

/**
 * Returns the four config keys that can supply a secret, such as `password`, `password_command`, `password_file` and
 * `password_env`.
 */
export function secretKeys<K extends string>(name: K, description: string) {
  return {
    [name]: optional(text, description),
    [`${name}_command`]: optional(words, `Command that prints the value of \`${name}\`.`),
    [`${name}_file`]: optional(text, `File that contains the value of \`${name}\`.`),
    [`${name}_env`]: optional(text, `Environment variable that contains the value of \`${name}\`.`),
  } as Record<K | `${K}_env` | `${K}_file`, z.ZodMiniOptional<typeof text>> &
    Record<`${K}_command`, z.ZodMiniOptional<typeof words>>
}
