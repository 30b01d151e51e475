import {DOMParser, onErrorStopParsing, type Element} from '@xmldom/xmldom'
import {Result} from 'neverthrow'
import type {FailureDetails} from '../../../../domain/failure-details.js'
import {failure, type Failure, type FailureKind} from '../../../../domain/failure.js'

const MAX_MESSAGE_LENGTH = 300

/** A reference to an object in the vSphere API, such as a VM or a task. */
export class Ref {
  constructor(
    readonly type: string,
    readonly id: string,
  ) {}
}

/**
 * The parameters of a vSphere API method. ESXi requires them in the order that its WSDL defines. The key `$type`
 * becomes the attribute `xsi:type`.
 */
export interface Parameters {
  readonly [name: string]: Value | readonly Value[] | undefined
}
type Value = Parameters | Ref | boolean | number | string

/** An XML element in a response from the vSphere API. */
export class XmlNode {
  constructor(private readonly element: Element) {}

  get name(): string {
    return this.element.localName ?? ''
  }

  get text(): string {
    return this.element.textContent ?? ''
  }

  /** The element's `xsi:type` attribute, or an empty string. */
  get type(): string {
    return this.element.getAttributeNS(XSI, 'type') ?? ''
  }

  get ref(): Ref {
    return new Ref(this.element.getAttribute('type') ?? '', this.text)
  }

  /** Returns the child elements of this XML node, optionally only those with the given name. */
  all(name?: string): XmlNode[] {
    const elements = [...this.element.childNodes].filter((node) => node.nodeType === node.ELEMENT_NODE)
    const nodes = elements.map((element) => new XmlNode(element as Element))
    return name === undefined ? nodes : nodes.filter((node) => node.name === name)
  }

  /** Returns the first XML element at a dotted path such as `backing.fileName`. */
  find(path: string): XmlNode | undefined {
    return path.split('.').reduce<XmlNode | undefined>((node, name) => node?.all(name)[0], this)
  }

  textAt(path: string): string | undefined {
    return this.find(path)?.text
  }
}

const XSI = 'http://www.w3.org/2001/XMLSchema-instance'

export function encodeCall(method: string, target: Ref, parameters: Parameters): string {
  const call = `<${method} xmlns="urn:vim25">${encode({_this: target, ...parameters})}</${method}>`
  const namespaces = `xmlns:soapenv="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="${XSI}"`
  return `<?xml version="1.0" encoding="UTF-8"?><soapenv:Envelope ${namespaces}><soapenv:Body>${call}</soapenv:Body></soapenv:Envelope>`
}

function encode({$type: _, ...parameters}: Parameters): string {
  const elements = Object.entries(parameters).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => {
      if (value instanceof Ref) return `<${name} type="${escape(value.type)}">${escape(value.id)}</${name}>`
      if (typeof value !== 'object') return `<${name}>${escape(String(value))}</${name}>`

      const type = typeof value['$type'] === 'string' ? ` xsi:type="${value['$type']}"` : ''
      return `<${name}${type}>${encode(value)}</${name}>`
    }),
  )
  return elements.join('')
}

function escape(text: string): string {
  return text.replaceAll(/[&<>"\r]/g, (character) => `&#${character.codePointAt(0)};`)
}

/** Returns the response element or the `Fault` in a SOAP envelope; undefined for anything else. */
export function decodeReply(xml: string): XmlNode | undefined {
  const parse = Result.fromThrowable(() =>
    new DOMParser({onError: onErrorStopParsing}).parseFromString(xml, 'text/xml'),
  )
  const envelope = parse().unwrapOr(undefined)?.documentElement
  return envelope ? new XmlNode(envelope).find('Body')?.all()[0] : undefined
}

const KINDS: ReadonlyMap<string, FailureKind> = new Map([
  ['AlreadyExists', 'already-exists'],
  ['DuplicateName', 'already-exists'],
  ['FileAlreadyExists', 'already-exists'],
  ['FileLocked', 'locked'],
  ['FileNotFound', 'not-found'],
  ['InsufficientMemoryResourcesFault', 'no-capacity'],
  ['InvalidLogin', 'authentication'],
  ['ManagedObjectNotFound', 'not-found'],
  ['NoDiskSpace', 'no-capacity'],
  ['NoPermission', 'permission'],
  ['NotAuthenticated', 'authentication'],
  ['TaskInProgress', 'locked'],
])

export const FREE_LICENSE = 'the free license of ESXi refuses changes through the API'

/**
 * Converts a vSphere API fault to a failure, with the fault type in `details.fault`. Restrictions of the free ESXi
 * license give `not-supported`. Other faults are looked up in `KINDS`, and default to `task-failed`.
 * @param action the action that failed, such as `start web`
 */
export function faultFailure(action: string, fault: string, message: string | undefined): Failure {
  const details: FailureDetails = {fault}
  if (fault === 'RestrictedVersion') {
    return failure('not-supported', `cannot ${action}: ${FREE_LICENSE}`, {
      hint: 'Use the ESXi Host Client. With this license, the autopilot can monitor VMs and back up VMs that are powered off',
      details,
    })
  }

  const reason = (message || fault).slice(0, MAX_MESSAGE_LENGTH)
  return failure(KINDS.get(fault) ?? 'task-failed', `cannot ${action}: ${reason}`, {details})
}

/** Converts the `Fault` element of a SOAP response to a failure. */
export function soapFailure(action: string, reply: XmlNode): Failure {
  const [detail] = reply.find('detail')?.all() ?? []
  const fault = detail?.type || detail?.name.replace(/Fault$/, '')
  return faultFailure(action, fault ?? 'unknown fault', reply.textAt('faultstring'))
}

/**
 * Converts a vSphere `LocalizedMethodFault` to a failure. Failed tasks and unreadable properties report their errors in
 * this form.
 */
export function localizedFailure(action: string, error: XmlNode | undefined): Failure {
  return faultFailure(action, error?.find('fault')?.type || 'unknown fault', error?.textAt('localizedMessage'))
}

export function isFault({details}: Failure, fault: string): boolean {
  return details?.fault === fault
}

/** True if an operation failed because the ESXi host's license does not allow it. */
export function isLicenseRestriction(failed: Failure): boolean {
  return isFault(failed, 'RestrictedVersion')
}
