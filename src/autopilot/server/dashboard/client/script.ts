import {Charts} from './charts.js'
import {enableCopying} from './copy.js'
import {patch} from './patch.js'
import {followChoices} from './plan.js'

/** Debounce time for server events, so that several changes cause only one page refresh. */
const PAUSE_MS = 200
/** The page refreshes at least this often, to keep ages such as "5m ago" current. */
const MINUTE_MS = 60_000
/** Refresh interval for a page that shows work in progress. */
const PROGRESS_MS = 2000
/**
 * The URL path prefix of this browser session. The session cookie is valid only for URLs with this prefix. Empty if a
 * proxy authenticates each request with a token, so that no session is needed.
 */
const SESSION = /^\/s\/[\w-]{22}/.exec(location.pathname)?.[0] ?? ''

/**
 * Refreshes the page when the server reports a change, when the user edits the search form, and at regular intervals.
 */
function keepFresh(): void {
  const charts = new Charts()
  let timer: number | undefined
  let latestRequest = 0
  const refresh = async (): Promise<void> => {
    timer = undefined
    const request = ++latestRequest
    const response = await fetch(location.href).catch(() => undefined)
    // If the session has ended, reload to show the login page instead of an outdated status.
    if (response?.status === 401) location.reload()
    if (response?.ok !== true) return

    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html')
    const [current, next] = [document.querySelector('main'), fresh.querySelector('main')]
    if (current === null || next === null || request !== latestRequest) return

    patch(current, next)
    await charts.show()
  }

  const refreshSoon = (): void => {
    if (!document.hidden) timer ??= setTimeout(() => void refresh(), PAUSE_MS)
  }

  const events = new EventSource(`${SESSION}/api/v1/events`)
  for (const event of ['run', 'service', 'transfers']) events.addEventListener(event, refreshSoon)

  // Refresh after every reconnect, because the page may have missed events while it was disconnected.
  events.addEventListener('open', refreshSoon)
  // The server closes the event stream when the session ends. Refreshing the page then shows the login form.
  events.addEventListener('error', refreshSoon)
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
  void charts.show()
}

enableCopying()

// Never refresh an action's confirmation page automatically, because the preview must not change while the user is
// reading it. Do not refresh the file browser either, because that would move rows under the user's selection.
const action = document.querySelector<HTMLFormElement>('form.action')
if (action !== null) followChoices(action)
else if (document.querySelector('form.files') === null) keepFresh()

// Remember the session's URL prefix (`/s/ID`), so that the login page can return to this session. This line comes last,
// because it throws if the browser blocks local storage.
localStorage.setItem('session', SESSION)
