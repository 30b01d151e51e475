import fs from 'node:fs'
import path from 'node:path'
import {Secret} from '../domain/text/secret.js'
import {guardFile, guardSecretFile} from './file-guard.js'
import {fileNameOf, stateFolder, type AppEnvironment} from './locations.js'
import {replaceFile} from './replace-file.js'

/** Tickets expire after two hours; this leaves some time for running commands. */
const MAX_AGE_MS = 110 * 60_000

const ticketFolder = (environment: AppEnvironment): string => path.join(stateFolder(environment), 'tickets')

/** Deletes the saved tickets of a context, for all its users and addresses. Proxmox VE cannot revoke a ticket. */
export function forgetTickets(context: string, environment: AppEnvironment): void {
  const folder = ticketFolder(environment)
  if (!fs.existsSync(folder)) return

  for (const file of fs.readdirSync(folder)) {
    const owner = file.replace(/-[\da-f]+\.json$/, '')
    if (owner === fileNameOf(context)) fs.rmSync(path.join(folder, file), {force: true})
  }
}

/**
 * Saves the ticket of a typed password (0600), so that not every command prompts for it.
 * @param key `CONTEXT-HASH`, where the hash identifies the address and the user
 */
export class SavedTicket {
  private readonly file: string

  constructor(
    key: string,
    private readonly environment: AppEnvironment,
  ) {
    this.file = path.join(ticketFolder(environment), `${key}.json`)
  }

  /** Returns undefined if there is no valid ticket, or if other users can read or write the file. */
  load(now: number): Secret | undefined {
    try {
      const {uid} = this.environment
      if (guardFile(this.file, uid).length + guardSecretFile(this.file, uid).length > 0) return undefined

      const {at, ticket} = JSON.parse(fs.readFileSync(this.file, 'utf8')) as {at: number; ticket: string}
      return now >= at && now - at < MAX_AGE_MS ? new Secret(ticket) : undefined
    } catch {
      return undefined
    }
  }

  /** Saves a ticket; undefined removes the saved one. Errors are ignored, because the next command then prompts again. */
  save(ticket: Secret | undefined, now: number): void {
    try {
      if (ticket === undefined) {
        fs.rmSync(this.file, {force: true})
        return
      }

      fs.mkdirSync(path.dirname(this.file), {mode: 0o700, recursive: true})
      replaceFile(this.file, JSON.stringify({at: now, ticket: ticket.reveal()}), this.environment.unique())
    } catch {
      // Without a saved ticket, the next command prompts for the password.
    }
  }
}
