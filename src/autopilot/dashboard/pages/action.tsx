import {randomUUID} from 'node:crypto'
import {useContext} from 'hono/jsx'
import type {Action, ActionPlan, Field} from '../site.js'
import {Form, FormKey} from '../components/form.js'
import {Page} from '../components/layout.js'

export const pathOf = (service: string, ...rest: readonly string[]): string =>
  ['/services', ...[service, ...rest].map((part) => encodeURIComponent(part))].join('/')

/** Links to what can be done with a service. */
export function Actions({
  actions,
  service,
}: {
  readonly actions: readonly (readonly [string, string])[]
  readonly service: string
}) {
  if (useContext(FormKey) === undefined) return <></>
  return (
    <nav class="actions" aria-label="Actions">
      {actions.map(([name, label]) => (
        <a href={pathOf(service, 'do', name)}>{label}</a>
      ))}
    </nav>
  )
}

interface ActionProps {
  readonly service: string
  readonly action: Pick<Action, 'label'>
  /** Address of this page. */
  readonly path: string
  readonly plan: ActionPlan
  /** Identifies the plan, so that the server starts no other. */
  readonly digest: string
  /** Why the last confirmation was refused. */
  readonly refusal?: string | undefined
}

/** Shows the choices, the plan and the confirmation of an action in one form. `client/plan.ts` updates the plan when a choice changes. */
export function ActionPage({action: {label}, digest, path, plan, refusal, service}: ActionProps) {
  const {answer, fields = []} = plan
  const isReadOnly = useContext(FormKey) === undefined
  return (
    <Page title={`${label}: ${service}`} section="/">
      <h1>
        {label}: <a href={pathOf(service)}>{service}</a>
      </h1>
      {isReadOnly && <Plan {...plan} />}
      <Form class="action" action={path} values={{form: randomUUID()}}>
        {fields.length > 0 && (
          <div class="choices">
            {fields.map((field) => (
              <Choice {...field} />
            ))}
          </div>
        )}
        <div data-plan>
          <input type="hidden" name="digest" value={digest} />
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
            <button type="submit" data-confirm>
              {label}
            </button>
            {fields.length > 0 && (
              <button type="submit" class="quiet" name="preview" formnovalidate>
                Show what it does
              </button>
            )}
          </div>
          {refusal !== undefined && (
            <p class="problem" role="alert">
              {refusal}
            </p>
          )}
        </div>
        <p class="problem" role="alert" data-plan-problem hidden />
      </Form>
    </Page>
  )
}

function Plan({command, text, warnings = []}: ActionPlan) {
  return (
    <div aria-live="polite">
      <pre class="plan">{text}</pre>
      {warnings.map((warning) => (
        <p class="problem">{warning}</p>
      ))}
      <p class="quiet">
        The command that does the same: <code>{command}</code>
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
          {options.map(([one, text]) => (
            <option value={one} selected={one === value}>
              {text}
            </option>
          ))}
        </select>
      )}
    </label>
  )
}
