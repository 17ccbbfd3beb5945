/**
 * Serves a few commands over the IPC channel of `child_process.fork`, for tests and the demo. One of them is
 * `block`, a fault injection that is available only to the parent process.
 */
import type { ClusterState } from '../membership/model/model.js'
import { type Controlled, down, failureOf, requireJoined } from '../operate/control-socket/commands.js'

export type ParentCommand =
  | { readonly cmd: 'state' | 'counters' | 'leave' }
  | { readonly cmd: 'down'; readonly node: string }
  /** Keeps this process's JavaScript thread busy for `ms`, after the answer has been sent. */
  | { readonly cmd: 'block'; readonly ms: number }

/** `id` is that of the request. */
export type ParentReply = { readonly id: number } & (
  | { readonly ok: true; readonly state?: ClusterState; readonly counters?: Readonly<Record<string, number>> }
  | { readonly ok: false; readonly code: string; readonly message: string }
)

/** The longest a parent may block this process. */
const BLOCK_MS_MAX = 60_000

/** Does nothing without an IPC channel. The agent exits if its parent dies. */
export function serveParent(controlled: Controlled): { stop(): void } {
  if (process.send === undefined) return { stop: () => {} }
  const onMessage = (message: unknown) => {
    const request = message as ParentCommand & { readonly id: number }
    if (typeof request !== 'object' || request === null || typeof request.id !== 'number') return
    const reply = answer(controlled, request.id, request)
    if (!process.connected) return
    process.send?.(reply, undefined, undefined, () => {
      if (request.cmd === 'block') block(request.ms)
    })
  }
  const onDisconnect = () => process.exit(1)
  process.on('message', onMessage)
  process.on('disconnect', onDisconnect)
  return {
    stop: () => {
      process.off('message', onMessage)
      process.off('disconnect', onDisconnect)
      if (process.connected) process.disconnect()
    },
  }
}

function answer(controlled: Controlled, id: number, command: ParentCommand): ParentReply {
  try {
    if (command.cmd === 'state') return { id, ok: true, state: requireJoined(controlled).state }
    if (command.cmd === 'counters') return { id, ok: true, counters: requireJoined(controlled).counters() }
    if (command.cmd === 'leave') controlled.leave()
    else if (command.cmd === 'down') down(controlled, command.node)
    else if (command.cmd !== 'block')
      return { id, ok: false, code: 'ERR_UNKNOWN_COMMAND', message: 'no such command; nothing changed' }
    return { id, ok: true }
  } catch (error) {
    return { id, ok: false, ...failureOf(error) }
  }
}

function block(ms: number): void {
  const untilMs = performance.now() + Math.min(ms, BLOCK_MS_MAX)
  while (performance.now() < untilMs) {
    // Deliberate busy wait.
  }
}
