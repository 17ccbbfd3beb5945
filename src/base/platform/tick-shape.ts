/**
 * Keeps `process.nextTick` fast for the whole application, on Node.js 20 and 22.
 *
 * `nextTick` creates its queue entries with computed keys, and V8 optimizes such a literal for only one hidden
 * class. If a full garbage collection finds no entry alive, it frees that class, and every later tick takes five
 * times as long. skein's code makes the heap large enough for V8 to run such a collection some seconds after the
 * start. An HTTP server would then lose a sixth of its rate.
 */
import { executionAsyncResource } from 'node:async_hooks'
import { inCleanContext } from './async-context.js'

const kept: object[] = []

/** Keeps one queue entry alive, and with it the hidden class. */
export function keepTickShape(): void {
  if (Number.parseInt(process.versions.node, 10) >= 24) return
  inCleanContext(() => process.nextTick(() => kept.push(executionAsyncResource())))
}
