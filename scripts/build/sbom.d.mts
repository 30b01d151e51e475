import type {Metafile} from 'esbuild'

export interface Sbom {
  readonly bomFormat: string
  readonly components: readonly {
    readonly name: string
    readonly version: string
    readonly purl: string
    readonly cpe?: string
  }[]
}

export function sbomOf(metafile: Metafile, root: string): Sbom
export function standaloneSbom(sbom: Sbom, platform: string): Sbom
