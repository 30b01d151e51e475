const MEDIA_TYPES =
  'jpg jpeg png gif webp heic dng cr2 cr3 nef arw xmp mp4 m4v m4s mkv mov avi webm ts mp3 m4a flac wav ogg'
    .split(' ')
    .flatMap((type) => [type, type.toUpperCase()])
const MEDIA = new RegExp(`[.](?:${MEDIA_TYPES.join('|')})(?:/|$)`)
/** Exclude patterns for the same paths as `isMedia`. */
export const MEDIA_PATTERNS = MEDIA_TYPES.map((type) => `*.${type}`)

/** Photos, recordings and music are complete in themselves, so no other file depends on when they come and go. */
export function isMedia(path: string): boolean {
  return MEDIA.test(path)
}
