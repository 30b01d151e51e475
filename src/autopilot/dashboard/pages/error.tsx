import type {Failure} from '../../../domain/failure.js'
import {Page} from '../components/layout.js'

export function ErrorPage({failed: {hint, message}}: {readonly failed: Failure}) {
  return (
    <Page title="Problem">
      <h1 data-problem>
        {message[0]?.toUpperCase()}
        {message.slice(1)}
      </h1>
      {hint !== undefined && <p data-problem>{hint}</p>}
      <p>
        <a href="/">Back to the services</a>
      </p>
    </Page>
  )
}
