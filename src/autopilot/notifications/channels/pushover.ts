import {fitText, truncateText} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {post} from './post.js'

const SERVER = 'https://api.pushover.net/1/messages.json'
const MAX_TITLE = 250
const MAX_TEXT = 1024
/** Pushover priority 1 makes a sound even during quiet hours, and -1 never makes a sound. */
const PRIORITIES = {critical: 1, warning: 0, info: -1}

export const pushover = channelKind({
  type: 'pushover',
  description: 'Sends notifications through Pushover.',
  settings: {
    user: requiredSecret('Pushover user key or group key.'),
    token: requiredSecret('API token of your Pushover application.'),
  },
  send: ({token, user}, {notifications, severity, text, title, url}) =>
    post(SERVER, {
      token,
      user,
      title: truncateText(title, MAX_TITLE),
      message: fitText({notifications, text}, MAX_TEXT),
      priority: PRIORITIES[severity],
      ...(url !== undefined && {url}),
    }),
})
