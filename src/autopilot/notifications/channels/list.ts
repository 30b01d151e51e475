import {apprise} from './apprise.js'
import {command} from './command.js'
import {discord} from './discord.js'
import {email} from './email.js'
import {gotify} from './gotify.js'
import {isSecret, type ChannelKind} from './kind.js'
import {ntfy} from './ntfy.js'
import {pluginChannel} from './plugin.js'
import {pushover} from './pushover.js'
import {slack} from './slack.js'
import {telegram} from './telegram.js'
import {webhook} from './webhook.js'

/** All types of notification channels, in the order in which the documentation lists them. */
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
  pluginChannel,
]

/** The names of all channel settings that contain secrets. */
export const CHANNEL_SECRETS: readonly string[] = [
  ...new Set(
    CHANNELS.flatMap(({settings}) =>
      Object.entries(settings).flatMap(([key, setting]) => (isSecret(setting) ? [key] : [])),
    ),
  ),
]
