import {defined} from '../defined.js'

/** The image that a template was built from. Stored in the template's notes. */
export interface Provenance {
  /** Name of the image in the catalog: `ubuntu-24.04`. */
  readonly image: string
  /** VMID of the template. A clone has the same notes, but another VMID. */
  readonly vmid: number
  /** ISO 8601 UTC. */
  readonly builtAt: string
  /** Checksum of the image, e.g. `sha256:9f86d0…`. */
  readonly checksum: string
  readonly url: string
  /** When a newer template took over the name, ISO 8601 UTC. */
  readonly replacedAt?: string
  /** VMID of the template whose name this one was built to take over. */
  readonly replaces?: number | undefined
  /** Set if the build has applied a file, which a rebuild would not have. */
  readonly hasUserData?: true | undefined
}

const MARK = 'homelab-template:'
/** The keys of these values in the notes. */
const WORDS = {
  image: 'image',
  vmid: 'vmid',
  built: 'builtAt',
  replaced: 'replacedAt',
  replaces: 'replaces',
  checksum: 'checksum',
  url: 'url',
  userdata: 'hasUserData',
} as const

/** Formats the line for the notes: `homelab-template: image=ubuntu-24.04 vmid=9000 built=… checksum=… url=…`. */
function provenanceLine(provenance: Provenance): string {
  const words = Object.entries(WORDS).flatMap(([word, key]) => {
    const value = provenance[key]
    return value === undefined ? [] : [`${word}=${value}`]
  })
  return [MARK, ...words].join(' ')
}

/** Parses the notes; undefined if they have no such line, or if a value is missing. */
export function readProvenance(notes: string | undefined): Provenance | undefined {
  const line = lineIn(notes ?? '')
  if (line === undefined) return undefined

  const words = new Map(
    line
      .slice(MARK.length)
      .trim()
      .split(/\s+/)
      .map((word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)]),
  )
  const image = words.get(WORDS.image)
  const vmid = Number(words.get(WORDS.vmid))
  const builtAt = words.get('built')
  const checksum = words.get(WORDS.checksum)
  const url = words.get(WORDS.url)
  const replacedAt = words.get('replaced')
  const isWhole = image && builtAt && checksum && url && Number.isInteger(vmid) && !Number.isNaN(Date.parse(builtAt))
  if (!isWhole) return undefined

  const hasUserData = words.has('userdata') || undefined
  const replaces = Number(words.get(WORDS.replaces)) || undefined
  return {image, vmid, builtAt, checksum, url, ...defined({replacedAt, replaces, hasUserData})}
}

/** Like `readProvenance`, but undefined for a copy, which has inherited the notes and may contain more than the image. */
export function ownProvenance(vmid: number, {description}: Readonly<Record<string, unknown>>): Provenance | undefined {
  const provenance = readProvenance(String(description ?? ''))
  return provenance?.vmid === vmid ? provenance : undefined
}

/**
 * The VMID of the template that gives up its name, while its successor has that name too. The newest build decides,
 * because a successor can reuse the VMID that an earlier one has freed.
 */
export function supersededAmong(namesakes: readonly Provenance[]): number | undefined {
  return namesakes.toSorted((a, b) => Date.parse(b.builtAt) - Date.parse(a.builtAt))[0]?.replaces
}

/** Replaces the line in the notes, and keeps all other text. */
export function withProvenance(notes: string | undefined, provenance: Provenance): string {
  const text = notes ?? ''
  const line = provenanceLine(provenance)
  const old = lineIn(text)
  if (old !== undefined) return text.replace(old, () => line)
  return text.trim() === '' ? line : `${text.trimEnd()}\n\n${line}`
}

/** Gives notes the build date and image of the current ones, if both describe the same template. A rebuild changes those. */
export function withCurrentBuild(notes: string, current: string): string {
  const [described, built] = [readProvenance(notes), readProvenance(current)]
  if (described === undefined || built?.vmid !== described.vmid || built.image !== described.image) return notes

  const {builtAt, checksum, url} = built
  return builtAt === described.builtAt ? notes : withProvenance(notes, {...described, builtAt, checksum, url})
}

function lineIn(notes: string): string | undefined {
  return notes.split(/\r?\n/).find((line) => line.startsWith(MARK))
}
