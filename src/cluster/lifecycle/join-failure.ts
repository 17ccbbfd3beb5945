/** Builds the errors of a failed join: what happened at each seed, and what to do. */
import { type Address, formatAddress, sameAddress, type Uid } from '../../base/address.js'
import { errorText, SkeinError } from '../../base/errors.js'
import type { Blocker, JoinRefusal, TerminationReason } from '../../membership/model/model.js'
import { certificateText } from '../../transport/text/certificates.js'
import { NOT_ADMITTED, NOT_TRUSTED, secretsText } from '../../transport/text/secrets.js'
import type { TransportEvent } from '../../transport/transport.js'
import { UPGRADE_STEP } from '../../wire/previous-release.js'
import type { EventOf } from '../events/events.js'
import { blockersText, formingText, isJoinRefusal, JOIN_REFUSALS } from '../text/events.js'
import { ARBITER_STEP } from './arbiter-check.js'

const CLOSED = '. This node is closed'

/** The message of a failed attempt that will be retried, without the note that the node is closed. */
export function attemptText(error: unknown): string {
  const message = errorText(error)
  return message.endsWith(CLOSED) ? message.slice(0, -CLOSED.length) : message
}

type SeedState = 'answers' | 'refuses' | 'hangsUp' | 'gone' | 'silent' | 'undialled' | 'unresolved'

interface Outcome {
  readonly state: SeedState
  readonly text: string
  /** The handshake failed over a secret or a certificate. */
  readonly locksOut?: boolean
}

/** Records the outcome of dialling each seed. */
export class SeedOutcomes {
  readonly #seeds: readonly Address[]
  readonly #isSeed: boolean
  readonly #latestOutcomes = new Map<string, Outcome>()

  /** `own` is this node's address. */
  constructor(seeds: readonly Address[], own?: Address) {
    this.#seeds = seeds.filter((seed) => own === undefined || !sameAddress(seed, own))
    this.#isSeed = this.#seeds.length < seeds.length
  }

  /** Keeps the latest outcome per seed. A client dials ever more other addresses as members come and go. */
  note(event: TransportEvent): void {
    if (event.type === 'gated') {
      const tries = event.attempts === 1 ? '1 attempt' : `${event.attempts} attempts`
      // Keeps the more specific reason of the preceding `refused` event.
      if (event.reason === 'handshake' && this.#stateOf(formatAddress(event.address)) === 'refuses') return
      const { address, reason, lookupFailure } = event
      if (lookupFailure === undefined)
        this.#note(
          address,
          DIAL_FAILURE_STATES[reason] ?? 'silent',
          `${DIAL_FAILURE_TEXTS[reason]} (${tries})`,
        )
      else this.#note(address, 'unresolved', `the DNS lookup failed with ${lookupFailure} (${tries})`)
    } else if (event.type === 'refused') {
      const text = certificateText(event) ?? REFUSALS[event.reason] ?? event.reason
      this.#note(event.address, 'refuses', text, event.reason === 'unauthenticated')
    } else if (event.type === 'badInput' && event.reason === 'unauthenticated') {
      const text =
        event.secrets === undefined ? (certificateText(event) ?? NOT_TRUSTED) : secretsText(event.secrets)
      // Only seeds are recorded: inbound connections come from unboundedly many addresses.
      if (this.#seeds.some((seed) => formatAddress(seed) === event.remote))
        this.#latestOutcomes.set(event.remote, { state: 'refuses', text, locksOut: true })
    } else if (event.type === 'linkUp') {
      this.#note(event.peer.address, 'answers', 'connected, but it did not admit this node')
    }
  }

  /** Every seed with a recorded outcome failed authentication, so other advice would mislead. */
  get isLockedOut(): boolean {
    const outcomes = this.#seeds.flatMap((seed) => this.#latestOutcomes.get(formatAddress(seed)) ?? [])
    return outcomes.length > 0 && outcomes.every((outcome) => outcome.locksOut === true)
  }

  /** Whether the seed rejected the latest handshake. */
  isRefusing(seed: Address): boolean {
    return this.#stateOf(formatAddress(seed)) === 'refuses'
  }

  /** Advice for the operator. */
  get advice(): string {
    const steps = Object.entries(ADVICE).flatMap(([state, advise]) => {
      const seeds = this.#seeds.map(formatAddress).filter((seed) => this.#stateOf(seed) === state)
      return seeds.length === 0 ? [] : advise(seeds.join(', '))
    })
    if (!this.#isSeed)
      steps.push(
        'If no seed will come back, list this node among its own seeds so that it can found a cluster',
      )
    return steps.join('. ')
  }

  #stateOf(seed: string): SeedState {
    return this.#latestOutcomes.get(seed)?.state ?? 'silent'
  }

  #note(address: Address, state: SeedState, text: string, locksOut = false): void {
    // A seed may be spelled differently from its advertised address.
    const seed = this.#seeds.find((one) => sameAddress(one, address))
    if (seed !== undefined) this.#latestOutcomes.set(formatAddress(seed), { state, text, locksOut })
  }

  toString(): string {
    return this.#seeds
      .map(formatAddress)
      .map((seed) => `${seed}: ${this.#latestOutcomes.get(seed)?.text ?? 'no answer'}`)
      .join('; ')
  }
}

/** What to do about the seeds in each state, in the order in which it is said. */
const ADVICE: Partial<Record<SeedState, (seeds: string) => string>> = {
  answers: (seeds) => `If ${seeds} has not joined a cluster either, run \`skein found\` there to found one`,
  gone: (seeds) => `No process listens at ${seeds}: start it`,
  silent: (seeds) => `No response from ${seeds}: check its host and the network`,
  hangsUp: (seeds) => `Check that a node listens at ${seeds}, and that all nodes have \`tls\`, or none`,
  unresolved: (seeds) => `Check the name server and the spelling of ${seeds}`,
  undialled: () => 'Raise the limit of file descriptors (ulimit -n)',
}

type GatedReason = Extract<TransportEvent, { type: 'gated' }>['reason']

const DIAL_FAILURE_STATES: Partial<Record<GatedReason, SeedState>> = {
  refused: 'gone',
  handshake: 'hangsUp',
  noDescriptors: 'undialled',
}

const DIAL_FAILURE_TEXTS: Record<GatedReason, string> = {
  refused: 'connection refused',
  timeout: 'no answer in time',
  unreachable: 'host unreachable',
  handshake: 'handshake failed',
  noDescriptors: 'not dialled, this process has no file descriptors left',
}

const REFUSALS: Partial<Record<Extract<TransportEvent, { type: 'refused' }>['reason'], string>> = {
  clusterMismatch: 'it belongs to a cluster with a different name',
  versionUnsupported: `it supports no common protocol version. ${UPGRADE_STEP}`,
  quarantined: 'it has quarantined this incarnation',
  sameUid: 'it is this node itself, under another name; list it by its advertised address',
  unauthenticated: NOT_ADMITTED,
}

export interface JoinAttempt {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  readonly address: Address
  readonly joinTimeoutMs: number
  readonly outcomes: SeedOutcomes
  /** The members that block convergence, if this node has been admitted. */
  readonly blockers: readonly Blocker[]
  /** Set if the cluster waits for `minMembers`. */
  readonly forming?: EventOf<'formingWaits'> | undefined
  /** A member with its nodeId or address is not removed yet. */
  readonly isPlaceHeld?: boolean | undefined
}

/** The error for an incarnation that ended before it was up. */
export function joinFailure(attempt: JoinAttempt, reason: TerminationReason, detail: string): SkeinError {
  const { cluster, nodeId } = attempt
  if (reason === 'joinTimeout') return joinTimeout(attempt)
  if (reason === 'joinRefused') return joinRefused(attempt, detail)
  const text = `node ${nodeId} was ${reason} while joining cluster ${cluster}${detail === '' ? '' : ` (${detail})`}`
  return new SkeinError('ERR_SKEIN_JOIN_REFUSED', `${text}. It is closed; join again as a new incarnation`, {
    retryable: true,
  })
}

const PREDECESSOR_NOT_REMOVED =
  'A member has answered: another node with this nodeId or address is not removed yet. If that one has ended, `skein explain` on a member says which member blocks its removal: restore or down that member, and join again'

/**
 * Distinguishes four causes: too few members, a predecessor not yet removed, no admission, no convergence.
 */
function joinTimeout(attempt: JoinAttempt): SkeinError {
  const { cluster, nodeId, joinTimeoutMs, outcomes, blockers, forming } = attempt
  const what = `node ${nodeId} did not become a member of cluster ${cluster} within ${joinTimeoutMs} ms`
  const timeout = (text: string) =>
    new SkeinError('ERR_SKEIN_JOIN_TIMEOUT', text + CLOSED, { retryable: true })
  if (forming !== undefined) return timeout(`${what}: ${formingText(forming)}`)
  if (attempt.isPlaceHeld === true) return timeout(`${what}. ${PREDECESSOR_NOT_REMOVED}`)
  const advice = outcomes.isLockedOut ? '' : `. ${outcomes.advice}`
  const why =
    blockers.length === 0
      ? `Seeds: ${outcomes}${advice}`
      : `It was admitted, but the members did not converge: ${blockersText(blockers)}. Bring them back or down them`
  return timeout(`${what}. ${why}`)
}

/** Extracts the refusal with which the detail of a `joinRefused` ending begins. */
export function refusalOf(detail: string): JoinRefusal | undefined {
  const name = /^[A-Za-z]+/.exec(detail)?.[0] ?? ''
  return isJoinRefusal(name) ? name : undefined
}

function joinRefused(attempt: JoinAttempt, detail: string): SkeinError {
  const { cluster, nodeId, uid, address } = attempt
  const name = refusalOf(detail)
  // The general remedy, `compatibilityCheck`, admits no node that differs in its arbiter.
  const explanation = name === undefined || detail.includes(ARBITER_STEP) ? '' : `: ${JOIN_REFUSALS[name]}`
  if (name === 'duplicateNodeId') {
    return new SkeinError(
      'ERR_SKEIN_DUPLICATE_NODE_ID',
      `cluster ${cluster} refused node ${nodeId} at ${formatAddress(address)}: an active member has this nodeId. The ` +
        'member is unaffected; this node is closed. Give each node its own nodeId, or stop the member first',
    )
  }
  return new SkeinError(
    name === 'notTheOwner' ? 'ERR_SKEIN_IDENTITY' : 'ERR_SKEIN_JOIN_REFUSED',
    `cluster ${cluster} refused node ${nodeId} (uid ${uid}) at ${formatAddress(address)}: ${detail}${explanation}${CLOSED}`,
    { retryable: name === 'clusterFull' },
  )
}

/** The error for a node that has dialled a peer with which it has no protocol version in common. */
export function versionRefused(nodeId: string, peer: Address): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_JOIN_REFUSED',
    `node ${nodeId} cannot join a cluster with ${formatAddress(peer)}: ${REFUSALS.versionUnsupported}${CLOSED}`,
  )
}

export function setupTimeout(nodeId: string, joinTimeoutMs: number): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_JOIN_TIMEOUT',
    `the setup of node ${nodeId} did not finish within ${joinTimeoutMs} ms. The node joins only after setup, so setup must not wait for members or their responses${CLOSED}`,
  )
}

/** The signal's `reason` becomes the cause. */
export function joinAborted(nodeId: string, reason: unknown): SkeinError {
  const text = `joining was aborted by the caller's signal; node ${nodeId} is closed`
  return new SkeinError('ERR_SKEIN_ABORTED', text, { cause: reason, retryable: true })
}
