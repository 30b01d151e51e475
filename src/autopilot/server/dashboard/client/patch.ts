/**
 * Updates a DOM node to match a newer version. Unchanged nodes stay in place, which preserves focus, selection and
 * charts.
 */
export function patch(current: Node, next: Node): void {
  if (current.isEqualNode(next)) return
  if (!(current instanceof Element && next instanceof Element) || current.tagName !== next.tagName) {
    current.parentNode?.replaceChild(next, current)
    return
  }

  // Keep the `open` attribute, so that a refresh does not collapse a `<details>` element that the user has expanded.
  for (const {name} of [...current.attributes]) {
    if (name !== 'open' && !next.hasAttribute(name)) current.removeAttribute(name)
  }

  for (const {name, value} of next.attributes) {
    if (current.getAttribute(name) !== value) current.setAttribute(name, value)
  }

  // Leave the contents of a chart element unchanged. The browser draws the chart, so it is missing from the server's
  // HTML.
  if (current.hasAttribute('data-chart')) return

  const children = [...next.childNodes]
  for (const [index, child] of children.entries()) {
    const before = current.childNodes[index]
    if (before === undefined) current.append(child)
    else patch(before, child)
  }

  while (current.childNodes.length > children.length) current.lastChild?.remove()
}
