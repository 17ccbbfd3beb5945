/** The JSON messages between a load test's coordinator and its hosts, sent over skein's own transport. */
import { createRequire } from 'node:module'
import type { FailureKind } from '../../live/live-failure.js'
import type { PacketRule } from '../../live/port-filter.js'
import type { Capacity } from '../capacity.js'
import type { ClockRate } from '../dilation/cluster-time.js'
import type { HostCommand } from '../host-protocol.js'
import type { Hardware } from './shared-cores.js'

export const NETWORK_NAME = 'skein-load'
export const TOPIC = { hello: 'load.hello', command: 'load.order', ended: 'load.ended' } as const
/** Either side gives up after this long without a message. The coordinator polls every second. */
export const SILENCE_MAX_MS = 30_000

export const { version: VERSION } = createRequire(import.meta.url)('../../../../package.json') as {
  version: string
}

/** A host's request to join. The reply is a `Welcome`. */
export interface Hello {
  readonly version: string
  readonly machine: string
  readonly capacity: Capacity
  readonly hardware: Hardware
  /** Why the host cannot drop packets. Absent if it can. */
  readonly noCuts?: string | undefined
}

export interface Welcome {
  readonly refusal?: string
}

/** A command from the coordinator, which also assigns the `process` numbers. */
export type MachineCommand =
  /** Returns the host's clock. */
  | { readonly do: 'clock' }
  /** Returns true, or why the host cannot slow clocks. */
  | { readonly do: 'tryDilation' }
  /** Returns free ports. */
  | { readonly do: 'ports'; readonly count: number; readonly except: readonly number[] }
  | { readonly do: 'start'; readonly process: number; readonly name: string }
  /** `rate.sinceMs` is on the host's clock. */
  | { readonly do: 'setClock'; readonly rate: ClockRate; readonly factorMax: number }
  /** Forwards a command to a node process and returns its reply. */
  | {
      readonly do: 'ask'
      readonly process: number
      readonly command: HostCommand
      readonly timeoutMs: number
    }
  | { readonly do: 'signal'; readonly process: number; readonly signal: NodeJS.Signals }
  /** Sets the packet filter, or clears it if `rule` is absent. */
  | { readonly do: 'filter'; readonly rule?: PacketRule | undefined }
  /** Ends the current cluster. Another may follow. */
  | { readonly do: 'clear' }
  | { readonly do: 'end' }

export type Reply = {
  readonly answer?: unknown
  readonly error?: string
  readonly kind?: FailureKind | undefined
}
