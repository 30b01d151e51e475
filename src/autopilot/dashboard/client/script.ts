import {Charts} from './charts.js'
import {patch} from './patch.js'
import {followChoices} from './plan.js'

/** Changes within this time are shown together. */
const PAUSE_MS = 200
/** The page is renewed at least this often, because it shows how long ago things happened. */
const MINUTE_MS = 60_000
/** Pages that show work in progress are renewed this often. */
const PROGRESS_MS = 2000
/** The path below which the browser sends the session cookie. It is empty if a proxy adds a token to each request. */
const SESSION = /^\/s\/[\w-]{22}/.exec(location.pathname)?.[0] ?? ''

/** Updates the page when something has changed on the server. */
function keepFresh(): void {
  const charts = new Charts()
  let timer: number | undefined
  let latestRequest = 0
  const renew = async (): Promise<void> => {
    timer = undefined
    const request = ++latestRequest
    const answer = await fetch(location.href).catch(() => undefined)
    // After the session has ended, the page must not keep showing an old status.
    if (answer?.status === 401) location.reload()
    if (answer?.ok !== true) return
    const fresh = new DOMParser().parseFromString(await answer.text(), 'text/html')
    const [now, next] = [document.querySelector('main'), fresh.querySelector('main')]
    if (now === null || next === null || request !== latestRequest) return
    patch(now, next)
    await charts.show()
  }
  const renewSoon = (): void => {
    if (!document.hidden) timer ??= setTimeout(() => void renew(), PAUSE_MS)
  }

  const events = new EventSource(`${SESSION}/api/v1/events`)
  for (const event of ['run', 'service', 'transfers']) events.addEventListener(event, renewSoon)
  // Updates the page after each connection, as changes may have been missed before.
  events.addEventListener('open', renewSoon)
  // The server closes the stream when the session ends.
  events.addEventListener('error', renewSoon)
  document.addEventListener('visibilitychange', renewSoon)
  document.addEventListener('input', ({target}) => {
    const form = target instanceof Element ? target.closest<HTMLFormElement>('form.filter') : null
    if (form === null) return
    const values = [...new FormData(form)].map(([name, value]) => [name, String(value)])
    history.replaceState(null, '', `?${new URLSearchParams(values)}`)
    renewSoon()
  })
  const renewLater = (): void => {
    const pause = document.querySelector('[data-busy]') === null ? MINUTE_MS : PROGRESS_MS
    setTimeout(() => {
      renewSoon()
      renewLater()
    }, pause)
  }
  renewLater()
  void charts.show()
}

// The page of an action is not refreshed automatically: its plan must not change between reading and confirming it.
const action = document.querySelector<HTMLFormElement>('form.action')
if (action === null) keepFresh()
else followChoices(action)

// The login page reads this. It comes last, because it throws in browsers that block storage.
localStorage.setItem('session', SESSION)
