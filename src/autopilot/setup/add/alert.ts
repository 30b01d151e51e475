import {randomBytes} from 'node:crypto'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {BaseCommand} from '../../../cli/base-command.js'
import {secretFrom} from '../../../cli/terminal/secret.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {Secret} from '../../../domain/text/secret.js'
import {sendTestMessage} from '../../cli/test-message.js'
import {isMultiLineSecret} from '../../core/config-context.js'
import type {Programs} from '../../core/programs/program.js'
import type {Channel} from '../../core/settings/settings.js'
import type {Fields} from '../../platforms/service-kind.js'
import {isNtfyServer, PUBLIC_NTFY} from './questions.js'
import type {Setting} from './setting-flags.js'

/** Characters for a random ntfy topic name. They are easy to tell apart, because the user types the name on a phone. */
const LETTERS = 'abcdefghijkmnpqrstuvwxyz23456789'

/**
 * Returns the URL of a new ntfy topic. Its name is random, because anyone who knows the name can read the alerts. Fails with
 * `usage` if the server is not a URL, or contains a topic or login.
 */
export function newTopicUrl(server = PUBLIC_NTFY): Result<Secret, Failure> {
  if (!isNtfyServer(server)) {
    return fail('usage', 'the ntfy server must be a URL without a login or topic, such as https://ntfy.lan', {
      hint: prose`To use an existing topic, save its URL in a file and run: ${homelab`autopilot add alert ntfy --url-file FILE`}`,
    })
  }

  const letters = Array.from(randomBytes(12), (byte) => LETTERS[byte % LETTERS.length])
  const topic = `homelab-${letters.join('').replaceAll(/.{4}(?=.)/g, '$&-')}`
  return ok(new Secret(`${server.replace(/\/+$/, '')}/${topic}`))
}

/**
 * Explains how to subscribe to an ntfy topic. The text contains the secret topic name, so print it only to a terminal.
 */
function subscribeText(url: Secret): string {
  const [, server, topic] = /^(.*)\/([^/]+)$/.exec(url.reveal()) ?? []
  const onServer = server === PUBLIC_NTFY ? '' : ` on ${server}`
  return `install the ntfy app on your phone, and subscribe to this topic${onServer}:\n  ${topic}`
}

/**
 * Reads secrets from the files that the flags name, and asks for the others. Fails with `usage` if a file cannot be read, or if a
 * required secret is missing.
 * @param asksOptional also ask for optional secrets, if there is a terminal
 */
export function readSecrets(
  command: BaseCommand,
  settings: readonly Setting[],
  flags: Fields,
  asksOptional: boolean,
): ResultAsync<Record<string, Secret>, Failure> {
  const {prompt, runtime} = command
  return safeTry(async function* () {
    const secrets: Record<string, Secret> = {}
    for (const {flag, isRequired, key, label} of settings) {
      const file = flags[flag]
      if (typeof file === 'string') {
        secrets[key] = yield* secretFrom(`--${flag}`, file, runtime, {isMultiLine: isMultiLineSecret(key)})
      } else if (isRequired || (asksOptional && prompt.possible)) {
        const answer = yield* prompt.secret(`${label}${isRequired ? '' : ' (Enter for none)'}:`, `--${flag}`)
        if (answer.reveal() !== '') secrets[key] = answer
        else if (isRequired) return fail('usage', `${key} must not be empty`)
      }
    }

    return ok(secrets)
  })
}

/**
 * Sends a test alert. Fails with the channel's error if sending fails, and with `check-failed` if the user reports that
 * nothing arrived.
 * @param mayAsk ask whether the alert has arrived
 * @param newTopic an ntfy topic that the user has to subscribe to first
 */
export function sendTestAlert(
  command: BaseCommand,
  channel: Channel,
  programs: Programs,
  {mayAsk, newTopic}: {readonly mayAsk: boolean; readonly newTopic: Secret | undefined},
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    // The test alert can be sent before the user subscribes to the ntfy topic, because ntfy keeps recent messages.
    yield* await sendTestMessage(channel, programs)
    command.progress.stop()
    if (newTopic !== undefined && command.runtime.stderr.isTTY) command.note(subscribeText(newTopic))
    if (!mayAsk || (yield* command.prompt.confirm('A test alert was sent. Did it arrive?', '--yes', true))) return ok()
    return fail('check-failed', 'the test alert did not arrive', {
      hint: 'Check the address of the notification channel, and the settings of the app that receives the alerts',
    })
  })
}
