import {createHmac} from 'node:crypto'
import type {Context, Hono} from 'hono'
import type {JSX} from 'hono/jsx/jsx-runtime'
import type {ContentfulStatusCode} from 'hono/utils/http-status'
import {err, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {servicePath} from './components/links.js'
import {LongSelections} from './data/long-selections.js'
import type {PageClock} from './data/page-clock.js'
import {ActionPage} from './pages/action.js'
import {formOf} from './request.js'
import type {Action, ActionPlan, Site} from './site.js'

type Reply = Response | Promise<Response>

/** The helpers that all dashboard routes use to render a page. */
export interface Pages {
  readonly site: Site
  readonly clock: () => PageClock
  readonly show: (c: Context, page: JSX.Element, status?: ContentfulStatusCode) => Reply
  readonly showError: (c: Context, failed: Failure) => Reply
}

/** The preview of a dashboard action, for the values that the user has selected in its form. */
interface Planned {
  readonly action: Action
  readonly plan: ActionPlan
  /** A hash of a dashboard action's preview. It changes if the action would have a different effect. */
  readonly digest: string
}

const MAX_REMEMBERED = 100
const WRONG_NAME =
  'Nothing was started, because the name you typed to confirm does not match. Type the name exactly as shown.'
const CHANGED_PLAN =
  'Nothing was started, because the plan changed after it was shown. Review the plan above and confirm again.'

/**
 * Adds a page for each dashboard action: GET previews the action, and POST starts it. The form submits a hash of the
 * preview that the user saw. If the preview has changed since then, the server starts nothing and shows the new one
 * with status 409.
 */
export function addActions(app: Hono, autopilot: Autopilot, pages: Pages): void {
  const {show, showError, site} = pages
  const {access, actions} = site
  /**
   * Maps each recent form submission to its redirect URL, so that a double click opens the same run instead of failing.
   */
  const started = new Map<string, Promise<Result<string, Failure>>>()
  const selections = new LongSelections()

  const planned = async (c: Context, chosen: Readonly<Record<string, string>>): Promise<Result<Planned, Failure>> => {
    const [name = '', wanted = ''] = [c.req.param('name'), c.req.param('action')]
    const service = autopilot.settings.services.find((candidate) => candidate.name === name)
    if (service === undefined) return fail('not-found', `service "${name}" not found`)

    const action = Object.hasOwn(actions, wanted) ? actions[wanted] : undefined
    if (action?.fits(service) !== true) return fail('not-found', `${name} has no action "${wanted}"`)

    const fields = selections.expand(chosen)
    if (fields.isErr()) return err(fields.error)

    const plan = await action.plan(service, fields.value)
    return plan.map((found) => ({
      action: {...action, label: action.labelFor?.(service) ?? action.label},
      plan: withShortSelections(found, selections),
      digest: digestOf(found, service, access.credentials.signingKey()),
    }))
  }

  const showPlan = (c: Context, found: Planned, refusal?: string): Reply => {
    const service = c.req.param('name') ?? ''
    const page = <ActionPage {...found} name={c.req.param('action') ?? ''} refusal={refusal} service={service} />
    return show(c, page, refusal === undefined ? 200 : 409)
  }

  app.get('/services/:name/do/:action', async (c) =>
    (await planned(c, c.req.query() as Record<string, string>)).match(
      (found) => showPlan(c, found),
      (failed) => showError(c, failed),
    ),
  )

  app.post('/services/:name/do/:action', async (c) => {
    const form = await formOf(c)
    const {answer, digest, form: formId, key: _, preview, ...chosen} = form
    if (preview !== undefined) {
      return c.redirect(`${actionPath(c)}?${new URLSearchParams(selections.shorten(chosen))}`, 303)
    }

    const found = await planned(c, chosen)
    const submission = JSON.stringify([actionPath(c), form])
    const redirect = (next: Result<string, Failure>): Reply =>
      next.isOk() ? c.redirect(next.value, 303) : showError(c, next.error)
    const earlier = started.get(submission)
    if (earlier !== undefined) return redirect(await earlier)
    if (found.isErr()) return showError(c, found.error)

    const {plan} = found.value
    if (digest !== found.value.digest) return showPlan(c, found.value, CHANGED_PLAN)
    if (plan.answer !== undefined && answer?.trim() !== plan.answer) return showPlan(c, found.value, WRONG_NAME)

    const next = begin(plan, c.req.param('name'))
    if (formId !== undefined) started.set(submission, next)

    for (const old of [...started.keys()].slice(0, -MAX_REMEMBERED)) started.delete(old)
    if ((await next).isErr()) started.delete(submission)
    return redirect(await next)
  })
}

/** The hidden fields and the alternatives of a plan both end up in URLs. */
function withShortSelections(plan: ActionPlan, selections: LongSelections): ActionPlan {
  const {alternatives = [], hidden = {}} = plan
  return {
    ...plan,
    hidden: selections.shorten(hidden),
    alternatives: alternatives.map((other) => ({...other, query: selections.shorten(other.query)})),
  }
}

/** Starts an action, and returns the path of the page to show next. */
async function begin(plan: ActionPlan, service: string): Promise<Result<string, Failure>> {
  return (await plan.begin()).map((run) => (run === undefined ? servicePath(service) : `/runs/${run}`))
}

const actionPath = (c: Context): string => servicePath(c.req.param('name') ?? '', 'do', c.req.param('action') ?? '')

/**
 * Hashes an action's preview and the service's settings, to detect whether they change before the user confirms. Uses
 * an HMAC, because the settings can contain secrets.
 */
function digestOf(plan: ActionPlan, service: ServiceSettings, key: string): string {
  // When hashing an action's preview, ignore numbers in its warnings, such as a node's free memory. They change
  // constantly, so the preview would always look outdated by the time the user confirms it.
  const warnings = (plan.comparedWarnings ?? plan.warnings)?.map((warning) => String(warning).replaceAll(/[\d.]+/g, ''))
  const content = JSON.stringify([service, plan.comparedText ?? plan.text, plan.command, plan.answer, warnings])
  return createHmac('sha256', key).update(`plan ${content}`).digest('base64url')
}
