import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import type {Prompt} from '../terminal/prompt.js'

/**
 * Prompts for the password of a new user in the pve realm. Without a terminal, it sets no password and reports that
 * through `note`. Fails with `interrupted` if the user cancels.
 */
export function askPasswordFor(
  id: string,
  prompt: Prompt,
  note: (text: Prose) => void,
): ResultAsync<{readonly password?: string}, Failure> {
  if (!id.endsWith('@pve')) return okAsync({})
  if (prompt.possible) {
    return prompt.newSecret(`Password for ${id}:`, '--password-file').map((password) => ({password: password.reveal()}))
  }

  note(prose`${id} cannot log in without a password; to set one: ${homelab`proxmox user password ${id}`}`)
  return okAsync({})
}
