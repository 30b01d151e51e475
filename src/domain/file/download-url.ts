import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {FileContent} from './file.js'

/** Compression formats that Proxmox VE can unpack after a download. Applies to ISO images only. */
export const COMPRESSIONS = ['gz', 'lzo', 'zst', 'bz2'] as const
export type Compression = (typeof COMPRESSIONS)[number]

/** Parses a download URL. Fails with `usage` if the URL is invalid or contains a password. */
export function readDownloadUrl(text: string): Result<URL, Failure> {
  const bad = (why: string, hint: string): Result<never, Failure> => fail('usage', why, {hint, details: {field: 'url'}})
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) {
    return bad(`invalid address "${text}"`, 'Use https://HOST/PATH/FILE')
  }

  const url = new URL(text)
  // The URL is written to task logs that others may read.
  if (url.username !== '' || url.password !== '') {
    return bad('invalid address: it contains a password', 'Download the file yourself, and upload it')
  }

  return ok(url)
}

/** The file name at the end of a URL. */
export function nameInUrl(url: URL): string | undefined {
  const last = url.pathname.slice(url.pathname.lastIndexOf('/') + 1)
  try {
    return decodeURIComponent(last) || undefined
  } catch {
    return last || undefined
  }
}

/** The name on the storage: unpacked ISO images lose an extension, and cloud images named `.img` are qcow2 images. */
export function downloadedName(
  content: FileContent,
  name: string,
): {readonly name: string; readonly compression?: Compression} {
  if (content === 'import') return {name: name.replace(/\.img$/i, '.qcow2')}

  const [, inner, extension] = /^(.+\.(?:iso|img))\.(gz|lzo|zst|bz2)$/i.exec(name) ?? []
  return content === 'iso' && inner !== undefined && extension !== undefined
    ? {name: inner, compression: extension.toLowerCase() as Compression}
    : {name}
}
