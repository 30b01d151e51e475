import {ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'
import {homelab, prose} from '../text/advice.js'
import {normalFileName} from './file.js'
import {withSource} from './source-name.js'

/** Number of hexadecimal digits of each checksum algorithm. */
const DIGEST_LENGTHS = dictionary<number>({
  md5: 32,
  sha1: 40,
  sha224: 56,
  sha256: 64,
  sha384: 96,
  sha512: 128,
})

export interface Checksum {
  readonly algorithm: string
  readonly value: string
}

/** The source of a VM's first disk. */
export type ImageRef =
  | {readonly kind: 'volume'; readonly volume: string}
  | {readonly kind: 'url'; readonly url: string; readonly file: string; readonly checksum?: Checksum}
  /** A file path on the node. Only root@pam may use one. */
  | {readonly kind: 'path'; readonly path: string}

type UrlRef = Extract<ImageRef, {kind: 'url'}>

/** Parses `sha256:9f86d0…`, or a bare digest. Fails with `usage` for an invalid checksum. */
export function parseChecksum(text: string): Result<Checksum, Failure> {
  const [, named, value = ''] = /^(?:([a-z]+\d*)[:=])?([\da-f]+)$/i.exec(text.trim()) ?? []
  const algorithm =
    named?.toLowerCase() ?? Object.keys(DIGEST_LENGTHS).find((name) => DIGEST_LENGTHS[name] === value.length)
  const length = algorithm === undefined ? undefined : DIGEST_LENGTHS[algorithm]
  if (algorithm !== undefined && length !== undefined && value.length === length) {
    return ok({algorithm, value: value.toLowerCase()})
  }

  return fail('usage', `--checksum: invalid value "${text}"`, {
    hint:
      length === undefined
        ? `Use ALGORITHM:DIGEST, e.g. sha256:9f86d0…; algorithms: ${Object.keys(DIGEST_LENGTHS).join(', ')}`
        : `A ${algorithm} digest has ${length} hexadecimal digits`,
    details: {field: 'checksum', value: text},
  })
}

/**
 * Parses `local:import/debian-12.qcow2`, `https://…/debian-12.qcow2` or `/root/debian-12.qcow2`. A download's file name
 * identifies its checksum or URL, so an existing file with that name can be reused. Fails with `usage` for an
 * invalid source, an OVA file, or a checksum without a download.
 */
export function parseImage(text: string, checksum: Checksum | undefined): Result<ImageRef, Failure> {
  if (/^[^?#]*\.ova(?:[?#]|$)/i.test(text)) {
    // An address can contain a password or a token.
    const source = text.includes('://') ? 'URL' : text
    return fail('usage', '--image: an OVA file contains a whole VM, not a single disk', {
      hint: prose`To import the VM: ${homelab`proxmox vm import ${source}`}`,
      details: {field: 'image'},
    })
  }

  if (/^https?:\/\//i.test(text)) return parseUrl(text, checksum, '--image', EXTENSIONS)
  if (checksum !== undefined) {
    return fail('usage', '--checksum can only be used with a download', {
      hint: 'Leave out --checksum for an existing volume',
      details: {field: 'checksum'},
    })
  }

  if (text.startsWith('/')) return ok({kind: 'path', path: text})
  if (/^[A-Za-z][\w.-]*:.+$/.test(text)) return ok({kind: 'volume', volume: text})
  return fail('usage', `--image: invalid volume or address "${text}"`, {
    hint: 'Use e.g. local:import/debian-12.qcow2 or https://…/debian-12-genericcloud-amd64.qcow2',
    details: {field: 'image', value: text},
  })
}

/**
 * What Proxmox VE can import (docs/proxmox/files.md, "File names"). An `.img` cloud image of a distribution is a qcow2
 * image under another name.
 */
const EXTENSIONS = dictionary<string>({img: 'qcow2', qcow2: 'qcow2', raw: 'raw', vmdk: 'vmdk'})

/** The name of a downloaded file on the storage; undefined if Proxmox VE cannot import it. */
export function importName(url: string, checksum?: Checksum, formats = EXTENSIONS): string | undefined {
  const {pathname} = new URL(url)
  const last = pathname.slice(pathname.lastIndexOf('/') + 1)
  const [, stem = '', extension = ''] = /^(.+)\.([^.]+)$/.exec(last.replaceAll(/[^\w.+=-]/g, '_')) ?? []
  const format = formats[extension.toLowerCase()]
  return format === undefined ? undefined : `${withSource(stem, checksum ?? url)}.${format}`
}

/** Parses the address of an OVA file. Fails with `usage`. */
export function parseOvaUrl(text: string, checksum: Checksum | undefined): Result<UrlRef, Failure> {
  return parseUrl(text, checksum, 'SOURCE', dictionary({ova: 'ova'})).map((ova) => ({
    ...ova,
    file: normalFileName(ova.file),
  }))
}

/**
 * Parses the URL of an image to download.
 * @param field the flag or argument, for messages
 * @param formats the format of each accepted extension
 */
function parseUrl(
  text: string,
  checksum: Checksum | undefined,
  field: string,
  formats: typeof EXTENSIONS,
): Result<UrlRef, Failure> {
  const bad = (why: string, hint: string): Result<never, Failure> =>
    fail('usage', `${field}: ${why}`, {hint, details: {field: field.replace('--', '').toLowerCase()}})
  if (!URL.canParse(text)) {
    return bad(`invalid address "${text}"`, `Use https://HOST/PATH/FILE.${Object.values(formats)[0]}`)
  }

  const url = new URL(text)
  // The URL is written to task logs that others may read.
  if (url.username !== '' || url.password !== '') {
    return bad('the address contains a password', 'Download the file yourself, upload it, and use its volume')
  }

  const file = importName(text, checksum, formats)
  if (file === undefined) {
    return bad(
      `cannot import a file "${url.pathname.slice(url.pathname.lastIndexOf('/') + 1)}"`,
      `Proxmox VE imports ${Object.keys(formats).join(', ')}. Unpack other files first, upload them, and use the volume`,
    )
  }

  return ok({
    kind: 'url',
    url: text,
    file,
    ...(checksum !== undefined && {checksum}),
  })
}
