import {randomUUID} from 'node:crypto'
import {Text} from '../components/advice.js'
import {canAct, Form} from '../components/form.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, servicePath} from '../components/links.js'
import type {Action, ActionPlan, Field} from '../site.js'

interface ActionProps {
  readonly service: string
  readonly action: Pick<Action, 'isDestructive' | 'label'>
  /** The name of the dashboard action, which is also the last segment of its URL. */
  readonly name: string
  readonly plan: ActionPlan
  /**
   * Hash of the action's preview. The form submits it, so that the server starts the action only if it still matches
   * what the user saw.
   */
  readonly digest: string
  /** The error to show if the user has already confirmed the action, but the server refused to start it. */
  readonly refusal?: string | undefined
}

/**
 * Shows the options, the preview and the confirm button of an action. `client/plan.ts` updates the preview when an
 * option changes.
 */
export function ActionPage({action, digest, name, plan, refusal, service}: ActionProps) {
  const {alternatives = [], answer, effect, fields = [], hidden = {}, isEmpty} = plan
  const {isDestructive, label} = action
  return (
    <Page title={`${label}: ${service}`} section="/">
      <h1>
        {label}: <a href={servicePath(service)}>{service}</a>
      </h1>
      {!canAct() && <Plan {...plan} />}
      <Form class="action" action={actionUrl(service, name)} values={{form: randomUUID()}}>
        {Object.entries(hidden).map(([field, value]) => (
          <input type="hidden" name={field} value={value} data-choice />
        ))}
        {fields.length > 0 && (
          <div class="choices">
            {fields.map((field) => (
              <Choice {...field} />
            ))}
          </div>
        )}
        <div data-plan>
          <input type="hidden" name="digest" value={digest} />
          {effect !== undefined && <p>{effect}</p>}
          <Plan {...plan} />
          <div class="choices">
            {answer !== undefined && (
              <label>
                <span>
                  This replaces the current data. To confirm, type <b>{answer}</b>
                </span>
                <input name="answer" autocomplete="off" required />
              </label>
            )}
            {/* The Enter key presses the first button. */}
            <button type="submit" class={isDestructive ? 'danger' : undefined} disabled={isEmpty} data-confirm>
              {plan.label ?? label}
            </button>
            {fields.length > 0 && (
              <button type="submit" class="secondary" name="preview" formnovalidate>
                Show what it does
              </button>
            )}
            <a class="cancel" href={servicePath(service)}>
              Cancel
            </a>
          </div>
          {refusal !== undefined && (
            <p class="detail" role="alert">
              {refusal}
            </p>
          )}
          {alternatives.map(({page, query, reason, text}) => (
            <p class={reason && 'actions'}>
              {reason}
              <a
                class={reason && 'primary'}
                href={`${servicePath(service)}/${page}?${new URLSearchParams(query).toString()}`}
              >
                {text}
              </a>
            </p>
          ))}
        </div>
        <p class="detail" role="alert" data-plan-problem hidden />
      </Form>
    </Page>
  )
}

function Plan({command, text, warnings = []}: ActionPlan) {
  return (
    <div aria-live="polite">
      <pre class="plan">
        <Text text={text} />
      </pre>
      {warnings.map((warning) => (
        <p>
          <State tone="warn">
            <Text text={warning} />
          </State>
        </p>
      ))}
      <p class="quiet equivalent">
        Equivalent command: <Text text={command} isCopyOnly />
      </p>
    </div>
  )
}

function Choice({label, name, options, value}: Field) {
  return (
    <label>
      {label}
      {options === undefined ? (
        <input name={name} value={value} autocomplete="off" data-choice />
      ) : (
        <select name={name} autocomplete="off" data-choice>
          {options.map(([option, text]) => (
            <option value={option} selected={option === value}>
              {text}
            </option>
          ))}
        </select>
      )}
    </label>
  )
}
