import {ok, safeTry} from 'neverthrow'
import type {Clock} from '../../../domain/time/clock.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Updater} from '../../core/settings/update.js'
import {ImageStore} from '../docker/updates/image-store.js'
import {ImageUpdates} from '../docker/updates/images.js'
import type {Stack} from '../docker/updates/stack.js'
import {
  checkRecreatable,
  findContainer,
  findTemplate,
  reconnectNetworkUsers,
  recreateContainer,
  startContainer,
  type Server,
} from './containers.js'

/** Returns the updater of a container that Unraid has created from a template. */
export function unraidUpdater(service: ServiceSettings, programs: Programs, clock: Clock): Updater {
  const server = {host: service.update?.host ?? service.host, programs}
  return new ImageUpdates(service, templateStack(service.container!, server), programs, clock)
}

function templateStack(name: string, server: Server): Stack {
  return {
    pullHint: 'Check the network, docker login, and the free space in the Docker vDisk (docker.img) of Unraid',

    // Read the image name from the Unraid template, because the container might be missing after an interrupted update.
    read: async (change) =>
      safeTry(async function* () {
        const {image} = yield* findTemplate(server, name)
        // Before an update, check that recreating the container would not lose data. Skip this check for a rollback,
        // which must work even if the failed version wrote to an anonymous volume.
        if (change === 'update') yield* checkRecreatable(server, name)
        return ok({services: [{name, image, isJob: false, isOptional: false, binds: [], volumes: []}]})
      }),

    containers: async () =>
      findContainer(server, name).map((container) => (container === undefined ? [] : [{...container, service: name}])),

    start: async ({areNewest, images, renamed}) =>
      safeTry(async function* () {
        const template = yield* findTemplate(server, name)
        const imageId = images.get(renamed.get(name) ?? template.image)
        const container = yield* findContainer(server, name)
        if (imageId !== undefined && imageId !== container?.image) {
          // Unraid takes the image from the template, so a tag that must stay where it is moves only for this moment.
          const store = new ImageStore(server.host, server.programs.uninterruptible())
          const borrowed = yield* store.idsOf(renamed.has(name) ? [template.image] : [])
          const script = areNewest ? 'update_container' : 'rebuild_container'
          const recreated = await recreateContainer(server, template, imageId, script)
          yield* store.tag(borrowed)
          yield* recreated
        }

        yield* startContainer(server, name)
        return reconnectNetworkUsers(server, name)
      }),
  }
}
