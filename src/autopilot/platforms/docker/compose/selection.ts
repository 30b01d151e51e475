import type {ComposeProject} from './project.js'

/**
 * Returns the last words of a `compose up` that starts a project without the services in `stopped`. Returns undefined
 * if nothing remains to start. If any is left out, so are optional services, which naming them would enable.
 */
export function servicesToStart(
  {services}: Pick<ComposeProject, 'services'>,
  stopped: readonly string[],
): string[] | undefined {
  if (stopped.length === 0) return []

  const names = services.filter(({isOptional, name}) => !isOptional && !stopped.includes(name)).map(({name}) => name)
  // Compose would otherwise start a service that was left out, if another one depends on it.
  return names.length === 0 ? undefined : ['--no-deps', '--', ...names]
}
