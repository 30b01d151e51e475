import {statSync} from 'node:fs'
import {ok, Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {FileContent} from '../../domain/file/file.js'
import {parseUnresolvedImage, type PublishedImage} from '../../domain/file/published-image.js'
import {imageReader} from '../process/image-reader.js'

const isFile = Result.fromThrowable((file: string) => statSync(file).isFile())

/** The disk or ISO image at an absolute path. Undefined for any other file, which is uploaded as it is. */
export function localImage(content: FileContent, file: string): PublishedImage | undefined {
  if (content === 'vztmpl' || !isFile(file).unwrapOr(false)) return undefined

  const image = parseUnresolvedImage({content, text: file}, file).unwrapOr(undefined)
  return image?.kind === 'local' ? image : undefined
}

/** The file name after unpacking. An `.img` disk gets the extension of its format. Fails like `ImageReader`. */
export async function unpackedName(image: PublishedImage): Promise<Result<string, Failure>> {
  const {content, extension, stem} = image
  if (content === 'iso' || extension !== 'img') return ok(`${stem}.${extension}`)
  return (await imageReader.format(image)).map((format) => `${stem}.${format}`)
}
