import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {sendWith} from './command.js'
import {textWithLink, withoutMentions} from './formatting.js'
import {channelKind, requiredSecret} from './kind.js'

/**
 * Maps alerts to Apprise notification types. Apprise has no priority option, so the receiving service derives its icon,
 * color or urgency from the type.
 */
const TYPES = {critical: 'failure', warning: 'warning', info: 'info'}

export const apprise = channelKind({
  type: 'apprise',
  description: 'Sends notifications through Apprise. The `apprise` program must be installed.',
  settings: {urls: requiredSecret('Apprise URLs, one per line.')},
  /**
   * Apprise URLs contain passwords, and other users can read a program's arguments. Pass the URLs in a private file
   * instead.
   */
  async send({urls}, {severity, title, ...message}, {programs}) {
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
      return await sendWith({command: 'apprise', args}, withoutMentions(textWithLink(message)), programs)
    } finally {
      fs.rmSync(folder, {recursive: true, force: true})
    }
  },
})
