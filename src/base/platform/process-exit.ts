/**
 * Lets the nodes of this thread act when it exits: by `process.exit()`, an uncaught exception or an unhandled
 * rejection. They share one `exit` listener, which exists only while a node does. It stays behind the application's
 * listeners, because those may still act as owners (R8 in docs/internals/rules.md).
 */
import { processWide } from './process-wide.js'

/** Both steps are synchronous, because the event loop does not run again. */
export interface ExitSteps {
  /** Stops all exclusive work for good. The application's abort listeners run in it. */
  stop(): void
  /** Tells the other members. */
  announce(): void
}

/** Returns a function that cancels the steps. */
export type AtExit = (steps: ExitSteps) => () => void

const { nodes, onExit, onNewListener } = processWide('exit-steps', {
  nodes: new Set<ExitSteps>(),
  onExit(): void {
    // Safety: a listener that was added in this very turn has yet to run. The leases then end by themselves.
    if (process.listeners('exit').at(-1) !== onExit) return
    // Safety: one node's abort listener may use the lock of another node, so all stop before any announces it.
    const stopped = [...nodes].filter((node) => succeeds(node.stop))
    for (const node of stopped) succeeds(node.announce)
  },
  onNewListener(event: string | symbol, listener: unknown): void {
    if (event === 'exit' && listener !== onExit) setImmediate(moveLast)
  },
})

export const atProcessExit: AtExit = (steps) => {
  if (nodes.size === 0) process.on('exit', onExit).on('newListener', onNewListener)
  nodes.add(steps)
  return () => {
    nodes.delete(steps)
    if (nodes.size === 0) process.off('exit', onExit).off('newListener', onNewListener)
  }
}

function moveLast(): void {
  if (nodes.size > 0) process.off('exit', onExit).on('exit', onExit)
}

/** The exit may have interrupted any code. An exception here would replace its cause and its exit code. */
function succeeds(step: () => void): boolean {
  const { exit } = process
  try {
    // So would an abort listener that calls `process.exit()`. That call now ends only the listener.
    process.exit = () => {
      throw new Error('the process is already exiting')
    }
    step()
    return true
  } catch {
    return false
  } finally {
    process.exit = exit
  }
}
