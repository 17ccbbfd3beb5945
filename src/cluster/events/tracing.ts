/**
 * The `TracingChannel`s for joining and leaving (`tracing:skein:join:start`, `:asyncEnd`, `:error` and so
 * on). Events without a duration are published on `skein:event`.
 */
import { tracingChannel } from 'node:diagnostics_channel'
import type { Uid } from '../../base/address.js'
import type { Member } from '../../membership/model/model.js'

export interface JoinTrace {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  /** Why the operation failed. Set before the `error` channel is published. */
  readonly error?: unknown
}

export interface LeaveTrace extends JoinTrace {
  /** The leaving member: this node, or the member passed to `leave()`. */
  readonly member: Member
}

export const joinChannel = tracingChannel<JoinTrace>('skein:join')
export const leaveChannel = tracingChannel<LeaveTrace>('skein:leave')
