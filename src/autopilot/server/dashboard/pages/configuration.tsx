import {prose, type Prose} from '../../../../domain/text/advice.js'
import {Text, Warnings} from '../components/advice.js'
import {Page} from '../components/layout.js'

interface ConfigurationProps {
  readonly file: string
  /** Why the daemon does not use the file as it is now. */
  readonly problem: Prose | undefined
  readonly warnings: readonly Prose[]
  /** The settings as YAML, with the same keys as in the config file. */
  readonly text: string
}

export function ConfigurationPage({file, problem, text, warnings}: ConfigurationProps) {
  return (
    <Page title="Configuration" section="/configuration">
      <h1>Configuration</h1>
      {problem && <Warnings texts={[prose`The changed config file was not applied: ${problem}`]} />}
      <p class="quiet">
        {problem ? 'The daemon still uses these earlier settings from' : 'The settings that the daemon uses:'}{' '}
        <code>{file}</code> with all defaults filled in. Secrets are hidden.
      </p>
      {warnings.map((warning) => (
        <p class="detail">
          <Text text={warning} />
        </p>
      ))}
      <pre tabindex={0} aria-label="Configuration">
        {text.split(/^(?=\S)/m).map((section, index) => {
          const [key = '', ...rest] = section.split(/(?<=:)/)
          return (
            <>
              {index > 0 && '\n'}
              <b>{key}</b>
              {rest.join('')}
            </>
          )
        })}
      </pre>
    </Page>
  )
}
