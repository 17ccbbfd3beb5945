/**
 * Resolves a host and races connects to its addresses, like `native/io/connector.h`. Node's own
 * `autoSelectFamily` cancels each attempt when it starts the next, so it misses addresses slower than 250 ms.
 */
import { closeSync, openSync } from 'node:fs'
import { connect, isIP, type Socket } from 'node:net'
import { devNull, networkInterfaces } from 'node:os'
import type { Address } from '../../base/address.js'
import type { DialFailure } from '../control/io.js'
import { NET_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { Resolver } from './resolver.js'
import { dialFailure } from './socket-errors.js'

const { keepAliveMs, nextAddressMs, lookupWaitMs, lookupTimeoutMs } = TRANSPORT_LIMITS

/** All connections use TCP keepalive, because an unwatched link has no heartbeats to detect a dead peer. */
export const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: keepAliveMs } as const

/** At most one of the two is called, once, and never from the constructor. */
export interface ConnectorEvents {
  onConnected(socket: Socket): void
  onFailed(reason: DialFailure): void
}

/** How a dial finds its addresses. */
export interface Route {
  readonly resolver: Resolver
  /** Neither the dial nor its socket keeps the process alive. */
  readonly isBackground?: boolean
  /** For a lane: the remote IP address of its control link. */
  readonly linkIp?: string | undefined
  /** The link was dialled to the same name, and its address is not in doubt. */
  readonly skipsLookup?: boolean
  /** With TLS, the name that the certificate must have instead of the dialled host. */
  readonly serverName?: string | undefined
}

export class Connector {
  readonly progress = { isLookingUp: false, lookupMs: 0, connectMs: undefined as number | undefined }
  private readonly startedMs = performance.now()
  private candidates: string[] = []
  private readonly attempts = new Set<Socket>()
  private readonly errors: Error[] = []
  private timer: NodeJS.Timeout | undefined
  private isStopped = false
  /** The candidates come from an answer that may be outdated. */
  private isStale = false

  constructor(
    private readonly address: Address,
    private readonly route: Route,
    private readonly events: ConnectorEvents,
  ) {
    const { host } = address
    if (isIP(host) !== 0) this.begin([withNamedZone(host)])
    else if (route.skipsLookup === true && route.linkIp !== undefined) this.begin([route.linkIp])
    else {
      this.progress.isLookingUp = true
      const runningMs = route.resolver.ask(host, this.endLookup)
      // With an address to fall back on, a slow name server delays the dial only briefly.
      const waitMs =
        this.knownAddresses().length === 0 ? lookupTimeoutMs : Math.max(0, lookupWaitMs - runningMs)
      this.wait(waitMs, this.endLookup)
    }
  }

  /** Cancels all attempts. No callback follows. */
  stop(): void {
    this.isStopped = true
    this.route.resolver.cancel(this.address.host, this.endLookup)
    clearTimeout(this.timer)
    for (const socket of this.attempts) socket.destroy()
    this.attempts.clear()
  }

  /** The last good answer. Without a fresh one, a lane also tries the address of its link. */
  private knownAddresses(): string[] {
    const { resolver, linkIp } = this.route
    const found = resolver.lastGood(this.address.host)
    const hasFreshAnswer = found.length > 0 && resolver.isFresh(this.address.host)
    return linkIp === undefined || hasFreshAnswer || found.includes(linkIp) ? [...found] : [...found, linkIp]
  }

  private readonly endLookup = (): void => {
    const { resolver } = this.route
    resolver.cancel(this.address.host, this.endLookup)
    this.progress.isLookingUp = false
    this.progress.lookupMs = performance.now() - this.startedMs
    this.isStale = !resolver.isFresh(this.address.host)
    const hosts = this.knownAddresses()
    try {
      // Without file descriptors, the resolver reports an unknown name. This throws the real error.
      if (hosts.length === 0) closeSync(openSync(devNull, 'r'))
    } catch (error) {
      this.errors.push(error as Error)
    }
    this.begin(hosts)
  }

  private begin(hosts: string[]): void {
    this.candidates = hosts
    this.tryNext()
  }

  private fail(): void {
    const reason = dialFailure(new AggregateError(this.errors))
    // `refused` implies that the process is gone, but it may only have moved.
    this.events.onFailed(reason === 'refused' && this.isStale ? 'unreachable' : reason)
  }

  private tryNext(): void {
    if (this.isStopped) return
    clearTimeout(this.timer)
    const host = this.candidates.shift()
    if (host === undefined) {
      if (this.attempts.size === 0) this.fail()
      return
    }
    this.attempt(host)
    if (this.candidates.length > 0) this.wait(nextAddressMs, () => this.tryNext())
  }

  private wait(delayMs: number, task: () => void): void {
    this.timer = setTimeout(task, delayMs)
    if (this.route.isBackground === true) this.timer.unref()
  }

  private attempt(host: string): void {
    const socket = connect({ host, port: this.address.port, allowHalfOpen: true, ...KEEP_ALIVE })
    this.attempts.add(socket)
    if (this.route.isBackground === true) this.moveToBackground(socket, host)
    socket.on('error', (error) => {
      if (!this.attempts.delete(socket)) return
      this.errors.push(error)
      this.tryNext()
    })
    socket.once('connect', () => {
      this.progress.connectMs = performance.now() - this.startedMs - this.progress.lookupMs
      this.attempts.delete(socket)
      this.stop()
      this.events.onConnected(socket)
    })
  }

  private moveToBackground(socket: Socket, host: string): void {
    const onEnded = addBackgroundConnect(() => {
      socket.destroy()
      return () => {
        if (this.attempts.delete(socket)) this.attempt(host)
      }
    })
    socket.unref().once('connect', onEnded).once('close', onEnded)
  }
}

/** Converts a numeric IPv6 zone to an interface name. Node ignores numeric zones, except on Windows. */
export function withNamedZone(host: string): string {
  const [, literal, zone] = /^(.*)%(\d+)$/.exec(host) ?? []
  if (zone === undefined || process.platform === 'win32') return host
  try {
    const hasZone = ({ scopeid }: { scopeid?: number | undefined }) => scopeid === Number(zone)
    const [name] = Object.entries(networkInterfaces()).find(([, list]) => list?.some(hasZone)) ?? []
    return name === undefined ? host : `${literal}%${name}`
  } catch {
    // The process is out of file descriptors. Opening the socket reports that next.
    return host
  }
}

// Lets a process end although its transport without `listen` keeps dialling addresses that never answer. `unref`
// does not apply to a pending connect, and the connects to several such addresses overlap without end. So when
// they have kept the event loop alive for a while, all are interrupted for a moment, and then start again.

/** Ends a pending connect, and returns a function that starts it again. */
type Interrupt = () => () => void

const pending = new Set<Interrupt>()
let timer: NodeJS.Timeout | undefined

/** Returns a function to call when the connect has ended. */
function addBackgroundConnect(interrupt: Interrupt): () => void {
  pending.add(interrupt)
  timer ??= setTimeout(interruptAll, NET_LIMITS.backgroundConnectsMs).unref()
  return () => {
    if (!pending.delete(interrupt) || pending.size > 0) return
    clearTimeout(timer)
    timer = undefined
  }
}

function interruptAll(): void {
  const interrupts = [...pending]
  pending.clear()
  timer = undefined
  const restarts = interrupts.map((interrupt) => interrupt())
  const restartAll = () => {
    for (const restart of restarts) restart()
  }
  // The sockets close at the end of this turn. The gap begins in the next, however long this one takes.
  setImmediate(() => setImmediate(() => setTimeout(restartAll, NET_LIMITS.backgroundGapMs).unref()))
}
