import fs from 'node:fs'
import path from 'node:path'
import {normalizeEndpoint, normalizeFingerprint} from '../domain/text/fingerprint.js'
import {isRecord} from '../domain/unknown-value.js'
import type {LearnedEndpoints, EndpointCache, LearnedNode} from './endpoint-memory.js'

interface EndpointCacheOptions {
  /** Replaces a private file atomically. Throws the errors of the file system. */
  replace(file: string, text: string): void
  /** Returns false for a file that another user could have written: the file decides where credentials are sent. */
  isTrusted(file: string): boolean
}

/** Caches the learned endpoints in a private JSON file. Read and write errors are ignored. */
export function endpointCacheFile(file: string, {isTrusted, replace}: EndpointCacheOptions): EndpointCache {
  return {
    load() {
      try {
        return isTrusted(file) ? parseLearnedEndpoints(JSON.parse(fs.readFileSync(file, 'utf8'))) : undefined
      } catch {
        return undefined
      }
    },
    save(knowledge) {
      try {
        fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
        replace(file, `${JSON.stringify(knowledge)}\n`)
      } catch {
        // The next command learns the endpoints again.
      }
    },
  }
}

/** Ignores invalid entries: the file may have been edited. */
function parseLearnedEndpoints(value: unknown): LearnedEndpoints | undefined {
  if (!isRecord(value)) return undefined

  const anchor = asFingerprint(value.anchor)
  const nodes: Record<string, LearnedNode> = {}
  for (const [node, fields] of Object.entries(isRecord(value.nodes) ? value.nodes : {})) {
    if (!isRecord(fields)) continue

    const endpoint = asEndpoint(fields.endpoint)
    const fingerprint = asFingerprint(fields.fingerprint)
    nodes[node] = {...(endpoint !== undefined && {endpoint}), ...(fingerprint !== undefined && {fingerprint})}
  }

  const pins: Record<string, string> = {}
  for (const [url, pin] of Object.entries(isRecord(value.pins) ? value.pins : {})) {
    const endpoint = asEndpoint(url)
    const fingerprint = asFingerprint(pin)
    if (endpoint !== undefined && fingerprint !== undefined) pins[endpoint] = fingerprint
  }

  const failed: Record<string, number> = {}
  for (const [url, at] of Object.entries(isRecord(value.failed) ? value.failed : {})) {
    const endpoint = asEndpoint(url)
    if (endpoint !== undefined && typeof at === 'number') failed[endpoint] = at
  }

  return {...(anchor !== undefined && {anchor}), nodes, pins, failed}
}

function asFingerprint(value: unknown): string | undefined {
  return typeof value === 'string' ? normalizeFingerprint(value) : undefined
}

function asEndpoint(value: unknown): string | undefined {
  return typeof value === 'string' ? normalizeEndpoint(value) : undefined
}
