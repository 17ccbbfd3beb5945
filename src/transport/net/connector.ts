/**
 * From an address to a connected socket, as `native/io/connector.h`: the addresses of a name race. Node's own way gives an address up
 * when it tries the next one, so that one which takes longer than 250 ms to answer is never reached.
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

/** Of all connections. A link that nobody watches carries nothing: only the kernel finds out that its peer has vanished. */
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

  /** Gives up; nothing is called any more. */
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
    return inOrderOfTrial(await lookup(name, { all: true, verbatim: true }))
  } catch (error) {
    // A resolver that cannot open its files and sockets says that there is no such name. This throws the true reason.
    closeSync(openSync(devNull, 'r'))
    throw error
  }
}

/** Each address once, and the families in turn: where one of them is broken, the other has the second try. */
function inOrderOfTrial(found: readonly LookupAddress[]): string[] {
  const [first = [], second = []] = [true, false].map((isFirst) => [
    ...new Set(
      found.filter(({ family }) => (family === found[0]?.family) === isFirst).map((one) => one.address),
    ),
  ])
  return found.flatMap((_, at) => [first[at] ?? [], second[at] ?? []].flat()).slice(0, resolvedAddressesMax)
}

/** Outside of Windows Node knows zones by name only, and leaves out one that is given as a number. */
export function withNamedZone(host: string): string {
  const [, literal, zone] = /^(.*)%(\d+)$/.exec(host) ?? []
  if (zone === undefined || process.platform === 'win32') return host
  try {
    const isMeant = ({ scopeid }: { scopeid?: number | undefined }) => scopeid === Number(zone)
    const [name] = Object.entries(networkInterfaces()).find(([, list]) => list?.some(isMeant)) ?? []
    return name === undefined ? host : `${literal}%${name}`
  } catch {
    // Out of descriptors, which whoever opens a socket next is told.
    return host
  }
}
