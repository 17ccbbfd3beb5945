/** One process of the application: a member or the client. */
import type { Cluster, ClusterClient, Router, Session, ShardedProxy } from '../../src/node/index.js'
import type { Disk } from './disk.js'

export interface Release {
  readonly appVersion: number
  readonly stateVersion: number
}

export class Process {
  node: Cluster | undefined
  client: ClusterClient | undefined
  ledgers: (ShardedProxy & { readonly shardsHere?: number }) | undefined
  router: Router | undefined
  session: Session | undefined
  /** It has joined, and has not begun to stop. */
  isServing = false
  /** It still serves, but the application has stopped naming it in calls, and starts no export on it. */
  isDraining = false
  /** When it began to serve, and when it began to stop. */
  readyMs: number | undefined
  stopMs: number | undefined
  /** Its shutdown does not wait for its own calls. */
  abandonsCalls = false
  isCrashed = false
  /** It runs the previous release of skein. */
  isOld = false
  /** Its machine was lost, together with the disk. */
  isLost = false
  endMs: number | undefined
  /** Set during a pause, and resolved at its end. */
  paused: Promise<void> | undefined
  readonly pauseEndsMs: number[] = []
  /** When its event loop last resumed after a block. */
  blockEndMs = Number.NEGATIVE_INFINITY

  /** The client and the gateways have no disk. */
  constructor(
    readonly name: string,
    readonly disk?: Disk,
  ) {}

  /** A test cluster cannot stop the application's code, so each step of a handler begins with this call. */
  requireAlive(): void {
    if (this.isCrashed) throw new Error('this process has crashed')
  }
}
