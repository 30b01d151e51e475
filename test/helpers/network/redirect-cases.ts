import http from 'node:http'

/** A web server with the redirects that reverse proxies and login pages produce. */
export function redirectingServer(): http.Server {
  return http.createServer(({headers, url = ''}, response) => {
    const redirects: Record<string, string> = {
      '/to-error': '/error?token=secret',
      '/to-page': `http://${headers.host}/page`,
      '/twice': 'to-error',
      '/loop': '/loop',
      '/to-other-host': 'https://sso.example.org/login',
      '/to-file': 'file:///etc/passwd',
    }
    if (url in redirects) {
      response.writeHead(301, {location: redirects[url]}).end()
    } else if (url === '/session' && headers.cookie !== 'id=1') {
      response.writeHead(302, {location: url, 'set-cookie': 'id=1; Path=/'}).end()
    } else if (url.startsWith('/error')) {
      response.writeHead(502).end()
    } else {
      response.end('welcome')
    }
  })
}

interface RedirectCase {
  readonly title: string
  readonly path: string
  readonly settings?: {readonly contains?: string; readonly expected_status?: number}
  /** The end of the expected problem; absent if the service is up. */
  readonly problem?: string
}

/** Every implementation of an HTTP check must agree on these. */
export const REDIRECT_CASES: readonly RedirectCase[] = [
  {title: 'a redirect to an error page is down', path: '/to-error', problem: 'answers 502'},
  {title: 'two redirects to an error page are down', path: '/twice', problem: 'answers 502'},
  {title: 'a redirect loop is down', path: '/loop', problem: 'redirects more than 10 times'},
  {title: 'a redirect that needs a cookie is up', path: '/session'},
  {title: 'an expected redirect to another host is up', path: '/to-other-host', settings: {expected_status: 301}},
  {title: 'a redirect to a file is not followed', path: '/to-file'},
  {title: 'the expected text is searched on the final page', path: '/to-page', settings: {contains: 'welcome'}},
  {title: 'the expected status is that of the final page', path: '/to-page', settings: {expected_status: 200}},
  {title: 'an expected redirect is not followed', path: '/to-error', settings: {expected_status: 301}},
]
