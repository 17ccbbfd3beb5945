/**
 * Parses the directory records `node/<nodeId>`, `key/<nodeId>` and `impostor/<nodeId>`. Any member may have
 * written them, so the parsers accept any input and never throw.
 */
import { parseAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import type { MemberStatus } from '../../membership/model/model.js'
import { readNames } from '../storage/former-node-ids.js'
import type { JsonValue } from './directory.js'

export const NODE = 'node/'
export const KEY = 'key/'
export const IMPOSTOR = 'impostor/'
export const UNIT = 'unit/'
/** A member's subscriptions and services, by nodeId. Each record names the writer's `uid`. */
export const TOPICS = 'topics/'
export const SERVICES = 'services/'

/** A current or former member, by nodeId. */
export interface KnownNode {
  readonly nodeId: string
  /** The uid of its newest incarnation. */
  readonly uid: Uid
  /** The `host:port` of that incarnation. */
  readonly address: string
  readonly roles: readonly string[]
  /** `gone` if it is not a member now. */
  readonly status: MemberStatus | 'gone'
  /**
   * When it was last seen, in Unix milliseconds by the recording node's clock. For a member, this is now. For
   * a former member it is the time of its removal or, if no leader recorded that, of its join.
   */
  readonly seenAtMs: number
  /** True if joining under this nodeId requires its `nodeSecret`. */
  readonly isBound: boolean
  /** Units that it runs, or ran last. */
  readonly units: readonly string[]
}

/** The record that a node writes about itself. The leader updates `seenAtMs` on its removal. */
export type NodeRecord = Pick<KnownNode, 'uid' | 'address' | 'roles' | 'seenAtMs'>

export function readNodeRecord(value: JsonValue | undefined): NodeRecord | undefined {
  const { uid, address, roles, seenAtMs } = fieldsOf(value)
  const isValid =
    typeof uid === 'string' &&
    typeof address === 'string' &&
    Array.isArray(roles) &&
    roles.every((role) => typeof role === 'string') &&
    typeof seenAtMs === 'number'
  return isValid ? { uid, address, roles, seenAtMs } : undefined
}

/** The nodeIds under which the `dataDir` of that incarnation was used before. */
export function formerNodeIdsIn(value: JsonValue | undefined, uid: Uid): readonly string[] {
  const fields = fieldsOf(value)
  return fields['uid'] === uid ? readNames(fields['formerly']) : []
}

export interface RefusedImpostor {
  readonly node: UniqueAddress
  readonly by: UniqueAddress
  /** The highest up number at the time of the refusal, or 0 if it was not recorded. */
  readonly upNumberMax: number
}

export function readImpostor(value: JsonValue | undefined): RefusedImpostor | undefined {
  const fields = fieldsOf(value)
  const node = readUnique(fields['node'])
  const by = readUnique(fields['by'])
  const upNumberMax = typeof fields['upNumberMax'] === 'number' ? fields['upNumberMax'] : 0
  return node && by && { node, by, upNumberMax }
}

function readUnique(value: JsonValue | undefined): UniqueAddress | undefined {
  const { nodeId, uid, address } = fieldsOf(value)
  const parsed = typeof address === 'string' ? parseAddress(address) : undefined
  if (typeof nodeId !== 'string' || typeof uid !== 'string' || parsed === undefined) return undefined
  return { nodeId, uid, address: parsed }
}

export function fieldsOf(value: JsonValue | undefined): { readonly [key: string]: JsonValue | undefined } {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as { readonly [key: string]: JsonValue })
    : {}
}
