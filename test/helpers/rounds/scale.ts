/**
 * Chooses the size of a test, such as its number of random rounds. `npm run test:long` runs every test file that
 * imports this module with the full size, and so does `FULL_SCALE=1`.
 */
export function scaled<T>(sizes: {readonly small: T; readonly full: T}): T {
  return process.env['FULL_SCALE'] ? sizes.full : sizes.small
}
