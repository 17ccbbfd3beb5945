/** The state of a client, as its metrics read it. */
import type { CallCounts } from '../../messaging/metering/call-meter.js'
import type { AvoidedMember } from '../../messaging/routing/pools.js'

/** The property of a client that holds its `ObservedClient`. Other copies of the package read it too. */
export const OBSERVED_CLIENT: unique symbol = Symbol.for('skein.observedClient')

export interface ObservedClient {
  /** The name of the cluster. */
  readonly name: string
  readonly nodeId: string
  /** True while the client is open and follows a member. */
  isReady(): boolean
  calls(): { readonly types: readonly CallCounts[]; readonly avoided: readonly AvoidedMember[] }
  /** Measures calls until the returned function is called. */
  measureCalls(): () => void
}

/** Returns undefined for anything but a client. */
export function observedClientOf(node: unknown): ObservedClient | undefined {
  return (node as { readonly [OBSERVED_CLIENT]?: ObservedClient } | undefined)?.[OBSERVED_CLIENT]
}
