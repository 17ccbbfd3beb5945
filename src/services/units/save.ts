/** `save`, as users call it. */

/** Where a state is kept. */
export interface SaveReceipt {
  /** Undefined where it was kept already, or nothing is. */
  readonly version: number | undefined
  /**
   * The nodeIds of the other members that have it on their disks. Empty: it is lost with this machine. Undefined where nothing of it is kept here, and with a
   * store of `skein/snapshots`, which is as safe as that is.
   */
  readonly copies: readonly string[] | undefined
}

export interface Save {
  /** Also tells whether there are copies elsewhere. */
  (options: { readonly receipt: true }): Promise<SaveReceipt>
  (): Promise<number | undefined>
}

export function withReceipt(
  save: () => Promise<number | undefined>,
  copies: () => SaveReceipt['copies'],
): Save {
  // It may be a listener, and be given anything.
  return (async (options?: { readonly receipt?: unknown }) => {
    const version = await save()
    return options?.receipt === true ? { version, copies: copies() } : version
  }) as Save
}
