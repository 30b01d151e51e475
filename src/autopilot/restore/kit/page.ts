import encodeQr from 'qr'
import {kitNotes, type Kit} from './kit.js'

/** Maximum bytes per QR code, low enough for a phone to scan it from paper. */
const MAX_BYTES = 900

const escaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')

/** Returns the recovery kit as a printable HTML page. Its QR codes save typing the passwords. */
export function kitPage(kit: Kit): string {
  const {computer, files} = kit
  const codes = files.flatMap(({name, text}) => {
    const parts = qrChunks(text)
    return parts.map((part, index) => {
      const title = parts.length === 1 ? name : `${name}, part ${index + 1} of ${parts.length}`
      return `<figure>${encodeQr(part, 'svg')}<figcaption>${escaped(title)}</figcaption></figure>`
    })
  })
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Recovery kit of ${escaped(computer)}</title>
<style>
body { font: 11pt/1.4 sans-serif; margin: 2rem auto; max-width: 46rem; padding: 0 1rem }
pre, code { font-family: monospace; font-size: 9pt; overflow-wrap: anywhere; white-space: pre-wrap }
pre { border: 1px solid #999; padding: 0.5rem }
figure { display: inline-block; margin: 0 1rem 1rem 0; width: 14rem }
figure svg { display: block; width: 100% }
</style>
<h1>Recovery kit of ${escaped(computer)}</h1>
${kitNotes(kit)
  .map((text) => `<p>${escaped(text)}</p>`)
  .join('\n')}
${files.map(({name, text}) => `<p><code>${escaped(name)}</code>:</p><pre>${escaped(text)}</pre>`).join('\n')}
${codes.join('\n')}
</html>
`
}

/** Splits a text at line breaks into chunks that each fit into a QR code. */
function qrChunks(text: string): string[] {
  const parts = ['']
  for (const line of text.split(/(?<=\n)/)) {
    const last = parts.at(-1) ?? ''
    if (last !== '' && Buffer.byteLength(last + line) > MAX_BYTES) parts.push(line)
    else parts[parts.length - 1] = last + line
  }

  return parts
}
