/**
 * What takes time at a node, on `node:diagnostics_channel`: `tracing:skein:join:start`, `:asyncEnd`, `:error` and so on, as Node's
 * `TracingChannel` has them. What happens in a moment is on `skein:event`.
 */
import { tracingChannel } from 'node:diagnostics_channel'
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'

export interface JoinTrace {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  /** Set before `error`: why the node did not become a member. */
  readonly error?: unknown
}

export interface LeaveTrace extends JoinTrace {
  /** Who leaves: the node itself, or one that it has asked to. */
  readonly member: Member
}

export const joinChannel = tracingChannel<JoinTrace>('skein:join')
export const leaveChannel = tracingChannel<LeaveTrace>('skein:leave')
