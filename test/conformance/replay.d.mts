export interface StepResult {
  readonly index: number
  readonly step: {readonly name: string}
  readonly problems: readonly object[]
}

export function replay(recording: unknown, url: string, state: unknown): Promise<StepResult[]>
