import type {GuestOptions} from '../guest-config/options.js'
import {differingVariables, mergeVariables} from '../guest-config/variables.js'
import {Secret} from '../text/secret.js'

type Config = Readonly<Record<string, unknown>>

/** The names of the variables in a new container's options, except those that `config` already has as requested. */
export function variablesToSet({env}: GuestOptions, config: Config = {}): string[] {
  return env instanceof Secret ? differingVariables(env.reveal(), config['env']) : []
}

/**
 * Adds the variables that a new container has from its image or template to the requested ones. A login that cannot
 * read those cannot overwrite them either, because both need `VM.Config.Options`.
 */
export function withInheritedVariables(options: GuestOptions, config: Config): GuestOptions {
  const {env, ...others} = options
  if (!(env instanceof Secret)) return options
  if (variablesToSet(options, config).length === 0) return others

  return {...others, env: new Secret(mergeVariables(config['env'], env.reveal()))}
}
