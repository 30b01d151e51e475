/** Detects a new login or fingerprint while the daemon runs. Its connection would otherwise keep the old one. */
export class LoginWatch {
  private constructor(
    private readonly readDigest: () => Promise<string | undefined>,
    private digest: string | undefined,
  ) {}

  /** @param readDigest returns a checksum of the login, or undefined if it is unreadable */
  static async start(readDigest: () => Promise<string | undefined>): Promise<LoginWatch> {
    return new LoginWatch(readDigest, await readDigest())
  }

  /** True once for each change. An unreadable login is no change, so that a typo does not end a working connection. */
  async hasChanged(): Promise<boolean> {
    const previous = this.digest
    this.digest = (await this.readDigest()) ?? previous
    return this.digest !== previous
  }
}
