import {homelab, prose} from '../../../domain/text/advice.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {sendTestAlert} from '../add/alert.js'
import type {Topic} from './choices.js'
import type {InitContext} from './context.js'
import type {AnswerFlags} from './flags.js'

/** Asks for the SMTP password. Returns undefined if a flag names its file, or if the server needs none. */
export async function mailPassword({command}: InitContext, given: AnswerFlags): Promise<string | undefined> {
  const {'mail-password-file': file, 'mail-server': server, 'mail-to': to, 'mail-user': user = to, notify} = given
  if (notify !== 'mail') return undefined
  if (server === undefined || to === undefined) {
    return command.fail('usage', 'email alerts need --mail-to and --mail-server')
  }

  if (file !== undefined || !command.prompt.possible) return undefined

  const question = `Password of ${user} at ${server} (Enter for none):`
  return (await command.unwrap(command.prompt.secret(question, '--mail-password-file'))).reveal() || undefined
}

/** Sends a test alert through each channel of a new config file. A failure only causes a warning. */
export async function testChannels(
  init: InitContext,
  {channels}: AutopilotSettings,
  topic: Topic | undefined,
): Promise<void> {
  const {command} = init
  if (topic !== undefined && !command.runtime.stderr.isTTY) {
    command.note(`install the ntfy app on your phone, and subscribe to the topic in ${topic.file}`)
  }

  for (const channel of channels) {
    const newTopic = channel.type === 'ntfy' ? topic?.url : undefined
    const sent = await sendTestAlert(command, channel, init.programs(), {mayAsk: init.isAsked, newTopic})
    if (sent.isOk()) {
      if (!init.isAsked) command.note('a test alert was sent')
    } else if (sent.error.kind === 'interrupted') {
      command.fail(sent.error)
    } else {
      await command.warning(prose`${sent.error.message}. To try again: ${homelab`autopilot notify ${channel.name}`}`)
    }
  }
}
