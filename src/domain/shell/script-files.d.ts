// A script file is imported as its text. The extensions are those of scripts/build/script-files.cjs.

declare module '*.awk' {
  const text: string
  export default text
}

declare module '*.pl' {
  const text: string
  export default text
}

declare module '*.py' {
  const text: string
  export default text
}

declare module '*.sed' {
  const text: string
  export default text
}

declare module '*.sh' {
  const text: string
  export default text
}
