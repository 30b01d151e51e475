const VERSION_INDEX = 12
const VARIANT_INDEX = 16

/** A version 4 UUID. @param random uniform in [0, 1) */
export function uuidFrom(random: () => number): string {
  const digits = Array.from({length: 32}, (_, index) => {
    const digit = Math.floor(random() * 16)
    if (index === VERSION_INDEX) return '4'
    if (index === VARIANT_INDEX) return (8 + (digit % 4)).toString(16)
    return digit.toString(16)
  }).join('')
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5')
}
