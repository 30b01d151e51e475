import {Page} from '../components/layout.js'

interface ConfigurationProps {
  readonly file: string
  readonly warnings: readonly string[]
  /** The settings as YAML, with the same keys as in the autopilot file. */
  readonly text: string
}

export function ConfigurationPage({file, text, warnings}: ConfigurationProps) {
  return (
    <Page title="Configuration" section="/configuration">
      <h1>Configuration</h1>
      <p class="quiet">
        <code>{file}</code> with all defaults, as this server uses it. Secrets are left out.
      </p>
      {warnings.map((warning) => (
        <p class="problem">{warning}</p>
      ))}
      <pre tabindex={0} aria-label="Configuration">
        {text.split(/^(?=\S)/m).map((part, at) => {
          const [key = '', ...rest] = part.split(/(?<=:)/)
          return (
            <>
              {at > 0 && '\n'}
              <b>{key}</b>
              {rest.join('')}
            </>
          )
        })}
      </pre>
    </Page>
  )
}
