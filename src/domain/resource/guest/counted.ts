import {ok, Result} from 'neverthrow'
import {countUp} from '../../create/counted-addresses.js'
import type {Failure} from '../../failure.js'
import {isDocument, type Document, type FileValue} from '../resource.js'

/** The keys that lead to addresses and gateways, at the top of a document and under `cloudInit`. */
const NETWORK_KEYS = new Set(['gateway', 'gateway6', 'ip', 'ip6', 'nets'])
/** Splits a text such as `vmbr0,ip=192.0.2.5/24` into words, and keeps the separators. */
const SEPARATORS = /([\s,=])/

/** Returns the keys with the addresses of the guest that comes `offset` places after the first. Fails like `countUp`. */
export function countUpAddresses(document: Document, offset: number): Result<Document, Failure> {
  const cloudInit = isDocument(document['cloudInit']) ? document['cloudInit'] : undefined
  const network = {...networkKeys(document), ...(cloudInit && {cloudInit: networkKeys(cloudInit)})}
  // A gateway is any address without a prefix length.
  const gateways = JSON.stringify(network)
    .split(/[\s",=]/)
    .filter((word) => !word.includes('/'))

  const countUpMap = (map: Document): Result<Document, Failure> =>
    Result.combine(
      Object.entries(map).map(([key, value]) => countUpValue(value).map((next) => [key, next] as const)),
    ).map((entries) => Object.fromEntries(entries))

  function countUpValue(value: FileValue): Result<FileValue, Failure> {
    if (isDocument(value)) return countUpMap(value)
    if (Array.isArray(value)) return Result.combine(value.map((item: FileValue) => countUpValue(item)))
    if (typeof value !== 'string') return ok(value)

    const words = value.split(SEPARATORS).map((word) => countUp(word, offset, gateways))
    return Result.combine(words).map((counted) => counted.join(''))
  }

  return countUpMap(network).map((counted) => ({
    ...counted,
    ...(cloudInit && {cloudInit: {...cloudInit, ...(counted['cloudInit'] as Document)}}),
  }))
}

function networkKeys(document: Document): Document {
  return Object.fromEntries(Object.entries(document).filter(([key]) => NETWORK_KEYS.has(key)))
}
