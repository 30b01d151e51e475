import {raw} from 'hono/html'
import type {Child} from 'hono/jsx'
import {IconDefinitions} from './indicators.js'

const PAGES = [
  ['/', 'Overview'],
  ['/backups', 'Backups'],
  ['/alerts', 'Alerts'],
  ['/runs', 'Runs'],
  ['/configuration', 'Config'],
] as const

interface PageProps {
  readonly title: string
  /** The entry to highlight in the dashboard's navigation menu. */
  readonly section?: (typeof PAGES)[number][0]
  /** True if the page must not refresh itself, because it reads backups or has rows that the user selects. */
  readonly isStatic?: boolean
  readonly children?: Child
}

interface DocumentProps {
  readonly title: string
  /** The style and script elements for the document's `<head>`. */
  readonly head: Child
  readonly children?: Child
}

export function Document({children, head, title}: DocumentProps) {
  return (
    <>
      {raw('<!doctype html>')}
      <html lang="en">
        <head>
          <meta charset="utf-8" />
          <meta name="viewport" content="width=device-width" />
          <title>{`${title} – homelab`}</title>
          {head}
        </head>
        <body>{children}</body>
      </html>
    </>
  )
}

export function Page({children, isStatic, section, title}: PageProps) {
  const head = (
    <>
      <link rel="icon" href="/assets/icon.svg" type="image/svg+xml" />
      <link rel="stylesheet" href="/assets/style.css" />
      <script type="module" src="/assets/script.js" />
    </>
  )
  return (
    <Document title={title} head={head}>
      <IconDefinitions />
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header>
        <a class="home" href="/">
          homelab
        </a>
        <nav aria-label="Pages">
          {PAGES.map(([href, name]) => (
            <a href={href} aria-current={href === section ? 'page' : undefined}>
              {name}
            </a>
          ))}
        </nav>
        <form class="logout" method="post" action="/logout">
          <button type="submit">Log out</button>
        </form>
      </header>
      <p class="connection" role="alert" data-connection hidden />
      <main id="main" data-static={isStatic ? '' : undefined}>
        {children}
      </main>
    </Document>
  )
}
