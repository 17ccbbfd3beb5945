/** Inputs of the machine by what they ask of it. */
import type { Input } from './model/machine-io.js'
import type { Message } from './model/model.js'

const PATIENT: ReadonlySet<Input['type'] | Message['type']> = new Set([
  ...(['deadline', 'linkUp', 'linkDown', 'sendFailed', 'dialFailed'] as const),
  ...(['gossip', 'report', 'vector', 'digest', 'follow', 'unfollow', 'initJoin'] as const),
])

/** Leads to nothing, or to what may wait for more of it. */
export function isPatient(input: Input): boolean {
  return PATIENT.has(input.type === 'message' ? input.message.type : input.type)
}

/** A word of the transport on a peer that is watched. In a cut every node has them by the dozen. */
export function isSighting({ type }: Input): boolean {
  return type === 'suspicion' || type === 'stalled'
}

/** Words of this node's own user or operator. */
export type Command = Extract<
  Input,
  {
    readonly type:
      | 'down'
      | 'leave'
      | 'setMetadata'
      | 'broadcast'
      | 'watchDeath'
      | 'unwatchDeath'
      | 'quarantine'
      | 'prepareShutdown'
      | 'found'
      | 'goOnWithout'
      | 'exitReady'
  }
>

/** What only members say to each other. */
export type MemberMessage = Extract<
  Message,
  {
    readonly type: 'follow' | 'unfollow' | 'vector' | 'digest' | 'gossip' | 'report' | 'system' | 'systemAck'
  }
>
