import type {View} from './program.js'

/** The views of one `Autopilot`, by the name of their service. */
export class Views {
  private readonly views = new Map<string, View>()

  of(service: string, create: () => View): View {
    const view = this.views.get(service) ?? create()
    this.views.set(service, view)
    return view
  }

  async close(service: string): Promise<void> {
    await this.views.get(service)?.close()
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.views.values()].map((view) => view.close()))
  }
}
