/**
 * Records current and former members in the directory if they are durable or have a `nodeSecret`, and checks
 * the ownership of nodeIds. A node with a `nodeSecret` binds its nodeId to a key when it comes up. Members
 * then refuse other nodes under that nodeId, even while the owner is not running.
 */

import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject, sign, verify } from 'node:crypto'
import { formatAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { contextNeutral } from '../../base/platform/async-context.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { IdentityProof, Member } from '../../membership/model/model.js'
import type { IdentityRules, IdentityVerdict } from '../../membership/model/settings.js'
import { STORAGE_LIMITS } from '../storage/limits.js'
import type { Directory, JsonValue } from './directory.js'
import {
  fieldsOf,
  IMPOSTOR,
  KEY,
  type KnownNode,
  NODE,
  type NodeRecord,
  readImpostor,
  readNodeRecord,
  SERVICES,
  TOPICS,
  UNIT,
} from './known-node.js'
import { DIRECTORY_LIMITS } from './limits.js'
import type { LiveDirectory } from './live-directory.js'

export interface RegistrySettings {
  readonly cluster: string
  readonly nodeSecret: Uint8Array | undefined
  /** The node is to be recorded even without a `nodeSecret`, for example because it has a `dataDir`. */
  readonly isDurable: boolean
  /** The nodeIds under which its `dataDir` was used before, the latest first. */
  formerNodeIds?(): readonly string[]
}

const { claimsMax, impostorsMax, impostorsWithinMs } = DIRECTORY_LIMITS

export class NodeRegistry {
  readonly #runtime: ServiceRuntime
  readonly #directory: LiveDirectory
  readonly #settings: RegistrySettings
  #proof: IdentityProof | undefined
  /** This node's own record. */
  #ownRecord: { readonly key: string; readonly record: NodeRecord } | undefined
  /** The keys of joiners that this node admitted under an unbound nodeId, until they are up. */
  readonly #pendingKeys = new Map<Uid, { readonly nodeId: string; readonly key: string }>()
  /** The times of this node's recent impostor reports. */
  #reportedMs: readonly number[] = []

  constructor(runtime: ServiceRuntime, directory: LiveDirectory, settings: RegistrySettings) {
    this.#runtime = runtime
    this.#directory = directory
    this.#settings = settings
    const { cluster } = runtime
    const departed = new DepartedMembers(directory)
    cluster.on('memberUp', ({ member }) => {
      if (member.uid === cluster.self.uid) this.#recordSelf(member)
      else this.#bindKey(member)
    })
    cluster.on('memberRemoved', ({ member }) => {
      this.#pendingKeys.delete(member.uid)
      if (cluster.state.leader?.uid !== cluster.self.uid) return
      this.#recordRemoval(member)
      if (!directory.isClosed) departed.onRemoved(member, cluster.state.members)
    })
    cluster.on('joinRejected', ({ node, reason }) => {
      if (reason === 'notTheOwner') this.#reportImpostor(node)
    })
    directory.onChange(
      contextNeutral(({ key, value }) => {
        if (key === this.#ownRecord?.key) this.#repairOwnRecord(value)
        if (key.startsWith(IMPOSTOR)) this.#emitImpostor(value)
      }),
    )
  }

  /** Returns the identity checks for this incarnation's membership machine. */
  rules(self: UniqueAddress): IdentityRules {
    const { nodeSecret, cluster } = this.#settings
    this.#proof = nodeSecret && proofOf(nodeSecret, cluster, self)
    return { proof: this.#proof, identify: (peer, proof) => this.#identify(peer, proof) }
  }

  /** Sorted by nodeId. */
  known(): readonly KnownNode[] {
    const units = this.#unitsByNodeId()
    const known = new Map<string, KnownNode>()
    const add = (nodeId: string, rest: Omit<KnownNode, 'nodeId' | 'isBound' | 'units'>) => {
      const isBound = this.#keyOf(nodeId) !== undefined
      known.set(nodeId, { nodeId, ...rest, isBound, units: units.get(nodeId) ?? [] })
    }
    for (const { key, value } of this.#directory.list(NODE)) {
      const record = readNodeRecord(value)
      if (record !== undefined) add(key.slice(NODE.length), { ...record, status: 'gone' })
    }
    for (const { nodeId, uid, address, roles, status } of this.#runtime.cluster.state.members)
      add(nodeId, { uid, address: formatAddress(address), roles, status, seenAtMs: Date.now() })
    return [...known.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
  }

  #unitsByNodeId(): ReadonlyMap<string, string[]> {
    const units = new Map<string, string[]>()
    for (const { key, value } of this.#directory.list(UNIT)) {
      const { nodeId } = fieldsOf(value)
      if (typeof nodeId !== 'string') continue
      units.set(nodeId, [...(units.get(nodeId) ?? []), key.slice(UNIT.length)])
    }
    return units
  }

  /** Runs during a step of the membership machine, so it must not read the cluster state. */
  #identify(peer: UniqueAddress, proof: IdentityProof | undefined): IdentityVerdict {
    const key = this.#keyOf(peer.nodeId)
    if (proof !== undefined && !isProven(proof, this.#settings.cluster, peer)) return 'impostor'
    if (key !== undefined) return proof !== undefined && key === publicKeyText(proof) ? 'owner' : 'impostor'
    // Before the initial sync, a missing key does not prove that the nodeId is unbound.
    if (!this.#directory.isWhole) {
      this.#directory.ask()
      return 'unknown'
    }
    if (proof !== undefined)
      this.#pendingKeys.set(peer.uid, { nodeId: peer.nodeId, key: publicKeyText(proof) })
    if (this.#pendingKeys.size > claimsMax) this.#pendingKeys.delete(this.#pendingKeys.keys().next().value!)
    return 'owner'
  }

  /**
   * Binds the key on behalf of a new member. The member's own write needs a lane that is not yet open, and
   * would be lost if the member crashed first.
   */
  #bindKey({ nodeId, uid }: Member): void {
    const claim = this.#pendingKeys.get(uid)
    this.#pendingKeys.delete(uid)
    if (claim?.nodeId === nodeId && this.#keyOf(nodeId) === undefined) this.#put(KEY + nodeId, claim.key)
  }

  #keyOf(nodeId: string): string | undefined {
    const value = this.#directory.get(KEY + nodeId)?.value
    return typeof value === 'string' ? value : undefined
  }

  /**
   * Records this node once it is up. Of two nodes that claim a new nodeId at once, only one gets this far.
   */
  #recordSelf({ nodeId, uid, address, roles }: Member): void {
    if (this.#proof !== undefined) this.#put(KEY + nodeId, publicKeyText(this.#proof))
    if (this.#proof === undefined && !this.#settings.isDurable) return
    const formerly = this.#settings.formerNodeIds?.().slice(0, STORAGE_LIMITS.formerNames) ?? []
    const fields = { uid, address: formatAddress(address), roles, seenAtMs: Date.now() }
    const record = formerly.length === 0 ? fields : { ...fields, formerly }
    this.#ownRecord = { key: NODE + nodeId, record }
    this.#put(NODE + nodeId, record)
  }

  /** Rewrites this node's record if, for example, the removal of its predecessor has overwritten it. */
  #repairOwnRecord(value: JsonValue | undefined): void {
    if (this.#ownRecord === undefined || readNodeRecord(value)?.uid === this.#ownRecord.record.uid) return
    this.#put(this.#ownRecord.key, this.#ownRecord.record)
  }

  #recordRemoval({ nodeId, uid }: Member): void {
    const record = readNodeRecord(this.#directory.get(NODE + nodeId)?.value)
    if (record?.uid === uid) this.#put(NODE + nodeId, { ...record, seenAtMs: Date.now() })
  }

  /** Only logs a failure, because a full directory must not break the delivery of membership events. */
  #put(key: string, value: JsonValue): void {
    try {
      this.#directory.put(key, value)
    } catch (error) {
      this.#runtime.logger.warn({ key, err: error }, `cannot write ${key} to the directory`)
    }
  }

  /** Reports an impostor to all members, with a rate limit. */
  #reportImpostor(node: UniqueAddress): void {
    const nowMs = this.#runtime.clock.nowMs()
    const recent = this.#reportedMs.filter((atMs) => atMs + impostorsWithinMs > nowMs)
    // Report only bound nodeIds. An invalid proof can carry any name, and could fill the directory.
    if (this.#keyOf(node.nodeId) === undefined || recent.length >= impostorsMax) return
    this.#reportedMs = [...recent, nowMs]
    const { self, state } = this.#runtime.cluster
    const { nodeId, uid, address } = self
    const by = { nodeId, uid, address: formatAddress(address) }
    const refused = { nodeId: node.nodeId, uid: node.uid, address: formatAddress(node.address) }
    const upNumberMax = state.members.reduce((most, { upNumber }) => Math.max(most, upNumber), 0)
    this.#put(IMPOSTOR + node.nodeId, { node: refused, by, upNumberMax })
  }

  /** Emits `impostorRefused`, except for old refusals that arrive during the initial sync. */
  #emitImpostor(value: JsonValue | undefined): void {
    const refusal = readImpostor(value)
    if (refusal === undefined) return
    const { node, by, upNumberMax } = refusal
    const { self, members } = this.#runtime.cluster.state
    // Up numbers restart with each cluster, so also check that the reporter is a current member.
    const wasUp =
      self.upNumber > 0 && self.upNumber <= upNumberMax && members.some(({ uid }) => uid === by.uid)
    if (wasUp || this.#directory.isWhole) this.#runtime.publish({ type: 'impostorRefused', node, by })
  }
}

function publicKeyText({ publicKey }: IdentityProof): string {
  return Buffer.from(publicKey).toString('base64url')
}

/** Pruning scans the whole directory, so it runs on the first of this many removals. */
const PRUNE_EVERY = 32

/**
 * Deletes the records that former members leave behind. Where every process has a new nodeId, they would
 * otherwise fill the directory. Only the leader does this. A running node rewrites a record that is deleted
 * by mistake.
 */
export class DepartedMembers {
  #removals = 0

  constructor(private readonly directory: Directory) {}

  onRemoved(removed: Member, members: readonly Member[]): void {
    const staying = members.filter(({ uid }) => uid !== removed.uid)
    for (const prefix of [TOPICS, SERVICES]) this.#deleteEntries(prefix, removed, staying)
    if (this.#removals++ % PRUNE_EVERY === 0) this.#pruneFormerNodes(staying)
  }

  /** If a remaining member has such a record itself, its `MemberEntries` does the deletion. */
  #deleteEntries(prefix: string, removed: Member, staying: readonly Member[]): void {
    const hasRecord = ({ nodeId, uid }: Member) =>
      fieldsOf(this.directory.get(prefix + nodeId)?.value)['uid'] === uid
    if (!hasRecord(removed) || staying.some((one) => one.reachability === 'reachable' && hasRecord(one)))
      return
    this.directory.remove(prefix + removed.nodeId)
  }

  /** Keeps the most recently seen former members, and all whose nodeId is bound to a key. */
  #pruneFormerNodes(staying: readonly Member[]): void {
    const present = new Set(staying.map(({ nodeId }) => nodeId))
    const former = this.directory.list(NODE).flatMap(({ key, value }) => {
      const nodeId = key.slice(NODE.length)
      if (present.has(nodeId) || this.directory.get(KEY + nodeId) !== undefined) return []
      return { key, seenAtMs: readNodeRecord(value)?.seenAtMs ?? 0 }
    })
    former.sort((a, b) => b.seenAtMs - a.seenAtMs)
    const kept = Math.max(DIRECTORY_LIMITS.formerNodesKept, staying.length)
    for (const { key } of former.slice(kept)) this.directory.remove(key)
  }
}

// Proves ownership of a nodeId. The Ed25519 key is derived from `nodeSecret`, so there is no key file.

/** The PKCS #8 prefix of a 32-byte Ed25519 key (RFC 8410). */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Signs the cluster name, nodeId, uid and address, so that no other incarnation can replay the proof. */
export function proofOf(secret: Uint8Array, cluster: string, self: UniqueAddress): IdentityProof {
  const seed = Buffer.from(hkdfSync('sha256', secret, '', `skein node key ${self.nodeId}`, 32))
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' })
  return { publicKey: publicBytes(key), signature: sign(null, signedBytes(cluster, self), key) }
}

export function isProven(
  { publicKey, signature }: IdentityProof,
  cluster: string,
  peer: UniqueAddress,
): boolean {
  try {
    const x = Buffer.from(publicKey).toString('base64url')
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })
    return verify(null, signedBytes(cluster, peer), key, signature)
  } catch {
    // The bytes are not a valid public key.
    return false
  }
}

function publicBytes(key: KeyObject): Uint8Array {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x as string, 'base64url')
}

function signedBytes(cluster: string, { nodeId, uid, address }: UniqueAddress): Uint8Array {
  return Buffer.from(JSON.stringify(['skein join', cluster, nodeId, uid, formatAddress(address)]))
}
