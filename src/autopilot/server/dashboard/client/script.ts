import {Charts} from './charts.js'
import {ConnectionNotice} from './connection.js'
import {enableCopying} from './copy.js'
import {patch} from './patch.js'
import {followChoices} from './plan.js'

/** Debounce time for server events, so that several changes cause only one page refresh. */
const PAUSE_MS = 200
/** The page refreshes at least this often, to keep ages such as "5m ago" current. */
const MINUTE_MS = 60_000
/** Refresh interval for a page that shows work in progress. */
const PROGRESS_MS = 2000
/** Refresh interval for a page that has lost its connection. */
const RECONNECT_MS = 5000
/** A daemon that hangs, or whose machine is off, never answers. */
const ANSWER_MS = 20_000
/**
 * The URL path prefix of this browser session. The session cookie is valid only for URLs with this prefix. Empty if a
 * proxy authenticates each request with a token, so that no session is needed.
 */
const SESSION = /^\/s\/[\w-]{22}/.exec(location.pathname)?.[0] ?? ''

/** Loads the `main` element of this page again. Returns undefined unless the daemon itself answers. */
async function loadContents(): Promise<Element | undefined> {
  const limit = new AbortController()
  setTimeout(() => limit.abort(), ANSWER_MS)
  try {
    const response = await fetch(location.href, {headers: {'X-Refresh': 'true'}, signal: limit.signal})
    // If the session has ended, reload to show the login page instead of an outdated status.
    if (response.status === 401) location.reload()

    const page = new DOMParser().parseFromString(await response.text(), 'text/html')
    return page.querySelector('[data-connection] + main') ?? undefined
  } catch {
    return undefined
  }
}

/**
 * Refreshes the page when the server reports a change, when the user edits the search form, and at regular intervals.
 */
function keepFresh(): void {
  const charts = new Charts()
  const connection = new ConnectionNotice()
  let timer: number | undefined
  let latestRequest = 0
  let latestAnswer = 0
  const refresh = async (): Promise<void> => {
    timer = undefined
    const request = ++latestRequest
    const startedAt = Date.now()
    const next = await loadContents()
    if (request < latestAnswer) return

    latestAnswer = request
    if (next === undefined) return connection.lose(startedAt)

    const wasLost = connection.isLost
    connection.regain()
    // The browser gives up on the event stream if a proxy answers with an error.
    if (events.readyState === EventSource.CLOSED && wasLost) events = listen()
    if (request !== latestRequest) return

    patch(document.querySelector('main')!, next)
    await charts.show()
  }

  const refreshSoon = (): void => {
    if (!document.hidden) timer ??= setTimeout(() => void refresh(), PAUSE_MS)
  }

  const listen = (): EventSource => {
    const source = new EventSource(`${SESSION}/api/v1/events`)
    for (const event of ['alerts', 'run', 'service', 'transfers']) source.addEventListener(event, refreshSoon)

    // Refresh after every reconnect, because the page may have missed events while it was disconnected.
    source.addEventListener('open', () => {
      connection.dismissSuspicion()
      refreshSoon()
    })
    // The stream ends with the daemon, and with the session. A refresh finds out which it was.
    source.addEventListener('error', () => {
      connection.suspect()
      refreshSoon()
    })
    return source
  }

  let events = listen()
  document.addEventListener('visibilitychange', refreshSoon)
  document.addEventListener('input', ({target}) => {
    const form = target instanceof Element ? target.closest<HTMLFormElement>('form.filter') : null
    if (form === null) return

    const values = [...new FormData(form)].map(([name, value]) => [name, String(value)])
    history.replaceState(null, '', `?${new URLSearchParams(values)}`)
    refreshSoon()
  })
  const refreshLater = (): void => {
    const pause = document.querySelector('[data-busy]') === null ? MINUTE_MS : PROGRESS_MS
    setTimeout(() => {
      refreshSoon()
      refreshLater()
    }, pause)
  }

  refreshLater()
  setInterval(() => connection.isLost && refreshSoon(), RECONNECT_MS)
  void charts.show()
}

enableCopying()

// Never refresh an action's confirmation page automatically, because the preview must not change while the user is
// reading it.
const action = document.querySelector<HTMLFormElement>('form.action')
if (action !== null) followChoices(action)
else if (document.querySelector('main[data-static]') === null) keepFresh()

// Remember the session's URL prefix (`/s/ID`), so that the login page can return to this session. This line comes last,
// because it throws if the browser blocks local storage.
localStorage.setItem('session', SESSION)
