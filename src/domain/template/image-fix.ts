import {shellScript} from '../shell/script.js'
import fixUbuntuNetwork from './fix-ubuntu-network.sh'
import type {CloudImage} from './image-catalog.js'

const FIX_UBUNTU_NETWORK = `#!/bin/sh\n${shellScript([fixUbuntuNetwork])}\n`

/** The shell script that works around a known fault of an image while its template boots; undefined if none is needed. */
export function imageFixOf({name}: Pick<CloudImage, 'name'>): string | undefined {
  return name.startsWith('ubuntu-26.04') ? FIX_UBUNTU_NETWORK : undefined
}
