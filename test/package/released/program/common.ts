import {
  type Cluster,
  type ClusterState,
  type EventOf,
  type JoinOptions,
  joinCluster,
  type Logger,
  manual,
  type ShellEventType,
} from 'skein'
import { memoryNetwork, type TestNetwork } from 'skein/testing'
import { listen } from './events.js'

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const text = (data: Uint8Array): string => new TextDecoder().decode(data)
export const logger: Logger = { debug() {}, info() {}, warn() {}, error() {} }
/** For every time limit: a busy machine must not reach it. */
export const LONG_MS = 50_000

/** Starts nodes on one network in memory. Number 1 founds the cluster. */
export function nodes(shared: Partial<JoinOptions> = {}, network: TestNetwork = memoryNetwork()) {
  return async (number: number, own: Partial<JoinOptions> = {}): Promise<Cluster> => {
    const cluster = await joinCluster({
      name: 'released',
      nodeId: `n${number}`,
      listen: `10.0.0.${number}:1`,
      seeds: ['10.0.0.1:1'],
      roles: ['worker'],
      transport: network.transport,
      downing: manual(),
      heartbeat: { acceptablePauseMs: LONG_MS, stalledAfterMs: 25_000 },
      ...shared,
      ...own,
    })
    listen(cluster)
    return cluster
  }
}

export function next<T extends ShellEventType>(cluster: Cluster, type: T): Promise<EventOf<T>> {
  return new Promise((resolve) => cluster.once(type, resolve))
}

export async function until(cluster: Cluster, holds: (state: ClusterState) => boolean): Promise<void> {
  for await (const _ of cluster.events()) if (holds(cluster.state)) return
  throw new Error('closed while it was waited for')
}

export async function allUp(...all: Cluster[]): Promise<void> {
  for (const cluster of all)
    await until(
      cluster,
      ({ members }) => members.filter(({ status }) => status === 'up').length === all.length,
    )
}

/** A promise for what a callback will be given. */
export function awaited<T = void>(): [Promise<T>, (value: T) => void] {
  let give!: (value: T) => void
  const promise = new Promise<T>((resolve) => {
    give = resolve
  })
  return [promise, give]
}
