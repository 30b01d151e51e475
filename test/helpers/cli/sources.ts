/** The option with which a child process of Node can import the sources. */
export const IMPORT_SOURCES = `--import=${new URL('../../../scripts/sources.mjs', import.meta.url).href}`
