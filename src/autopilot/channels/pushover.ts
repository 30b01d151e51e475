import {channelKind, requiredSecret} from './kind.js'
import {cut} from './literal.js'
import {post} from './post.js'

const SERVER = 'https://api.pushover.net/1/messages.json'
const MAX_TITLE = 250
const MAX_TEXT = 1024

export const pushover = channelKind({
  type: 'pushover',
  description: 'Sends notifications through Pushover.',
  settings: {
    user: requiredSecret('Pushover user key or group key.'),
    token: requiredSecret('API token of your Pushover application.'),
  },
  // Problems are sent with high priority, which makes a sound even in quiet hours.
  send: ({token, user}, {problem, text, title, url}) =>
    post(SERVER, {
      token,
      user,
      title: cut(title, MAX_TITLE),
      message: cut(text, MAX_TEXT),
      priority: problem ? 1 : 0,
      ...(url !== undefined && {url}),
    }),
})
