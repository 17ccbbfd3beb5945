/**
 * Serves control commands over the IPC channel of `child_process.fork`, for tests and the demo. It adds
 * `block`, a fault injection that is available only to the parent process.
 */
import { answer, type Controlled } from '../operate/control-socket/commands.js'
import type { ControlRequest } from '../operate/control-socket/protocol.js'

/** Keeps this process's JavaScript thread busy for `ms`, after the answer has been sent. */
export interface BlockCommand {
  readonly cmd: 'block'
  readonly ms: number
}

/** The longest a parent may block this process. */
const BLOCK_MS_MAX = 60_000

/** Does nothing without an IPC channel. The agent exits if its parent dies. */
export function serveParent(controlled: Controlled): { stop(): void } {
  if (process.send === undefined) return { stop: () => {} }
  const onMessage = (message: unknown) => {
    const request = message as ControlRequest | (BlockCommand & { readonly id: number })
    if (typeof request !== 'object' || request === null || typeof request.id !== 'number') return
    const reply = request.cmd === 'block' ? { id: request.id, ok: true } : answer(controlled, request)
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

function block(ms: number): void {
  const untilMs = performance.now() + Math.min(ms, BLOCK_MS_MAX)
  while (performance.now() < untilMs) {
    // Deliberate busy wait.
  }
}
