/**
 * Resolves a host and races connects to its addresses, like `native/io/connector.h`. Node's own
 * `autoSelectFamily` cancels each attempt when it starts the next, so it misses addresses slower than 250 ms.
 */
import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { closeSync, openSync } from 'node:fs'
import { connect, isIP, type Socket } from 'node:net'
import { devNull, networkInterfaces } from 'node:os'
import type { Address } from '../../core/model/address.js'
import type { DialFailure } from '../control/io.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import { dialFailure } from './socket-errors.js'

const { keepAliveMs, nextAddressMs, resolvedAddressesMax } = TRANSPORT_LIMITS

/** All connections use TCP keepalive, because an unwatched link has no heartbeats to detect a dead peer. */
export const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: keepAliveMs } as const

/** One of the two is called, once, and never from the constructor. */
export interface ConnectorEvents {
  onConnected(socket: Socket): void
  onFailed(reason: DialFailure): void
}

export class Connector {
  private candidates: string[] = []
  private readonly attempts = new Set<Socket>()
  private readonly errors: Error[] = []
  private timer: NodeJS.Timeout | undefined
  private isStopped = false

  constructor(
    private readonly address: Address,
    private readonly events: ConnectorEvents,
  ) {
    const begin = (hosts: string[]) => {
      this.candidates = hosts
      this.tryNext()
    }
    if (isIP(address.host) !== 0) begin([withNamedZone(address.host)])
    else
      void addressesOf(address.host).then(begin, (error: Error) => {
        this.errors.push(error)
        this.tryNext()
      })
  }

  /** Cancels all attempts. No callback follows. */
  stop(): void {
    this.isStopped = true
    clearTimeout(this.timer)
    for (const socket of this.attempts) socket.destroy()
    this.attempts.clear()
  }

  private tryNext(): void {
    if (this.isStopped) return
    clearTimeout(this.timer)
    const host = this.candidates.shift()
    if (host === undefined) {
      if (this.attempts.size === 0) this.events.onFailed(dialFailure(new AggregateError(this.errors)))
      return
    }
    const socket = connect({ host, port: this.address.port, allowHalfOpen: true, ...KEEP_ALIVE })
    this.attempts.add(socket)
    socket.on('error', (error) => {
      if (!this.attempts.delete(socket)) return
      this.errors.push(error)
      this.tryNext()
    })
    socket.once('connect', () => {
      this.attempts.delete(socket)
      this.stop()
      this.events.onConnected(socket)
    })
    if (this.candidates.length > 0) this.timer = setTimeout(() => this.tryNext(), nextAddressMs)
  }
}

async function addressesOf(name: string): Promise<string[]> {
  try {
    return interleaveFamilies(await lookup(name, { all: true, verbatim: true }))
  } catch (error) {
    // Without file descriptors, the resolver reports an unknown name. This throws the real error.
    closeSync(openSync(devNull, 'r'))
    throw error
  }
}

/** Removes duplicates and alternates IPv4 and IPv6, so that a broken family costs only one attempt. */
function interleaveFamilies(found: readonly LookupAddress[]): string[] {
  const [first = [], second = []] = [true, false].map((isFirst) => [
    ...new Set(
      found.filter(({ family }) => (family === found[0]?.family) === isFirst).map((one) => one.address),
    ),
  ])
  return found.flatMap((_, at) => [first[at] ?? [], second[at] ?? []].flat()).slice(0, resolvedAddressesMax)
}

/** Converts a numeric IPv6 zone to an interface name. Node ignores numeric zones, except on Windows. */
export function withNamedZone(host: string): string {
  const [, literal, zone] = /^(.*)%(\d+)$/.exec(host) ?? []
  if (zone === undefined || process.platform === 'win32') return host
  try {
    const isMeant = ({ scopeid }: { scopeid?: number | undefined }) => scopeid === Number(zone)
    const [name] = Object.entries(networkInterfaces()).find(([, list]) => list?.some(isMeant)) ?? []
    return name === undefined ? host : `${literal}%${name}`
  } catch {
    // The process is out of file descriptors. Opening the socket reports that next.
    return host
  }
}
