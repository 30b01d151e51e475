/** Reads single images of a repository. Docker Hub counts each GET of a manifest as a pull, but no HEAD. */

import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../../domain/failure.js'
import {parseBuildTime} from '../../../domain/image/downgrade.js'
import type {RegistrySession} from './registry-session.js'

const digestSchema = z.string().check(z.regex(/^sha\d{3}:[\da-f]{64,128}$/))
const indexSchema = z.object({
  manifests: z.array(z.object({digest: digestSchema, platform: z.nullish(z.object({os: z.string()}))})),
})
const manifestSchema = z.object({config: z.object({digest: digestSchema})})
const configSchema = z.object({created: z.string()})

/** Returns undefined if the tag does not exist, or the registry names no digest. Fails like `RegistrySession.get`. */
export function readDigest(session: RegistrySession, tag: string): ResultAsync<string | undefined, Failure> {
  return session
    .open(`manifests/${tag}`, 'HEAD')
    .map(({headers}) => digestSchema.safeParse(headers['docker-content-digest']).data)
    .orElse((failed) => (failed.kind === 'not-found' ? ok(undefined) : err(failed)))
}

/** Returns when the image of a tag was built, in ms since 1970, if it says so. Fails like `RegistrySession.get`. */
export function readBuildTime(session: RegistrySession, tag: string): ResultAsync<number | undefined, Failure> {
  return safeTry(async function* () {
    const tagged = yield* session.open(`manifests/${tag}`)
    // The images of one tag are built together, so any platform will do. An index also lists attestations.
    const linux = indexSchema.safeParse(tagged.json).data?.manifests.find(({platform}) => platform?.os === 'linux')
    const manifest = linux === undefined ? tagged : yield* session.open(`manifests/${linux.digest}`)
    const digest = manifestSchema.safeParse(manifest.json).data?.config.digest
    if (digest === undefined) return ok(undefined)

    const config = yield* session.open(`blobs/${digest}`)
    return ok(parseBuildTime(configSchema.safeParse(config.json).data?.created))
  })
}
