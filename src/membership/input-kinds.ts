/** Classifies the machine's inputs, for dispatch and for deciding how soon the rules must run. */
import type { Input } from './model/machine-io.js'
import type { Message } from './model/messages.js'

const GOSSIP: ReadonlySet<Message['type']> = new Set([
  'gossip',
  'report',
  'vector',
  'digest',
  'follow',
  'unfollow',
])

const DEFERRABLE: ReadonlySet<Input['type'] | Message['type']> = new Set([
  ...(['deadline', 'linkUp', 'linkDown', 'sendFailed', 'dialFailed'] as const),
  ...GOSSIP,
  'initJoin',
])

/** Whether rule evaluation after this input may be batched with later inputs. */
export function isDeferrable(input: Input): boolean {
  return DEFERRABLE.has(input.type === 'message' ? input.message.type : input.type)
}

/** Whether the input affects the rules only through the replicated state, epoch acks or their own timers. */
export function isGossipOrDeadline(input: Input): boolean {
  return input.type === 'message' ? GOSSIP.has(input.message.type) : input.type === 'deadline'
}

/** Whether the input comes from the failure detector. A partition produces dozens on every node. */
export function isDetectorEvent({ type }: Input): boolean {
  return type === 'suspicion' || type === 'stalled'
}

/** All members start to vote at once. That can only postpone a termination, so it needs no evaluation. */
export function startsVoting(input: Input): boolean {
  return input.type === 'voting' && input.isVoting
}

/** A command of this node's application or operator. */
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
      | 'voting'
  }
>

/** The messages that only members exchange. */
export type MemberMessage = Extract<
  Message,
  {
    readonly type: 'follow' | 'unfollow' | 'vector' | 'digest' | 'gossip' | 'report' | 'system' | 'systemAck'
  }
>
