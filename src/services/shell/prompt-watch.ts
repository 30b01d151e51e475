import {stripVTControlCharacters} from 'node:util'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Terminal} from '../../domain/shell/terminal.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'

const TIMEOUT_MS = 60_000
const LOGIN_PROMPT = /^(?!Last )\S+ login:$/

/** Watches a node's console for its first prompt, which is the first output that does not end its line. */
export class PromptWatch {
  private found!: (prompt: string) => void
  private readonly prompt = new Promise<string>((resolve) => {
    this.found = resolve
  })

  read(bytes: Uint8Array): void {
    const text = stripVTControlCharacters(Buffer.from(bytes).toString())
    const lastLine = text.slice(text.lastIndexOf('\n') + 1).trim()
    if (lastLine !== '') this.found(lastLine)
  }

  /**
   * Waits for the prompt of a shell. Fails with `permission` at a login prompt, with `unreachable` if the console ends
   * or shows no prompt within a minute, or with `interrupted`.
   * @param what the console's name, for messages
   */
  async shell(what: string, terminal: Terminal, signal: AbortSignal): Promise<Result<void, Failure>> {
    const firstPrompt = (limit: AbortSignal) =>
      new Promise<string | undefined>((resolve) => {
        if (limit.aborted) resolve(undefined)

        limit.addEventListener('abort', () => resolve(undefined))
        void this.prompt.then(resolve)
        void terminal.closed.then(() => resolve(undefined))
      })
    const prompt = await withTimeLimit(TIMEOUT_MS, firstPrompt, signal)
    if (signal.aborted) return fail('interrupted', `left ${what}`)
    if (prompt === undefined) {
      return fail('unreachable', `${what} showed no prompt, so the input was not sent`, {
        hint: 'To see why, open it in a terminal without --stdin',
      })
    }

    if (!LOGIN_PROMPT.test(prompt)) return ok()
    return fail('permission', `${what} asks for a login, so the input was not sent`, {
      hint: prose`Only root@pam with its password gets a shell at once. Add such a context, and select it with -c: ${homelab`auth login URL --user root@pam --name password --no-create-token`}`,
    })
  }
}
