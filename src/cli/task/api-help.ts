import {describePath} from '../../repositories/api.js'

/**
 * Describes the parameters of an API path; undefined for an unknown path.
 * @param method the method to describe; the others are only listed
 */
export async function apiHelp(method: string, path: string): Promise<string | undefined> {
  const methods = await describePath(path)
  const wanted = methods.find((entry) => entry.method === method.toUpperCase())
  const others = methods.filter((entry) => entry !== wanted).map((entry) => entry.method)
  if (methods.length === 0) return
  if (wanted === undefined) return `${path} has no ${method.toUpperCase()}, only ${others.join(', ')}`

  const width = Math.max(...wanted.parameters.map(({name}) => name.length))
  return [
    `${wanted.method} ${path}`,
    '',
    wanted.parameters.length === 0 ? 'Takes no parameters.' : 'PARAMETERS',
    ...wanted.parameters.map(
      ({name, required, values}) => `  ${name.padEnd(width)}  ${required ? '(required) ' : ''}${values}`,
    ),
    ...(others.length === 0 ? [] : ['', `Also: ${others.join(', ')}`]),
  ].join('\n')
}
