import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {Message} from '../../core/settings/notification.js'
import {sendWith} from './command.js'
import {fitText, textWithLink, withoutMentions} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'
import {chooseRecipients, combineFailures} from './recipients.js'

/**
 * Maps alerts to Apprise notification types. Apprise has no priority option, so the receiving service derives its icon,
 * color or urgency from the type.
 */
const TYPES = {critical: 'failure', warning: 'warning', info: 'info'}

/** Apprise does not shorten a text by default. This fits Pushover, the strictest of the common services. */
const MAX_CHARACTERS = 1000

export const apprise = channelKind({
  type: 'apprise',
  description: 'Sends notifications through Apprise. The `apprise` program must be installed.',
  settings: {urls: requiredSecret('Apprise URLs, one per line.')},
  /** Apprise runs once for each URL. Its exit code does not say which URL failed, and it skips an invalid one. */
  async send({urls}, message, {audience, programs}) {
    const lines = trimmedLines(urls).filter((line) => !/^[#;]/.test(line))
    if (lines.length === 0) return fail('config-invalid', 'the setting urls contains no URL')

    const ids = lines.map((line) => idOf(line))
    const chosen = chooseRecipients([...new Set(ids)], audience)
    const results = await Promise.all(chosen.map((id) => sendTo(lines[ids.indexOf(id)]!, message, programs)))
    const failures = new Map<string, Failure>()
    for (const [index, id] of chosen.entries()) {
      const sent = results[index]!
      const position = lines.length === 1 ? '' : `URL ${ids.indexOf(id) + 1}: `
      if (sent.isErr()) failures.set(id, {...sent.error, message: position + sent.error.message})
    }

    return combineFailures(chosen.length, failures)
  },
})

/** Names a URL in the state database. The name reveals no password, and survives a change of the other lines. */
function idOf(url: string): string {
  return createHash('sha256').update(url).digest('hex').slice(0, 8)
}

/** Apprise URLs contain passwords, and other users can read a program's arguments. So the URL is in a private file. */
async function sendTo(
  address: string,
  {notifications, severity, title, url, ...message}: Message,
  programs: Programs,
): Promise<Result<void, Failure>> {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-'))
  try {
    const file = path.join(folder, 'apprise.txt')
    fs.writeFileSync(file, `${address}\n`, {mode: 0o600})
    const args = [
      `--config=${file}`,
      `--title=${withoutMentions(title)}`,
      '--input-format=text',
      `--notification-type=${TYPES[severity]}`,
    ]
    const send = (text: string) =>
      sendWith({command: 'apprise', args}, textWithLink({text, ...defined({url})}), programs)
    const whole = withoutMentions(message.text)
    const short = fitText({notifications, text: whole}, MAX_CHARACTERS - (url?.length ?? 0))
    // Most services accept the whole weekly summary. Where one does not, it must not block the alerts behind it.
    if (short !== whole && notifications.length === 1 && notifications[0]?.event === 'summary') {
      const sent = await send(whole)
      if (sent.isOk()) return sent
    }

    return await send(short)
  } finally {
    fs.rmSync(folder, {recursive: true, force: true})
  }
}
