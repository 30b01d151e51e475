import {apprise} from './apprise.js'
import {command} from './command.js'
import {discord} from './discord.js'
import {email} from './email.js'
import {gotify} from './gotify.js'
import {isSecret, type ChannelKind} from './kind.js'
import {ntfy} from './ntfy.js'
import {plugin} from './plugin.js'
import {pushover} from './pushover.js'
import {slack} from './slack.js'
import {telegram} from './telegram.js'
import {webhook} from './webhook.js'

/** All kinds of channels, in the order in which they are offered. */
export const CHANNELS: readonly ChannelKind[] = [
  email,
  ntfy,
  gotify,
  pushover,
  telegram,
  slack,
  discord,
  webhook,
  command,
  apprise,
  plugin,
]

/** Names of the settings of channels that contain secrets. */
export const CHANNEL_SECRETS: readonly string[] = [
  ...new Set(
    CHANNELS.flatMap(({settings}) =>
      Object.entries(settings).flatMap(([key, setting]) => (isSecret(setting) ? [key] : [])),
    ),
  ),
]
