import {patch} from './patch.js'

/** Debounce time for typing, so that several keystrokes cause only one request. */
const PAUSE_MS = 150

type Choice = HTMLInputElement | HTMLSelectElement

/**
 * Reloads the preview of an action whenever the user changes a form field. The confirm button is disabled until the new
 * preview is shown.
 */
export function followChoices(form: HTMLFormElement): void {
  const choices = [...form.querySelectorAll<Choice>('[data-choice]')]
  const plan = form.querySelector<HTMLElement>('[data-plan]')!
  const problem = form.querySelector<HTMLElement>('[data-plan-problem]')!
  let latest = 0

  const update = async (): Promise<void> => {
    const request = ++latest
    plan.setAttribute('aria-busy', 'true')
    plan.querySelector('[data-confirm]')?.setAttribute('disabled', '')
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    if (request !== latest) return

    const url = `${form.getAttribute('action')}?${new URLSearchParams(choices.map(({name, value}) => [name, value]))}`
    const page = await load(url)
    if (request !== latest) return

    const fresh = page?.querySelector('[data-plan]') ?? undefined
    plan.hidden = fresh === undefined
    problem.hidden = fresh !== undefined
    if (fresh === undefined) {
      problem.textContent = problemOf(page)
      return
    }

    // Update the preview's DOM in place, so that any confirmation text that the user has typed is kept. This also
    // enables the confirm button, which was disabled during loading.
    patch(plan, fresh)
    history.replaceState(null, '', url)
  }

  for (const choice of choices) choice.addEventListener('input', () => void update())
  // The user may have changed a form field before this script finished loading.
  if (choices.some((choice) => isChanged(choice))) void update()
}

async function load(url: string): Promise<Document | undefined> {
  try {
    const response = await fetch(url)
    return new DOMParser().parseFromString(await response.text(), 'text/html')
  } catch {
    return undefined
  }
}

/** Returns the message and the hint of an error page. */
function problemOf(page: Document | undefined): string {
  const lines = [...(page?.querySelectorAll('[data-problem]') ?? [])].map((line) => line.textContent)
  return lines.length === 0 ? 'Cannot load the plan. Reload the page to try again.' : lines.join('. ')
}

function isChanged(choice: Choice): boolean {
  if (choice instanceof HTMLInputElement) return choice.value !== choice.defaultValue
  return choice.selectedOptions[0]?.defaultSelected !== true
}
