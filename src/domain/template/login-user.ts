import type {GuestType} from '../guest.js'
import {imageCatalog, REMOVED_IMAGES, type CloudImage} from './image-catalog.js'
import {readProvenance} from './provenance.js'

/**
 * The user that gets a guest's SSH keys: root in a container; in a VM the cloud-init user, or else the default user of
 * the image that its notes name. The result is not validated; see `isUserName`.
 * @param images the user's own images, by name
 */
export function loginUser(
  type: GuestType,
  {ciuser, description}: Readonly<Record<string, unknown>>,
  images: Readonly<Record<string, CloudImage>> = {},
): string | undefined {
  if (type === 'lxc') return 'root'
  if (typeof ciuser === 'string') return ciuser

  const provenance = typeof description === 'string' ? readProvenance(description) : undefined
  if (provenance === undefined) return undefined

  const image = imageCatalog(images).find(({name}) => name === provenance.image) ?? REMOVED_IMAGES[provenance.image]
  return image?.user
}
