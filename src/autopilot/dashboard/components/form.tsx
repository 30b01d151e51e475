import {createContext, useContext, type Child} from 'hono/jsx'

/** The key that all forms send; undefined if the dashboard only shows. */
export const FormKey = createContext<string | undefined>(undefined)

interface FormProps {
  readonly action: string
  readonly class?: string
  /** Values that are sent with it. */
  readonly values?: Readonly<Record<string, string>>
  readonly children?: Child
}

/** A form that changes something. It is left out where that is not allowed. */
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
