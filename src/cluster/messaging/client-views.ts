/**
 * Tells clients from outside who the members are. A client asks with the version that it has, and is answered when there is another one, or after a
 * second. So a member keeps nothing of its clients, and the membership never hears of them.
 */

import { createHash } from 'node:crypto'
import type { ClusterState, Member } from '../../core/model/model.js'
import { NotTaken } from '../../messaging/failures.js'
import { jsonKeys } from '../../wire/json-keys.js'
import type { Membership } from '../membership.js'

/** Reserved for it. The answer is empty, or a `View` as JSON. */
export const VIEW_TOPIC = 'skein:view'
const HOLD_MS = 1000

export interface View {
  readonly version: string
  /** Its teller may be on the side of a cut that does not go on. */
  readonly isDoubtful: boolean
  readonly members: readonly Member[]
}

/** The fields of a `Member` are public API, and are sent under their own names. */
export const VIEW_KEYS = jsonKeys<Partial<View>>({
  version: 'version',
  isDoubtful: 'isDoubtful',
  members: 'members',
})

/** Written once for all who ask. */
const written = new WeakMap<ClusterState, { readonly version: string; readonly bytes: Uint8Array }>()

function viewOf(state: ClusterState) {
  const known = written.get(state)
  if (known !== undefined) return known
  const { members, unreachable, fenced } = state
  const rest = JSON.stringify(
    VIEW_KEYS.write({ isDoubtful: fenced || 2 * unreachable.length >= members.length, members }),
  )
  const version = createHash('sha256').update(rest).digest('base64url')
  const view = { version, bytes: Buffer.from(`{"version":"${version}",${rest.slice(1)}`) }
  written.set(state, view)
  return view
}

export function serveView(node: Pick<Membership, 'handle' | 'until' | 'state'>): void {
  node.handle(VIEW_TOPIC, async (bytes, { signal }) => {
    const known = Buffer.from(bytes).toString('latin1', 0, 64)
    const isNews = (state: ClusterState) => viewOf(state).version !== known
    // However the wait ends, the state says what is to be told.
    await node.until(isNews, { timeoutMs: HOLD_MS, signal }).catch(() => {})
    const { state } = node
    if (state.self.status === 'joining' || !state.members.includes(state.self)) throw new NotTaken()
    return isNews(state) ? viewOf(state).bytes : undefined
  })
}
