// The empty export makes this file a module, so that it extends the state instead of declaring it.
export {}

declare module '../kernel/state.js' {
  interface State {
    acmeAccounts: PropertyRecord
    acmePlugins: PropertyRecord
    cpuModels: PropertyRecord
    realmSyncJobs: PropertyRecord
  }
}
