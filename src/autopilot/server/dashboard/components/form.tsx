import {createContext, useContext, type Child} from 'hono/jsx'

/** The CSRF token that every form submits. Undefined if the user has read-only access. */
export const FormKey = createContext<string | undefined>(undefined)

/** True if the user may start actions. Call this only while a component is rendering. */
export const canAct = (): boolean => useContext(FormKey) !== undefined

interface FormProps {
  readonly action: string
  readonly class?: string
  /** Hidden fields to submit with the form. */
  readonly values?: Readonly<Record<string, string>>
  readonly children?: Child
}

/** Renders a POST form with the CSRF token. Renders nothing if the user has read-only access. */
export function Form({action, children, class: name, values = {}}: FormProps) {
  const key = useContext(FormKey)
  if (key === undefined) return <></>
  return (
    <form method="post" action={action} class={name}>
      {Object.entries({...values, key}).map(([field, value]) => (
        <input type="hidden" name={field} value={value} />
      ))}
      {children}
    </form>
  )
}

export function BackUpAllButton() {
  return (
    <Form action="/runs">
      <button type="submit">Back up everything now</button>
    </Form>
  )
}
