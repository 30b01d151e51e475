import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {creationOn} from '../../domain/create/defaults.js'
import {otherSource, remainingOptions} from '../../domain/create/unfinished.js'
import {defined} from '../../domain/defined.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {formatSize} from '../../domain/text/size.js'
import {Visibility} from '../access/visibility.js'
import {Service} from '../service.js'
import {findTemplate} from './find-template.js'
import {PreparedClones} from './prepared.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Pve} from '../../repositories/pve.js'
import type {SetupSteps} from '../create/finish.js'
import type {GuestCreateRequest} from '../create/request.js'
import type {GuestMaker, PreparedGuests, UnfinishedGuest} from '../create/sources.js'
import type {TemplateRecipe} from './settings.js'

/** Creates guests by cloning a template. */
export class GuestCloneMaker<R extends GuestCreateRequest> extends Service implements GuestMaker<R> {
  constructor(
    pve: Pve,
    private readonly recipe: TemplateRecipe<R>,
  ) {
    super(pve)
  }

  prepare(request: R, resources: ClusterResources): ResultAsync<PreparedGuests, Failure> {
    const {recipe} = this
    const source = recipe.sourceOf(request)
    if (source === undefined) return failAsync('unexpected', 'a clone needs a template')
    const {description, format, linked, template} = source
    const options = this.optionsIn(resources)
    return recipe
      .check(request)
      .andThen(() => checkStorage(request, linked))
      .andThen(() => findTemplate(resources.guests, recipe.type, template))
      .andThen((copies) => checkDiskSize(request, copies).map(() => copies))
      .asyncAndThen((copies) => okAsync(copies))
      .orElse((failed) => this.pve.service(Visibility).explain<readonly Guest[]>(failed, resources.guests.length))
      .map((copies) => {
        const order = {request, copies, recipe: {...recipe, options}, linked, ...defined({description, format})}
        return new PreparedClones(order, this.pve)
      })
  }

  resume(request: R, {guest, mark, resources}: UnfinishedGuest): Result<SetupSteps, Failure> {
    const {recipe} = this
    const template = recipe.sourceOf(request)?.template.replace(/^vmid=/, '')
    if (template === undefined || !mark.template.includes(template)) return err(otherSource(guest, mark))
    const options = this.optionsIn(resources)
    const {diskBytes} = creationOn(guest.node, request.layers)
    return recipe.check(request).map(() => ({
      configure: (config) =>
        remainingOptions(recipe.type, mark, config, (inherited) => options(request, guest.node, inherited)),
      ...defined({diskBytes, bootDisk: mark.bootDisk}),
    }))
  }

  /** The options of the recipe. Additional disks get the default format of their storage. */
  private optionsIn({storages}: ClusterResources): TemplateRecipe<R>['options'] {
    return (...requested) => this.recipe.options(...requested).map((all) => withDiskFormats(all, storages))
  }
}

/** A linked clone stays on the storage of its template; a default storage is ignored. */
function checkStorage({layers}: GuestCreateRequest, linked: boolean): Result<void, Failure> {
  const {storage} = layers.requested
  if (!linked || storage === undefined) return ok(undefined)
  return fail(
    'usage',
    'a linked clone stays on the storage of its template: --storage cannot be combined with --linked',
    {
      hint: 'Omit one of the two flags',
      details: {field: 'storage', value: storage},
    },
  )
}

/**
 * Refuses a `--disk-size` below the template's boot disk, because disks can only grow. The guest list already has that
 * size.
 */
function checkDiskSize({layers}: GuestCreateRequest, copies: readonly Guest[]): Result<void, Failure> {
  const minimum = Math.max(...copies.map((copy) => copy.diskBytes ?? 0))
  const {diskBytes} = layers.requested
  if (diskBytes === undefined || diskBytes >= minimum) return ok(undefined)
  return fail(
    'usage',
    `--disk-size ${formatSize(diskBytes)} is smaller than the boot disk of the template (${formatSize(minimum)})`,
    {
      hint: 'Disks can only grow: use at least the size of the template',
      details: {field: 'disk-size', value: diskBytes, minimum},
    },
  )
}
