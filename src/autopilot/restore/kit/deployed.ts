/** Completes the kit of a deployed autopilot on its owner's machine, which has the SSH keys for SFTP servers. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, isEncrypted} from '../../core/settings/target.js'
import {kitRisks, kitYaml, parseKit, type KitAccess} from './file.js'
import type {Kit} from './kit.js'
import {sshInKit} from './ssh.js'

/** A kit is printed as it is, so the container must not be able to put terminal sequences into it. */
const text = z.string().check(z.regex(/^[\P{Cc}\n\t]*$/u))
const texts = z.array(text)

/** The JSON output of `recovery-kit`. */
export const kitOutputSchema = z.object({
  computer: text,
  at: z.iso.datetime(),
  places: z.array(z.object({name: text, address: text, services: texts})),
  files: z.tuple([z.object({name: text, text})]),
  steps: z.array(z.object({why: text, command: text})),
  manual: z._default(z.array(z.object({destination: text, why: text, command: text})), []),
  container: z.exactOptional(z.object({disk: text, fallback: text})),
  keys: z.record(text, text),
  risks: texts,
  hostNotes: z.exactOptional(texts),
  missing: texts,
})

/**
 * Adds the owner's own keys for the kit's SFTP servers. This machine's config file decides which servers those are,
 * because the container could name any. Fails with `config-invalid` if the kit is malformed.
 */
export function withOwnersKey(kit: Kit, settings: AutopilotSettings, programs: Programs): ResultAsync<Kit, Failure> {
  const {name, text: yaml} = kit.files[0]!
  const configured = ({destination, repository}: KitAccess) =>
    destinationsOf(settings).find(({backup, name: own}) => own === destination && backup.repository === repository)
  return safeTry(async function* () {
    const content = yield* parseKit(yaml, name)
    const obsolete: string[] = []
    for (const access of [content, ...(content.others ?? [])]) {
      const destination = configured(access)
      const login = destination && (await sshInKit(destination, programs))
      if (login?.ssh.key === undefined) continue

      access.ssh = login.ssh
      obsolete.push(login.keyAdvice)
    }

    if (obsolete.length === 0) return ok(kit)

    const first = configured(content)
    return ok({
      ...kit,
      files: [{name, text: kitYaml(content)}],
      risks: kitRisks(content, first === undefined ? content.password !== undefined : isEncrypted(first.backup)),
      missing: kit.missing.filter((item) => !obsolete.includes(item)),
    })
  })
}
