import {LABEL} from '../containers.js'

type Labels = Readonly<Record<string, unknown>>

/**
 * Returns the `depends_on` setting with which a container was created. Compose 2 writes it to a label, as in
 * `db:service_healthy:false,cache:service_started:false`. Compose 1 does not, which gives no dependencies.
 */
export function labeledDependencies(labels: Labels): Record<string, {condition: string}> {
  const entries = String(labels[`${LABEL}.depends_on`] ?? '').split(',')
  const dependencies = entries.filter(Boolean).map((entry) => {
    const [service = '', condition = 'service_started'] = entry.split(':')
    return [service, {condition}] as const
  })
  return Object.fromEntries(dependencies)
}

/** True if one of the containers with these labels waits until a Compose service has finished. */
export function isAwaitedJob(service: string, labelSets: readonly Labels[]): boolean {
  return labelSets.some(
    (labels) => labeledDependencies(labels)[service]?.condition === 'service_completed_successfully',
  )
}
