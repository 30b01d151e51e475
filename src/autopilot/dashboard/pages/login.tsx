import {raw} from 'hono/html'

import {Document} from '../components/layout.js'

/** Styles of the login page. They are part of the page, because other files cannot be loaded without the token. */
export const LOGIN_STYLE = `
:root{color-scheme:light dark;font:100%/1.5 system-ui,sans-serif;background:light-dark(#f7f8fa,#14171c);color:light-dark(#1c2128,#e6e9ee)}
body{display:grid;place-items:center;min-height:100dvh;margin:0}
main{width:min(22rem,100vw - 3rem)}
h1{margin:0 0 .25rem;font-size:1.5rem;letter-spacing:-.02em}
p{margin:0 0 1.5rem;color:light-dark(#59636e,#9aa4b1)}
.wrong{color:light-dark(#b3261e,#ff9d94)}
label{display:block;margin-bottom:.375rem;font-weight:600}
input,button{box-sizing:border-box;width:100%;padding:.625rem .75rem;border:1px solid light-dark(#868f99,#6b7684);border-radius:.5rem;background:light-dark(#fff,#1b1f26);color:inherit;font:inherit}
button{margin-top:.75rem;border-color:transparent;background:light-dark(#1f6f5c,#7fd4bd);color:light-dark(#fff,#0c211b);font-weight:600;cursor:pointer}
:focus-visible{outline:3px solid light-dark(#1f6f5c,#7fd4bd);outline-offset:2px}
`

/**
 * Continues a session when a bookmark or an alert links to a page without the session path. `client/script.ts` stores that path in
 * the local storage, which other ports of the host cannot read.
 */
export const LOGIN_SCRIPT = String.raw`
const session = localStorage.getItem('session')
const page = location.pathname.replace(/^\/s\/[\w-]{22}(?=\/|$)/, '').replace(/^\/login$/, '/')
if (session && !location.pathname.startsWith(session)) location.replace(session + page + location.search + location.hash)
`

export function LoginPage({wrong}: {readonly wrong: boolean}) {
  const head = (
    <>
      <style>{raw(LOGIN_STYLE)}</style>
      {!wrong && <script>{raw(LOGIN_SCRIPT)}</script>}
    </>
  )
  return (
    <Document title="Log in" head={head}>
      <main>
        <h1>homelab</h1>
        <p>Open the address that homelab autopilot serve has printed, or enter its token.</p>
        <form method="post" action="/login">
          {wrong && (
            <p class="wrong" role="alert">
              This token is wrong, or can only read metrics.
            </p>
          )}
          <label for="token">Token</label>
          <input id="token" name="token" type="password" autocomplete="current-password" required autofocus />
          <button type="submit">Log in</button>
        </form>
      </main>
    </Document>
  )
}
