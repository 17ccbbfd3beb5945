/** Helpers for real nodes in one process: fast timings and cleanup. */

import { type Address, formatAddress } from '../../src/base/address.js'
import type { Logger } from '../../src/base/options/types.js'
import { RealClock } from '../../src/base/time/virtual-clock.js'
import type { ShellEventType } from '../../src/cluster/events/events.js'
import { joinAsMember } from '../../src/cluster/join-as-member.js'
import type { Membership } from '../../src/cluster/membership.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import type { ClusterState } from '../../src/membership/model/model.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import { nativeAvailable } from '../../src/transport/native/load.js'
import type { TransportFactory } from '../../src/transport/transport.js'
import { waitFor } from '../support/wait.js'

/** Ten heartbeats per second, for fast failure detection. */
export const QUICK = {
  heartbeat: { intervalMs: 100, acceptablePauseMs: 800, stalledAfterMs: 500 },
  dial: { connectTimeoutMs: 500, backoffMinMs: 20, backoffMaxMs: 200, backoffWatchedMaxMs: 100 },
} as const satisfies Partial<MemberOptions>

export type TransportName = 'native' | 'net' | 'memory'

/** Nodes of one test on one transport; `end` closes whatever is still open. */
export class Nodes {
  readonly name: string
  readonly network = new MemoryNetwork({ clock: new RealClock() })
  readonly #transport: 'native' | 'net' | TransportFactory
  readonly #open = new Set<Membership>()
  static #clusters = 0

  constructor(transport: TransportName) {
    Nodes.#clusters += 1
    this.name = `test-${process.pid}-${Nodes.#clusters}`
    this.#transport = transport === 'memory' ? (options) => this.network.createTransport(options) : transport
  }

  /** Joins through `seeds`, or founds a cluster if there are none. */
  async join(options: Partial<MemberOptions> = {}, seeds: readonly Membership[] = []): Promise<Membership> {
    const cluster = await joinAsMember({ ...this.options(seeds), ...options })
    this.#open.add(cluster)
    return cluster
  }

  options(seeds: readonly Membership[] = []): MemberOptions {
    return {
      name: this.name,
      listen: '127.0.0.1:0',
      transport: this.#transport,
      ...QUICK,
      ...(seeds.length === 0 ? {} : { seeds: seeds.map((seed) => seed.self.address) }),
    }
  }

  /** `count` nodes, named n1, n2, ..., all up everywhere. */
  async form(count: number, options: Partial<MemberOptions> = {}): Promise<Membership[]> {
    const first = await this.join({ nodeId: 'n1', ...options })
    const rest = Array.from({ length: count - 1 }, (_, i) =>
      this.join({ nodeId: `n${i + 2}`, ...options }, [first]),
    )
    const all = [first, ...(await Promise.all(rest))]
    await waitFor(() => all.every((node) => statuses(node.state) === Array(count).fill('up').join()))
    return all
  }

  async end(): Promise<void> {
    await Promise.all([...this.#open].map((node) => node.close()))
    this.#open.clear()
  }
}

export function statuses(state: ClusterState): string {
  return state.members.map((m) => m.status).join()
}

export function nodeIds(state: ClusterState): string {
  return state.members
    .map((m) => m.nodeId)
    .sort()
    .join()
}

/** Collects the types of events from now on. */
export function eventTypes(cluster: Membership): ShellEventType[] {
  const types: ShellEventType[] = []
  void (async () => {
    for await (const item of cluster.events()) if (item.type !== 'snapshot') types.push(item.type)
  })()
  return types
}

export function at(address: Address): string {
  return formatAddress(address)
}

export function recordingLogger() {
  const lines: { level: string; message: string }[] = []
  const note = (level: string) => (_facts: object, message: string) => {
    lines.push({ level, message })
  }
  const logger: Logger = {
    debug: note('debug'),
    info: note('info'),
    warn: note('warn'),
    error: note('error'),
  }
  return { lines, logger }
}

/** Without a built binary, native tests are reported as skipped, unless the run requires them. */
export const NATIVE_MISSING = process.env['SKEIN_REQUIRE_NATIVE'] !== '1' && !nativeAvailable()

/** Resolves with the next uncaught exception, keeping the test runner's own handlers out of it. */
export async function nextUncaught(): Promise<unknown> {
  const others = process.listeners('uncaughtException')
  process.removeAllListeners('uncaughtException')
  try {
    return await new Promise((resolve) => process.once('uncaughtException', resolve))
  } finally {
    for (const listener of others) process.on('uncaughtException', listener)
  }
}
