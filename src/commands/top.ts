import {Flags} from '@oclif/core'
import {BaseCommand} from '../cli/base-command.js'
import {stateColors} from '../cli/output/render.js'
import {processStreams} from '../cli/process/raw-streams.js'
import {wantsColor} from '../cli/process/runtime.js'
import {readSample} from '../cli/top/sample.js'
import {firstState, guestsIn, tasksIn, type Sample} from '../cli/top/state.js'
import {topLines} from '../cli/top/view.js'
import {suspend, watch} from '../cli/top/watch.js'
import type {ClusterResources} from '../domain/cluster/resources.js'
import type {TaskSummary} from '../domain/task/task.js'
import {homelab} from '../domain/text/advice.js'

/** Guests are sorted by the memory they use. */
interface TopReport extends Pick<ClusterResources, 'nodes' | 'storages'> {
  readonly guests: ClusterResources['guests']
  readonly tasks: readonly TaskSummary[]
}

const ROWS_ELSEWHERE = 1000
const WIDTH_ELSEWHERE = 120

/** Shows the cluster, and updates every two seconds with two requests, however many guests there are. */
export default class Top extends BaseCommand<TopReport> {
  static override summary = 'Show live resource usage of guests and nodes.'
  static override description = [
    'Sort guests by memory (M), CPU (P), disk (D) or network (N). In `homelab top`, press / to filter guests, Tab to switch to the task list, and ? to see all keys.',
    'You can start, shut down or snapshot the selected guest, open its console, or view its usage history.',
    'Proxmox VE updates the usage figures every 10 seconds.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --once',
    "<%= config.bin %> <%= command.id %> --once --jq '.guests[0].name'",
  ]
  static override flags = {
    once: Flags.boolean({
      description: 'Print the current resource usage once and exit. Without a terminal, --once is the default.',
    }),
  }

  override async run(): Promise<TopReport> {
    const {flags} = await this.parse(Top)
    return flags.once ? this.print() : this.watch()
  }

  private async print(): Promise<TopReport> {
    const state = firstState(await this.first())
    const {nodes, storages} = state.sample.resources
    const columns = this.runtime.stdout.columns ?? WIDTH_ELSEWHERE
    const lines = topLines(state, {columns, rows: ROWS_ELSEWHERE, isPiped: !this.runtime.stdout.isTTY}).slice(0, -2)
    return this.present({guests: guestsIn(state), nodes, storages, tasks: tasksIn(state)}, {text: lines.join('\n')})
  }

  private async watch(): Promise<TopReport> {
    const streams = this.runtime.rawStreams?.() ?? processStreams(this.runtime.platform)
    const {runtime, signal} = this
    if (!streams.isTerminal || !runtime.stdout.isTTY || this.format !== 'table') return this.print()

    const paint = wantsColor(runtime.stdout, runtime.env) ? await stateColors() : undefined
    let state = firstState(await this.first())
    while (true) {
      const watched = await watch(state, streams, {
        paint,
        signal,
        read: () => this.sample(),
        sleep: (ms, until) => runtime.sleep(ms, until),
      })
      if (watched.errand === undefined) break

      state = watched.state
      if (watched.errand === 'suspend') {
        // Continues here when the shell resumes the process. Windows has no job control.
        if (runtime.platform !== 'win32') suspend()

        continue
      }

      const {argv, id} = watched.errand
      this.note(`$ ${String(this.hints.adapt(homelab`${id.split(':')} ${argv}`))}`)
      await this.runOther(id, argv)
      // Waits so that the user can read the command's output before the screen is redrawn.
      await this.prompt.text('Enter: back to the overview', '--once').match(
        () => undefined,
        () => undefined,
      )
    }

    const {nodes, storages} = state.sample.resources
    return this.present({guests: [], nodes, storages, tasks: []}, {text: ''})
  }

  private async first(): Promise<Sample> {
    const sample = await this.sample()
    return typeof sample === 'string' ? this.fail('unreachable', sample) : sample
  }

  private async sample(): Promise<Sample | string> {
    return readSample(await this.pve())
  }
}
