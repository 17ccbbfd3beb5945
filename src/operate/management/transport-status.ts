/** The body of `/transport`, which the dashboard of a transport shows. */
import type { FailingCalls } from '../../cluster/diagnostics/failing-calls.js'
import type { InstanceReport } from '../../messaging/observed/observed-transport.js'

export interface TransportStatus {
  /** The transport's `name` option. */
  readonly name: string
  /** Its advertised address, or without `listen` its nodeId. */
  readonly node: string
  readonly ready: boolean
  /** Why it is not ready. */
  readonly why?: string
  /** The number of peers that have connected to this transport, and are still connected. */
  readonly callerCount: number
  /** Up to 256 of them. Only a caller that listens has an address. `host` is where its connection came from. */
  readonly callers: readonly { readonly nodeId: string; readonly address?: string; readonly host?: string }[]
  readonly routers: readonly {
    /** The router's targets. */
    readonly name: string
    readonly instances: readonly InstanceFigures[]
  }[]
  /** The message types of which over 5% of the calls fail on this transport. */
  readonly failingCalls: readonly FailingCalls[]
}

export interface InstanceFigures {
  readonly address: string
  readonly state: InstanceReport['state']
  /** Why the instance gets no calls, unless it is `available` or `stalled`. */
  readonly problem: string
  /** The measured attempts of requests, and those that have failed. */
  readonly calls: number
  readonly errors: number
}
