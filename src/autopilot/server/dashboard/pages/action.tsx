import {randomUUID} from 'node:crypto'
import {dictionary} from '../../../../domain/dictionary.js'
import {canAct, Form} from '../components/form.js'
import {State} from '../components/indicators.js'
import {Page} from '../components/layout.js'
import {actionUrl, servicePath} from '../components/links.js'
import type {Action, ActionPlan, Field} from '../site.js'

/**
 * Texts for the dashboard's two restore pages. One page restores to a new folder or guest, and the other restores in
 * place. Each has an explanation and a link to the other page.
 */
const RESTORES = dictionary<{readonly effect: string; readonly other: string; readonly link: string}>({
  restore: {
    effect: 'The backup is restored to a new folder or guest, and the current data stays unchanged.',
    other: 'restore-in-place',
    link: 'Restore in place instead',
  },
  'restore-in-place': {
    effect: 'The backup replaces the current data.',
    other: 'restore',
    link: 'Restore without overwriting instead',
  },
})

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
  const {answer, fields = []} = plan
  const {isDestructive, label} = action
  return (
    <Page title={`${label}: ${service}`} section="/">
      <h1>
        {label}: <a href={servicePath(service)}>{service}</a>
      </h1>
      {!canAct() && <Plan {...plan} />}
      <Form class="action" action={actionUrl(service, name)} values={{form: randomUUID()}}>
        {fields.length > 0 && (
          <div class="choices">
            {fields.map((field) => (
              <Choice {...field} />
            ))}
          </div>
        )}
        <div data-plan>
          <input type="hidden" name="digest" value={digest} />
          <RestoreEffect name={name} plan={plan} service={service} />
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
            <button type="submit" class={isDestructive ? 'danger' : undefined} data-confirm>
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
        </div>
        <p class="detail" role="alert" data-plan-problem hidden />
      </Form>
    </Page>
  )
}

function RestoreEffect({name, plan, service}: Pick<ActionProps, 'name' | 'plan' | 'service'>) {
  const restore = RESTORES[name]
  const backup = plan.fields?.find((field) => field.name === 'backup')?.value
  if (restore === undefined || backup === undefined) return <></>
  return (
    <p>
      {restore.effect} <a href={actionUrl(service, restore.other, {backup})}>{restore.link}</a>
    </p>
  )
}

function Plan({command, text, warnings = []}: ActionPlan) {
  return (
    <div aria-live="polite">
      <pre class="plan">{text}</pre>
      {warnings.map((warning) => (
        <p>
          <State tone="warn">{warning}</State>
        </p>
      ))}
      <p class="quiet">
        Equivalent command: <code>{command}</code>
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
