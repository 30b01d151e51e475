import type {Element} from '@xmldom/xmldom'
import {ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {firstLineOf} from '../../../domain/text/lines.js'

/**
 * Parses the XML definition of a libvirt VM, and returns its root element. Fails with `refused` if it is malformed or
 * has a DOCTYPE.
 */
export function parseDomain(text: string): ResultAsync<Element, Failure> {
  async function parse(): Promise<Element> {
    const {DOMParser, onErrorStopParsing} = await import('@xmldom/xmldom')
    const {doctype, documentElement} = new DOMParser({onError: onErrorStopParsing}).parseFromString(text, 'text/xml')
    // Reject a DOCTYPE, because libvirt would expand entities that this parser does not see.
    if (doctype !== null) throw new Error('the XML has a DOCTYPE, which is not allowed')
    if (documentElement?.nodeName !== 'domain') throw new Error('the root element is not <domain> in the XML')
    return documentElement
  }

  return ResultAsync.fromPromise(parse(), (error) =>
    failure('refused', `the definition of the VM is invalid: ${firstLineOf((error as Error).message)}`),
  )
}

export function childrenOf(parent: Element): Element[] {
  return [...parent.childNodes].filter((node): node is Element => node.nodeType === node.ELEMENT_NODE)
}

/** Returns the XML elements at a path such as `devices/disk`. */
export function findAll(parent: Element | undefined, path: string): Element[] {
  let found = parent === undefined ? [] : [parent]
  for (const name of path.split('/')) {
    found = found.flatMap((element) => childrenOf(element).filter(({nodeName}) => nodeName === name))
  }

  return found
}

export function find(parent: Element | undefined, path: string): Element | undefined {
  return findAll(parent, path)[0]
}

/** Returns the text of the XML element at a path, or an empty string if there is no such element. */
export function textAt(parent: Element | undefined, path: string): string {
  return find(parent, path)?.textContent ?? ''
}

export function attribute(element: Element | undefined, name: string): string | undefined {
  return element?.getAttribute(name) ?? undefined
}

/** Appends a child to an XML element, and returns the child. */
export function append(parent: Element, name: string, attributes: Record<string, string> = {}, text = ''): Element {
  const child = parent.ownerDocument!.createElement(name)
  for (const [key, value] of Object.entries(attributes)) child.setAttribute(key, value)

  child.textContent = text
  parent.appendChild(child)
  return child
}

export function remove(element: Element): void {
  element.parentNode?.removeChild(element)
}

export function removeAll(parent: Element, ...paths: readonly string[]): void {
  for (const element of paths.flatMap((path) => findAll(parent, path))) remove(element)
}
