/** A stub for the `debug` package, which oclif uses for tracing and which slows down startup. Use `--debug` instead. */
const silent = Object.assign(() => {}, {enabled: false, extend: () => silent})

export default () => silent
