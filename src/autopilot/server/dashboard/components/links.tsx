const MAX_NAMES = 12

/** Returns the URL path of a service's page, or of a page below it. */
export const servicePath = (service: string, ...segments: readonly string[]): string =>
  ['/services', ...[service, ...segments].map((segment) => encodeURIComponent(segment))].join('/')

/** Returns the URL of the page that previews an action. `choices` preselects the fields of its form. */
export function actionUrl(service: string, action: string, choices?: Readonly<Record<string, string>>): string {
  const path = servicePath(service, 'do', action)
  return choices === undefined ? path : `${path}?${new URLSearchParams(choices).toString()}`
}

export const filesUrl = (service: string, backup: string): string =>
  `${servicePath(service, 'files')}?${new URLSearchParams({backup}).toString()}`

/** Returns the URL of the changes in a backup, or in one of its folders. */
export const changesUrl = (service: string, backup: string, path?: string): string =>
  `${servicePath(service, 'changes')}?${new URLSearchParams(path === undefined ? {backup} : {backup, path}).toString()}`

/** Links to the pages of several services, and shortens a long list. */
export function ServiceLinks({names}: {readonly names: readonly string[]}) {
  return (
    <>
      {names.slice(0, MAX_NAMES).map((name, index) => (
        <>
          {index > 0 && ', '}
          <a href={servicePath(name)}>{name}</a>
        </>
      ))}
      {names.length > MAX_NAMES && ` and ${names.length - MAX_NAMES} more`}
    </>
  )
}
