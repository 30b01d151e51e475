/** Makes each Copy button copy the command before it. */
export function enableCopying(): void {
  document.addEventListener('click', ({target}) => {
    if (target instanceof HTMLElement && target.matches('button.copy')) void copy(target)
  })
}

async function copy(button: HTMLElement): Promise<void> {
  const code = button.previousElementSibling!
  try {
    await navigator.clipboard.writeText(code.textContent)
    for (const other of document.querySelectorAll('button.copy')) other.classList.toggle('done', other === button)
  } catch {
    // Browsers offer the clipboard only over HTTPS and on localhost.
    getSelection()?.selectAllChildren(code)
  }
}
