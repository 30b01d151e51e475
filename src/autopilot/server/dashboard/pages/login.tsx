import {raw} from 'hono/html'
import {homelab} from '../../../../domain/text/advice.js'
import {Document} from '../components/layout.js'

/** Styles of the login page. They are part of the page, because other files cannot be loaded without the token. */
export const LOGIN_STYLE = `
:root{color-scheme:light dark;font:100%/1.5 system-ui,sans-serif;background:light-dark(#f7f8fa,#14171c);color:light-dark(#1c2128,#e6e9ee)}
body{display:grid;place-items:center;min-height:100dvh;margin:0}
main{width:min(22rem,100vw - 3rem)}
h1{margin:0 0 .25rem;font-size:1.5rem;letter-spacing:-.02em}
p{margin:0 0 1.5rem;color:light-dark(#59636e,#9aa4b1)}
code{white-space:nowrap}
.wrong{color:light-dark(#b3261e,#ff9d94)}
label{display:block;margin-bottom:.375rem;font-weight:600}
input,button{box-sizing:border-box;width:100%;padding:.625rem .75rem;border:1px solid light-dark(#868f99,#6b7684);border-radius:.5rem;background:light-dark(#fff,#1b1f26);color:inherit;font:inherit}
button{margin-top:.75rem;border-color:transparent;background:light-dark(#1f6f5c,#7fd4bd);color:light-dark(#fff,#0c211b);font-weight:600;cursor:pointer}
:focus-visible{outline:3px solid light-dark(#1f6f5c,#7fd4bd);outline-offset:2px}
`

/**
 * The browser script of the login page. If the user opened a login link, it submits the form automatically. If the user
 * is already logged in, for example when opening a bookmark, it redirects to their session's URL (`/s/ID/…`).
 */
export const LOGIN_SCRIPT = String.raw`
const form = document.forms[0]
form.action += location.hash
if (form.token.type === 'hidden') form.submit()
else {
  const session = localStorage.getItem('session')
  if (session && !location.pathname.startsWith(session)) location.replace(session + form.next.value + location.hash)
}
`

const REJECTIONS = {
  link: 'This login link has expired or was already used.',
  token: 'This token is wrong, or can only read metrics.',
}

export interface LoginForm {
  /** Path of the page to open after the login. */
  readonly next: string
  /** The secret from a login link. The login page submits it automatically. */
  readonly secret?: string
  /** Set after a failed login, to the kind of secret that was rejected. */
  readonly rejected?: keyof typeof REJECTIONS
}

export function LoginPage({next, rejected, secret}: LoginForm) {
  return (
    <Document title="Log in" head={<style>{raw(LOGIN_STYLE)}</style>}>
      <main>
        <h1>homelab</h1>
        {secret === undefined && (
          <p>
            To get a login link, run <code>{String(homelab`autopilot dashboard`)}</code>. Paste the link here, or enter
            a token.
          </p>
        )}
        <form method="post" action="/login">
          {rejected !== undefined && (
            <p class="wrong" role="alert">
              {REJECTIONS[rejected]}
            </p>
          )}
          <input name="next" type="hidden" value={next} />
          {secret === undefined ? (
            <>
              <label for="token">Token or login link</label>
              <input id="token" name="token" type="password" autocomplete="current-password" required autofocus />
            </>
          ) : (
            <input name="token" type="hidden" value={secret} />
          )}
          <button type="submit">Log in</button>
        </form>
      </main>
      {rejected !== 'token' && <script>{raw(LOGIN_SCRIPT)}</script>}
    </Document>
  )
}
