const TIME = new Intl.DateTimeFormat('en-GB', {
  day: 'numeric',
  month: 'short',
  hour: '2-digit',
  minute: '2-digit',
  timeZoneName: 'short',
})

/** Shows when a page has lost its connection to the daemon, because its states would otherwise pass for current ones. */
export class ConnectionNotice {
  private readonly notice = document.querySelector<HTMLElement>('[data-connection]')!
  private readonly title = document.title
  /** When the page first noticed a problem, in ms since 1970. */
  private since: number | undefined

  get isLost(): boolean {
    return !this.notice.hidden
  }

  /** Notes the time of an interruption that may be harmless. A hidden tab finds out only when it is shown again. */
  suspect(time = Date.now()): number {
    this.since ??= time
    return this.since
  }

  dismissSuspicion(): void {
    this.since = undefined
  }

  /** @param time when the failed request began, in ms since 1970 */
  lose(time: number): void {
    if (this.isLost) return

    this.notice.textContent = `No connection to the daemon since ${TIME.format(this.suspect(time))}. This page is out of date, and backups and checks may have stopped.`
    this.notice.hidden = false
    document.title = `No connection – ${this.title}`
  }

  regain(): void {
    this.dismissSuspicion()
    this.notice.hidden = true
    document.title = this.title
  }
}
