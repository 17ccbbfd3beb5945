/**
 * Tells whether members have a feature of `wire/features.ts`. Undefined means unknown. A member is asked on first
 * need, and once per incarnation.
 */
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import { isSkeinError } from '../../errors.js'
import {
  decodeFeatureList,
  FEATURES_TOPIC,
  type Feature,
  type FeatureList,
  isInList,
} from '../../wire/features.js'
import { MESSAGING_LIMITS } from '../limits.js'

export interface FeaturePorts {
  /** A client is not among its `members`, and needs no `self`. */
  readonly state: { readonly members: readonly Member[]; readonly self?: { readonly uid: Uid } }
  request(to: { uid: Uid }, topic: string, bytes: string, options: { timeoutMs: number }): Promise<Uint8Array>
}

export class MemberFeatures {
  readonly #lists = new Map<Uid, FeatureList>()
  readonly #requests = new Map<Uid, Promise<void>>()
  readonly #retryAtMs = new Map<Uid, number>()
  /** The known results of `all` for `#members`. */
  readonly #results = new Map<string, boolean>()
  #members: readonly Member[] | undefined

  constructor(
    private readonly cluster: FeaturePorts,
    private readonly clock: { nowMs(): number },
  ) {}

  /** Returns what is known now, and asks the member in the background if necessary. */
  has(uid: Uid, feature: Feature): boolean | undefined {
    const { featureRequestsMax } = MESSAGING_LIMITS
    const known = this.#known(uid, feature)
    if (known !== undefined || this.#requests.size >= featureRequestsMax) return known
    if (this.clock.nowMs() >= (this.#retryAtMs.get(uid) ?? Number.NEGATIVE_INFINITY)) void this.#fetch(uid)
    return undefined
  }

  /** Like `has`, but waits for the member's response or its timeout. Never rejects. */
  async ask(uid: Uid, feature: Feature): Promise<boolean | undefined> {
    if (this.#known(uid, feature) === undefined) await this.#fetch(uid)
    return this.#known(uid, feature)
  }

  /**
   * False if one member lacks the feature, and true if all have it. Each call asks a few more members. With
   * `among: 'reachable'`, a member that cannot be asked does not keep the result unknown.
   */
  all(feature: Feature, among: 'members' | 'reachable' = 'members'): boolean | undefined {
    const members = this.#currentMembers()
    const key = `${feature} ${among}`
    if (this.#results.has(key)) return this.#results.get(key)
    const hasOlder = members.some(({ uid }) => this.#known(uid, feature) === false)
    const isUnknown = ({ uid, reachability }: Member) =>
      reachability === 'reachable'
        ? this.has(uid, feature) === undefined
        : among === 'members' && this.#known(uid, feature) === undefined
    if (!hasOlder && members.filter(isUnknown).length > 0) return undefined
    this.#results.set(key, !hasOlder)
    return !hasOlder
  }

  #known(uid: Uid, feature: Feature): boolean | undefined {
    if (uid === this.cluster.state.self?.uid) return true
    const list = this.#lists.get(uid)
    return list && isInList(list, feature)
  }

  /** Forgets removed members. */
  #currentMembers(): readonly Member[] {
    const { members } = this.cluster.state
    if (members === this.#members) return members
    this.#members = members
    this.#results.clear()
    const uids = new Set(members.map(({ uid }) => uid))
    for (const byUid of [this.#lists, this.#retryAtMs])
      for (const uid of byUid.keys()) if (!uids.has(uid)) byUid.delete(uid)
    return members
  }

  #fetch(uid: Uid): Promise<void> | undefined {
    this.#currentMembers()
    if (!this.#lists.has(uid) && !this.#requests.has(uid))
      this.#requests.set(
        uid,
        this.#request(uid).finally(() => this.#requests.delete(uid)),
      )
    return this.#requests.get(uid)
  }

  async #request(uid: Uid): Promise<void> {
    const timeoutMs = MESSAGING_LIMITS.featureTimeoutMs
    try {
      const response = await this.cluster.request({ uid }, FEATURES_TOPIC, '', { timeoutMs })
      this.#lists.set(uid, decodeFeatureList(response))
    } catch (error) {
      if (isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER') this.#lists.set(uid, 'noHandler')
      else this.#retryAtMs.set(uid, this.clock.nowMs() + timeoutMs)
    }
    this.#results.clear()
  }
}
