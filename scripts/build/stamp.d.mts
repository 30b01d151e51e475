import type {Metafile} from 'esbuild'

export function inputsOf(root: string): string
export function writeStamp(root: string, stage: string, inputs: string, metafile: {readonly inputs: object}): void
export function isBuilt(root: string): boolean
export function builtMetafile(root: string): Metafile
