import type {Failure} from '../../../../domain/failure.js'
import {Text} from '../components/advice.js'
import {Page} from '../components/layout.js'

export function ErrorPage({failed: {hint, message}}: {readonly failed: Failure}) {
  return (
    <Page title="Error" isStatic>
      <h1 data-problem>Error: {message}</h1>
      {hint !== undefined && (
        <p data-problem>
          <Text text={hint} />
        </p>
      )}
      <p>
        <a href="/">Back to the overview</a>
      </p>
    </Page>
  )
}
