/**
 * Returns the host ranges of an ID map that root may not use, as `FIRST:COUNT`. The rules are those of newuidmap: adjacent grants
 * add up, and root may always map its own ID. Returns none if the file has no grant for root, because it was then probably not read.
 * @param idmap the values of `lxc.idmap`, one per line
 * @param file the contents of /etc/subuid for `u`, or of /etc/subgid for `g`
 */
export function ungrantedRanges(idmap: string, kind: 'g' | 'u', file: string): string[] {
  const grants = rangesIn(file, /^(?:root|0):(\d+):(\d+)\s*$/gm).sort((a, b) => a.first - b.first)
  if (grants.length === 0) return []

  const isGranted = ({count, first}: Range): boolean => {
    let next = first
    for (const grant of grants) if (grant.first <= next) next = Math.max(next, grant.first + grant.count)
    return next >= first + count || (first === 0 && count === 1)
  }

  return rangesIn(idmap, new RegExp(String.raw`^${kind}\s+\d+\s+(\d+)\s+(\d+)\s*$`, 'gm'))
    .filter((range) => !isGranted(range))
    .map(({count, first}) => `${first}:${count}`)
}

interface Range {
  readonly first: number
  readonly count: number
}

function rangesIn(text: string, pattern: RegExp): Range[] {
  return [...text.matchAll(pattern)].map(([, first, count]) => ({first: Number(first), count: Number(count)}))
}
