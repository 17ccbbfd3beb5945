/**
 * Checks the certificate that a node, a client or a management server presents. A bad certificate affects
 * only new connections, so without these checks it would go unnoticed until a peer has to reconnect.
 */
import { X509Certificate } from 'node:crypto'
import { type Address, formatAddress } from '../../base/address.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { ShellClock } from '../../base/time/clock.js'
import { type OwnFault, ownCertificateFaults } from '../../transport/own-certificate.js'
import { certificateText } from '../../transport/text/certificates.js'
import { subjectOf } from '../../transport/tls-options.js'
import type { CertificateFault, TlsOptions } from '../../transport/transport.js'
import type { EventOf } from '../events/events.js'

/** A certificate is `expiring` during this last fraction of its lifetime. */
const EXPIRING_FRACTION = 0.1
/** Expiry is polled, because the wall clock can jump. A check is only two comparisons. */
const CHECK_EVERY_MS = 1000
/** How many rejected peers are remembered, and for how long. A failing peer is dialled more often than that. */
const REJECTED_MAX = 256
const REJECTED_KEEP_MS = 30_000

type FaultEvent = EventOf<'certificateFault'>

export interface CertificateOwner {
  readonly of: FaultEvent['of']
  /** The advertised host, which the certificate must name. Undefined skips that check. */
  readonly host: string | undefined
  readonly clock: ShellClock
  readonly wallClockMs?: () => number
  readonly publish: (event: FaultEvent) => void
}

export class CertificateMonitor {
  readonly #owner: CertificateOwner
  #current: Inspected
  /** The faults of the current certificate that have been published. */
  readonly #reported = new Set<FaultEvent['fault']>()
  readonly #rejected = new Map<string, { readonly certificate: CertificateFault; readonly atMs: number }>()
  #timer: { cancel(): void } | undefined

  constructor(tls: TlsOptions, owner: CertificateOwner) {
    this.#owner = owner
    this.#current = inspect(tls)
  }

  /** When the current certificate expires, in ISO 8601. */
  get expiresAt(): string {
    return dateText(this.#current.untilMs)
  }

  /** Describes the expiry and its remedy, once the certificate has expired. */
  get expiry(): string | undefined {
    if (this.#nowMs <= this.#current.untilMs) return undefined
    return `the certificate of this node has expired at ${this.expiresAt}, so peers refuse new connections; renew it`
  }

  /** Remembers that the certificate of the peer at `remote` was rejected. */
  noteRejection({ remote, certificate }: { remote: string; certificate?: CertificateFault }): void {
    if (certificate === undefined || certificate === 'missing') return
    this.#rejected.delete(remote)
    this.#rejected.set(remote, { certificate, atMs: this.#owner.clock.nowMs() })
    if (this.#rejected.size > REJECTED_MAX)
      this.#rejected.delete(this.#rejected.keys().next().value as string)
  }

  /** For a caller's error: the certificate fault that prevents connections to this peer, if one is known. */
  noteFor(peer: Address): string | undefined {
    const rejected = this.#rejected.get(formatAddress(peer))
    const isRecent = rejected !== undefined && this.#owner.clock.nowMs() - rejected.atMs < REJECTED_KEEP_MS
    return this.expiry ?? (isRecent ? certificateText(rejected) : undefined)
  }

  /** Reports the current faults in a new task, then watches for expiry. */
  start(): void {
    this.stop()
    this.#timer = this.#owner.clock.schedule(0, () => {
      this.#checkExpiry()
      for (const fault of this.#faultsOf(this.#current)) this.#report(fault)
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /**
   * Passes `tls` to `apply`, or throws `ERR_SKEIN_INVALID_OPTION` if it introduces a fault. A fault that the
   * current certificate shares is allowed, so that a setup which works despite it can still be renewed.
   */
  replace(tls: TlsOptions, apply: (tls: TlsOptions) => void): void {
    const next = inspect(tls)
    const known = this.#faultsOf(this.#current)
    const fault = this.#faultsOf(next).find((fault) => !known.includes(fault))
    if (fault !== undefined) {
      throw new InvalidOptionError(
        this.#owner.of === 'node' ? 'tls.cert' : 'management.tls.cert',
        '(not shown)',
        `a certificate that peers accept, but ${this.#describe(next, fault)}. Nothing changed`,
      )
    }
    apply(tls)
    if (tls.cert !== this.#current.tls.cert) this.#reported.clear()
    this.#current = next
    if (this.#timer !== undefined) this.start()
  }

  get #nowMs(): number {
    return (this.#owner.wallClockMs ?? Date.now)()
  }

  #checkExpiry(): void {
    this.#timer = this.#owner.clock.schedule(CHECK_EVERY_MS, () => this.#checkExpiry())
    const { fromMs, untilMs } = this.#current
    const leftMs = untilMs - this.#nowMs
    if (leftMs < EXPIRING_FRACTION * (untilMs - fromMs)) this.#report(leftMs < 0 ? 'expired' : 'expiring')
  }

  #faultsOf({ tls }: Inspected): readonly OwnFault[] {
    const { of, host } = this.#owner
    // The clients of a management server have their own trust stores.
    return ownCertificateFaults(tls, host, this.#nowMs).filter(
      (fault) => of === 'node' || fault !== 'unknownAuthority',
    )
  }

  #report(fault: FaultEvent['fault']): void {
    if (this.#reported.has(fault)) return
    this.#reported.add(fault)
    const effect = fault === 'expiring' ? 'New connections will then fail' : 'Peers will refuse it'
    const message = `${this.#describe(this.#current, fault)}. ${effect}: replace it with setTls(), or update the agent's certificate files`
    const { of, publish } = this.#owner
    publish({ type: 'certificateFault', of, fault, validUntil: this.expiresAt, message })
  }

  #describe({ subject, fromMs, untilMs }: Inspected, fault: FaultEvent['fault']): string {
    const texts = {
      expiring: `expires at ${dateText(untilMs)}`,
      expired: `has expired at ${dateText(untilMs)}`,
      notYetValid: `is not valid before ${dateText(fromMs)}`,
      wrongName: `does not name ${this.#owner.host}, which this node advertises`,
      unknownAuthority: 'is signed by none of the authorities that this node trusts',
    }
    return `${subject} ${texts[fault]}`
  }
}

type Inspected = ReturnType<typeof inspect>

function inspect(tls: TlsOptions) {
  const leaf = new X509Certificate(tls.cert)
  return {
    tls,
    subject: subjectOf(leaf),
    fromMs: Date.parse(leaf.validFrom),
    untilMs: Date.parse(leaf.validTo),
  }
}

export const dateText = (atMs: number): string => new Date(atMs).toISOString().replace('.000', '')
