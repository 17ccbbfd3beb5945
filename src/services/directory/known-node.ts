/** What the directory says of nodeIds: `node/<nodeId>`, `key/<nodeId>`, `impostor/<nodeId>`. Others may have written it: reading is total. */
import { parseAddress, type Uid, type UniqueAddress } from '../../core/model/address.js'
import type { MemberStatus } from '../../core/model/model.js'
import type { JsonValue } from './directory.js'

export const NODE = 'node/'
export const KEY = 'key/'
export const IMPOSTOR = 'impostor/'
export const UNIT = 'unit/'

/** What the cluster knows of a nodeId, whether it is a member now or not. */
export interface KnownNode {
  readonly nodeId: string
  /** Of its newest incarnation. */
  readonly uid: Uid
  /** Where that one is reached, or was: `host:port`. */
  readonly address: string
  readonly roles: readonly string[]
  /** `gone`: it is no member now. */
  readonly status: MemberStatus | 'gone'
  /** Milliseconds since 1970 by the clock of whoever noted it: when it ended or, if nobody was there to note that, when it joined. Of a member: now. */
  readonly seenAtMs: number
  /** Only who knows its `nodeSecret` can be it. */
  readonly isBound: boolean
  /** Units that it runs, or ran last. */
  readonly units: readonly string[]
}

/** What a node writes of itself; whoever leads adds when it was gone. */
export type NodeNote = Pick<KnownNode, 'uid' | 'address' | 'roles' | 'seenAtMs'>

export function readNote(value: JsonValue | undefined): NodeNote | undefined {
  const { uid, address, roles, seenAtMs } = fieldsOf(value)
  const isSound =
    typeof uid === 'string' &&
    typeof address === 'string' &&
    Array.isArray(roles) &&
    roles.every((role) => typeof role === 'string') &&
    typeof seenAtMs === 'number'
  return isSound ? { uid, address, roles, seenAtMs } : undefined
}

export interface RefusedImpostor {
  readonly node: UniqueAddress
  readonly by: UniqueAddress
  /** Of the member that had come up last at the time; 0 where that is not said. */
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
