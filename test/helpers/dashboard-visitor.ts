import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import type {Fixture} from './fixture.js'
import {freePort} from './network/free-port.js'

export function textOf(html: string): string {
  return html
    .slice(html.indexOf('<main'))
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll('&quot;', '"')
    .replaceAll('&#39;', "'")
    .replaceAll(/\s+/g, ' ')
}

/** A browser without JavaScript that has logged in to a daemon. */
export class Visitor {
  private constructor(
    private readonly origin: string,
    private readonly session: string,
    private readonly cookie: string,
  ) {}

  static async logIn(origin: string, token: string): Promise<Visitor> {
    const {headers} = await fetch(`${origin}/?token=${token}`, {redirect: 'manual'})
    return new Visitor(origin, headers.get('Location')!.slice(0, -1), headers.get('Set-Cookie')!.split(';')[0]!)
  }

  async open(page: string, form?: Readonly<Record<string, string>>) {
    const response = await fetch(this.origin + this.session + page, {
      headers: {Cookie: this.cookie, Origin: this.origin},
      ...(form && {method: 'POST', body: new URLSearchParams(form)}),
    })
    const html = (await response.text()).replaceAll(this.session, '').replaceAll('&amp;', '&')
    return {html, status: response.status, page: response.url.slice(this.origin.length + this.session.length)}
  }

  /** Opens a page again until it contains a text. */
  async waitFor(page: string, text: RegExp): Promise<string> {
    for (;;) {
      const {html} = await this.open(page)
      if (text.test(html)) return html

      await sleep(20)
    }
  }

  /** Returns the text of a page's main part, as one line. */
  async read(page: string): Promise<string> {
    return textOf((await this.open(page)).html)
  }

  /** Submits the form of a page to the page itself, and returns the path of the next page. */
  async submit(page: string): Promise<string> {
    const {html} = await this.open(page)
    const inputs = html.matchAll(/<input (?:type="hidden" )?name="(\w+)" value="([^"]*)"/g)
    const selects = html.matchAll(/<select name="(\w+)".*?<option value="([^"]*)" selected/g)
    const next = await this.open(
      page,
      Object.fromEntries([...inputs, ...selects].map(([, name, value]) => [name, value])),
    )
    expect(next.status, next.html).to.equal(200)
    return next.page
  }

  /** Starts a run, and returns its ID and its page once it has ended. */
  async run(page: string): Promise<{id: string; html: string}> {
    const next = await this.submit(page)
    return {id: path.basename(next), html: await this.waitFor(next, /role="status">/)}
  }
}

/** Runs the daemon during `use`, and logs in with `token`, or else with full access. */
export async function withDaemon<T>(
  homelab: Fixture,
  use: (visitor: Visitor) => Promise<T>,
  token?: string,
): Promise<T> {
  const address = `127.0.0.1:${await freePort()}`
  let onListening = (): void => {}
  const listening = new Promise<void>((resolve) => (onListening = resolve))
  const stdout = {isTTY: false, write: () => onListening()}
  const serving = homelab.start(`autopilot serve --listen ${address}`, {runtime: {stdout}})
  await Promise.race([listening, serving])
  try {
    const secret = token ?? homelab.folder.read('state/autopilot/dashboard-token').trim()
    return await use(await Visitor.logIn(`http://${address}`, secret))
  } finally {
    serving.signal('SIGTERM')
    await serving
  }
}
