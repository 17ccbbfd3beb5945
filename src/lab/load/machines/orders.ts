/** What the coordinator of a load test and its hosts say to each other: JSON, by skein's own messages. */
import { createRequire } from 'node:module'
import type { PacketRule } from '../../live/port-filter.js'
import type { Capacity } from '../capacity.js'
import type { HostCommand } from '../host-protocol.js'
import type { Hardware } from './shared-cores.js'

export const NETWORK_NAME = 'skein-load'
export const TOPIC = { hello: 'load.hello', order: 'load.order', ended: 'load.ended' } as const
/** Who has heard nothing of the other for so long gives it up. The coordinator asks each second. */
export const SILENCE_MAX_MS = 30_000

export const { version: VERSION } = createRequire(import.meta.url)('../../../../package.json') as {
  version: string
}

/** From a host. The answer is a `Welcome`. */
export interface Hello {
  readonly version: string
  readonly machine: string
  readonly capacity: Capacity
  readonly hardware: Hardware
  /** Why it drops no packets; absent where it does. */
  readonly noCuts?: string | undefined
}

export interface Welcome {
  readonly refusal?: string
}

/** From the coordinator. A `process` is a number that it has given. */
export type Order =
  /** Answered with the host's clock. */
  | { readonly do: 'clock' }
  /** Answered with ports on which nodes can listen. */
  | { readonly do: 'ports'; readonly count: number; readonly except: readonly number[] }
  | { readonly do: 'start'; readonly process: number; readonly name: string }
  /** Answered with what the process answers. */
  | {
      readonly do: 'ask'
      readonly process: number
      readonly command: HostCommand
      readonly timeoutMs: number
    }
  | { readonly do: 'signal'; readonly process: number; readonly signal: NodeJS.Signals }
  /** Without a rule nothing is dropped any more. */
  | { readonly do: 'filter'; readonly rule?: PacketRule | undefined }
  /** This cluster is over; another may follow. */
  | { readonly do: 'clear' }
  | { readonly do: 'end' }

export type Reply = { readonly answer?: unknown; readonly error?: string }
