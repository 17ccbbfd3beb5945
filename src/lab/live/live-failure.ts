/** The error that aborts a run with live processes. */

/** What failed. `skein load` derives its error code and remedy from this. */
export type FailureKind =
  | 'process'
  | 'host'
  | 'program'
  | 'nodeStart'
  | 'noStorage'
  | 'notFormed'
  | 'scenario'
  | 'timeout'
  | 'interrupted'

export class LiveFailure extends Error {
  constructor(
    message: string,
    readonly kind: FailureKind = 'process',
    options?: ErrorOptions,
  ) {
    super(message, options)
  }
}

export function failureKindOf(error: unknown): FailureKind | undefined {
  return error instanceof LiveFailure ? error.kind : undefined
}
