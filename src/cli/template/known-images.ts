import type {ResultAsync} from 'neverthrow'
import {loadConfiguration} from '../../config/load-configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import type {Failure} from '../../domain/failure.js'
import {imageCatalog, type CloudImage} from '../../domain/template/image-catalog.js'

/**
 * Returns the built-in images and those from the configuration. Fails with `config-invalid` if the configuration is
 * invalid.
 */
export function knownImages(environment: AppEnvironment): ResultAsync<CloudImage[], Failure> {
  return loadConfiguration(environment).map(({images = {}}) => imageCatalog(images))
}

/** A row in the list of images. */
export interface ImageRow extends Omit<CloudImage, 'checksum'> {
  /** URL of the published checksum. */
  readonly checksumUrl?: string
  /** Checksum from the configuration. */
  readonly checksum?: string
}

export function imageRow({checksum, ...rest}: CloudImage): ImageRow {
  return checksum.kind === 'list'
    ? {...rest, checksumUrl: checksum.url}
    : {...rest, checksum: `${checksum.checksum.algorithm}:${checksum.checksum.value}`}
}
