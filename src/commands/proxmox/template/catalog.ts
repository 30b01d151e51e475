import {ListCommand} from '../../../cli/list-command.js'
import type {Column} from '../../../cli/output/columns.js'
import {imageRow, knownImages, type ImageRow} from '../../../cli/template/known-images.js'

export default class TemplateCatalog extends ListCommand<ImageRow> {
  static override summary = 'List the cloud images that you can build VM templates from.'
  static override description = `The image catalog contains official x86-64 cloud images. To add your own cloud image to the catalog, define it under "images" in your config file:

images: {debian-13-lab: {url: https://mirror.lan/debian-13.qcow2, checksumUrl: https://mirror.lan/SHA512SUMS, user: ops}}

An image definition accepts these keys: url, checksumUrl or checksum (sha256:…), title, user, osType, cpu and firmware. A cloud image in your config file overrides an official image with the same name.`

  static override hiddenAliases = ['proxmox:template:catalogue']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --columns name,url,checksumUrl',
    '<%= config.bin %> <%= command.id %> -o name',
  ]

  protected readonly noun = 'images'
  protected readonly columns: readonly Column<ImageRow>[] = [
    {key: 'name', whole: true},
    {key: 'title'},
    {key: 'user'},
    {key: 'endOfLife', header: 'END OF LIFE'},
    {key: 'osType', header: 'OS', default: false},
    {key: 'cpu', header: 'CPU', default: false},
    {key: 'firmware', default: false},
    {key: 'url', header: 'URL', whole: true, rank: 1},
    {key: 'checksumUrl', header: 'CHECKSUMS', default: false},
    {key: 'checksum', default: false},
  ]

  protected fetch() {
    return knownImages(this.environment).map((images) => images.map((image) => imageRow(image)))
  }
}
