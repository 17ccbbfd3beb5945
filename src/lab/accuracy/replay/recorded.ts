/** Loads the recorded trace that ships with the package (scenario S1). */
import { fileURLToPath } from 'node:url'
import type { LinkTrace } from '../trace/trace.js'
import { readTraceFile } from '../trace/trace-file.js'

const TRACE = new URL('../../../../examples/traces/loopback-100ms.trace.gz', import.meta.url)

/** Returns loopback heartbeats at 100 ms intervals from a CPU-starved host. */
export async function recordedLinks(): Promise<readonly LinkTrace[]> {
  return (await readTraceFile(fileURLToPath(TRACE))).links
}
