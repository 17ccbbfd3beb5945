/**
 * Looks up host names for one transport, like `native/io/resolver.h`. It runs one lookup per name at a time,
 * and remembers the last good answer and the last failure.
 *
 * `connector.ts` dials the last good answer if a lookup is slow or fails, so that peers stay reachable during
 * a DNS outage.
 */
import type { LookupAddress } from 'node:dns'
import { nameLookups } from '../../base/platform/name-lookups.js'
import { TRANSPORT_LIMITS } from '../limits.js'

const { lookupWaitMs, answerFreshMs, missingNameMs, resolvedAddressesMax, wantedPeersMax } = TRANSPORT_LIMITS

interface HostRecord {
  addresses: readonly string[]
  answeredAtMs: number
  /** When the name server first said that the name does not exist. */
  missingAtMs: number | undefined
  failure: string | undefined
  /** The start of the running lookup. */
  askedAtMs: number | undefined
  readonly waiters: Set<() => void>
}

export class Resolver {
  private readonly names = new Map<string, HostRecord>()

  constructor(
    private readonly find = (host: string) => nameLookups.lookUp(host, { verbatim: true }),
    private readonly nowMs = () => performance.now(),
  ) {}

  /** Starts or joins a lookup, and calls `onDone` when it ends. Returns how long it has been running. */
  ask(host: string, onDone: () => void): number {
    const name = this.names.get(host) ?? this.add(host)
    name.waiters.add(onDone)
    if (name.askedAtMs !== undefined) return this.nowMs() - name.askedAtMs
    name.askedAtMs = this.nowMs()
    this.find(host).then(
      (found) => this.finish(name, interleaveFamilies(found), undefined),
      (error: NodeJS.ErrnoException) => this.finish(name, undefined, error.code ?? 'EAI_FAIL'),
    )
    return 0
  }

  /** The lookup continues, so that the next dial has its answer. */
  cancel(host: string, onDone: () => void): void {
    this.names.get(host)?.waiters.delete(onDone)
  }

  lastGood(host: string): readonly string[] {
    const name = this.names.get(host)
    if (name?.missingAtMs !== undefined && this.nowMs() - name.missingAtMs >= missingNameMs) return []
    return name?.addresses ?? []
  }

  /** Whether the last lookup succeeded recently. Otherwise the name may have moved since. */
  isFresh(host: string): boolean {
    const name = this.names.get(host)
    return (
      name !== undefined && name.failure === undefined && this.nowMs() - name.answeredAtMs < answerFreshMs
    )
  }

  /** Returns the error code of the last lookup, or `ETIMEOUT` if the running one is overdue. */
  failureOf(host: string): string | undefined {
    const name = this.names.get(host)
    if (name?.askedAtMs === undefined || name.failure !== undefined) return name?.failure
    return this.nowMs() - name.askedAtMs >= lookupWaitMs && !this.isFresh(host) ? 'ETIMEOUT' : undefined
  }

  /** A node with this name has connected from `ip`. Discards an answer that lacks that address. */
  noteSeenAt(host: string, ip: string): void {
    const name = this.names.get(host)
    if (name?.addresses.includes(ip) === false) name.addresses = []
  }

  private add(host: string): HostRecord {
    if (this.names.size >= wantedPeersMax)
      for (const [key, { askedAtMs }] of this.names) if (askedAtMs === undefined) this.names.delete(key)
    const name: HostRecord = {
      addresses: [],
      answeredAtMs: Number.NEGATIVE_INFINITY,
      missingAtMs: undefined,
      failure: undefined,
      askedAtMs: undefined,
      waiters: new Set(),
    }
    this.names.set(host, name)
    return name
  }

  private finish(name: HostRecord, addresses: string[] | undefined, failure: string | undefined): void {
    name.askedAtMs = undefined
    name.failure = failure
    if (addresses !== undefined) {
      name.addresses = addresses
      name.answeredAtMs = this.nowMs()
      name.missingAtMs = undefined
    } else if (failure === 'ENOTFOUND') name.missingAtMs ??= this.nowMs()
    const waiters = [...name.waiters]
    name.waiters.clear()
    for (const onDone of waiters) onDone()
  }
}

/** Removes duplicates and alternates IPv4 and IPv6, so that a broken family costs only one attempt. */
function interleaveFamilies(found: readonly LookupAddress[]): string[] {
  const [first = [], second = []] = [true, false].map((isFirstFamily) => [
    ...new Set(
      found.filter(({ family }) => (family === found[0]?.family) === isFirstFamily).map((one) => one.address),
    ),
  ])
  return found.flatMap((_, at) => [first[at] ?? [], second[at] ?? []].flat()).slice(0, resolvedAddressesMax)
}
