import type {BaseCommand} from './base-command.js'
import {openBrowser} from './process/browser.js'

/** The result of a command with `--web`. */
export interface WebPage {
  readonly url: string
}

/** Opens a page in the browser. The address is always printed, because a launcher can succeed without showing it. */
export async function openWebPage(command: BaseCommand, url: string): Promise<WebPage> {
  const isOpen = await openBrowser(url, command.runtime)
  command.note(isOpen ? 'opening this address in your browser' : 'cannot start a browser; open this address yourself')
  return command.present({url}, {text: url, verbatim: true})
}
