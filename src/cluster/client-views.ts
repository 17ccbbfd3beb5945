/**
 * Serves the member list to clients by long polling. A client sends the version that it has, and the member
 * responds on a change or after one second. Members keep no state about clients.
 */

import { createHash } from 'node:crypto'
import type { ClusterState, Member } from '../membership/model/model.js'
import { RequestDeclined } from '../messaging/failures.js'
import * as json from '../wire/json.js'
import type { Membership } from './membership.js'

/** The response is a `View` as JSON, or empty if the version is unchanged. */
export const VIEW_TOPIC = 'skein:view'
const HOLD_MS = 1000

export interface View {
  readonly version: string
  /** True if the serving member may be on the losing side of a partition. */
  readonly isDoubtful: boolean
  readonly members: readonly Member[]
}

/** The fields of a `Member` are public API, and are sent under their own names. */
const MEMBER = json.openObject<Pick<Member, 'uid' | 'nodeId' | 'address' | 'roles'>>({
  uid: json.uid,
  nodeId: json.text,
  address: json.openObject({ host: json.text, port: json.count }),
  roles: json.list(json.text),
}) as json.Format<Member>

const CONTENT_FIELDS = { isDoubtful: json.flag, members: json.list(MEMBER) }
/** The version is a hash of this part. */
const CONTENT = json.object<Omit<View, 'version'>>(CONTENT_FIELDS)
export const VIEW = json.object<View>({ version: json.text, ...CONTENT_FIELDS })

/** Caches the serialized view, which all clients share. */
const serializedViews = new WeakMap<ClusterState, { readonly version: string; readonly bytes: Uint8Array }>()

function viewOf(state: ClusterState) {
  const known = serializedViews.get(state)
  if (known !== undefined) return known
  const { members, unreachable, fenced } = state
  const contentJson = JSON.stringify(
    CONTENT.write({ isDoubtful: fenced || 2 * unreachable.length >= members.length, members }),
  )
  const version = createHash('sha256').update(contentJson).digest('base64url')
  const view = { version, bytes: Buffer.from(`{"version":"${version}",${contentJson.slice(1)}`) }
  serializedViews.set(state, view)
  return view
}

export function serveMemberList(node: Pick<Membership, 'handle' | 'until' | 'state'>): void {
  node.handle(VIEW_TOPIC, async (bytes, { signal }) => {
    const known = Buffer.from(bytes).toString('latin1', 0, 64)
    const differsFromClient = (state: ClusterState) => viewOf(state).version !== known
    // A timeout or abort is not an error: respond with the current state.
    await node.until(differsFromClient, { timeoutMs: HOLD_MS, signal }).catch(() => {})
    const { state } = node
    if (state.self.status === 'joining' || !state.members.includes(state.self)) throw new RequestDeclined()
    return differsFromClient(state) ? viewOf(state).bytes : undefined
  })
}
