/**
 * Tells whether every member can read changes from a shared store. Liveness only: a member of an earlier release
 * refuses such a unit, so owners write full snapshots while there is one (P5).
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { MemberFeatures } from '../../../messaging/peers/member-features.js'
import type { Authority } from '../../authority/authority.js'

export class MemberSupport {
  #isSupported = false

  constructor(
    private readonly features: MemberFeatures,
    private readonly authority: Pick<Authority, 'record'>,
  ) {}

  /** A new member changes the result only once it has answered. Otherwise each join would rewrite all units. */
  allReadChanges(): boolean {
    // A record has rules only while all members run 0.4.0 or later, which saves the requests.
    if (this.authority.record?.rules !== undefined) return true
    this.#isSupported = this.features.all('savedChanges', 'reachable') ?? this.#isSupported
    return this.#isSupported
  }
}
