import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {defined} from '../../../domain/defined.js'
import {sendWith} from './command.js'
import {fitText, textWithLink, withoutMentions} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'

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
  /**
   * Apprise URLs contain passwords, and other users can read a program's arguments. Pass the URLs in a private file
   * instead.
   */
  async send({urls}, {notifications, severity, title, url, ...message}, {programs}) {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-'))
    try {
      const file = path.join(folder, 'apprise.txt')
      fs.writeFileSync(file, `${urls}\n`, {mode: 0o600})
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
  },
})
