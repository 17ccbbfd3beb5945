/** Runs `skein load --dilate` with real processes. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Findings, LoadLine, SustainedCpu } from '../../../src/lab/load/result.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import { SkeinProcess } from '../../cli/process.js'
import { folderForFile } from '../../support/folders.js'
import { reservePorts } from '../../support/ports.js'

const root = folderForFile()
const ADDON_LOADER = new URL('../../../dist/transport/native/load.js', import.meta.url)

/**
 * Writes a program with two helpers. `burn` uses the event loop's CPU time at any factor. `once` makes a flow
 * whose work runs once, on node-1. The test waits for that call, so the work ends before the rest on any machine.
 */
function program(name: string, text: string): string {
  const helpers = `import { loadAddon } from ${JSON.stringify(ADDON_LOADER)}
    import { setTimeout as sleep } from 'node:timers/promises'
    const once = (work, done) =>
      ({ perSecond: 30, timeoutMs: 100000, call: (cluster) => cluster.self.nodeId === 'node-1' && (done ??= work(cluster)) })
    const cpuMs = loadAddon().threadCpuMs
    const burn = (ms) => { for (const end = cpuMs() + ms; cpuMs() < end; ); }\n`
  writeFileSync(join(root, name), helpers + text)
  return join(root, name)
}

describe.runIf(process.platform === 'linux' && nativeAvailable())(
  'skein load --dilate',
  { timeout: 400_000 },
  () => {
    const FLAGS = ['load', '--nodes', '3', '--processes', '1', '--rest', '1', '--json']

    it('charges a handler to its node, also on a remote host', async () => {
      const listen = `127.0.0.1:${(await reservePorts(1))[0]}`
      const busy = program(
        'handler.mjs',
        `export function setup(cluster, { count, dilation }) {
        count('factors', dilation)
        cluster.handle('work', () => burn(300))
      }
      const call = (cluster) => Promise.all([1, 2, 3, 4].map(() => cluster.request('node-2', 'work', '')))
      export const traffic = { work: once(call) }`,
      )
      const host = new SkeinProcess(['load', '--host', listen])
      const run = new SkeinProcess([
        ...FLAGS,
        '--dilate',
        '3',
        '--program',
        busy,
        '--hosts',
        '1',
        '--listen',
        listen,
      ])
      expect(await Promise.all([run.ended, host.ended]), run.stderr.join('\n')).toEqual([0, 0])
      const form = run.json[0] as unknown as Required<LoadLine>
      expect(form).toMatchObject({ dilation: 3, counts: { factors: 9 }, busiestNode: { nodeId: 'node-2' } })
      expect(form.realMs / form.clusterMs).toBeCloseTo(3)
      // A host that ran in real time, or a wrong clock offset, would put convergence outside the scenario.
      expect(form.lastMs).toBeLessThan(form.clusterMs)
      expect(form.lastMs).toBeGreaterThan(0)
    })

    it('fails queued handlers and entities that compute for longer than their timeout', async () => {
      const slow = program(
        'slow.mjs',
        `const pages = new WeakMap()
      const handled = new Set()
      const handler = (name) => async () => { await new Promise(setImmediate); burn(150); handled.add(name); return new Uint8Array(1) }
      export function setup(cluster) {
        cluster.handle('render', handler('render'), { concurrency: 1 })
        cluster.handle('quick', () => new Promise((resolve) => setTimeout(resolve, 20)))
        pages.set(cluster, cluster.sharded('pages', { shards: 2, factory: () => ({ handle: handler('page') }) }))
      }
      const args = [new Uint8Array(1), { timeoutMs: 96 }]
      const call = async (cluster) => {
        // On a busy machine, a request can expire before its handler starts.
        while (!handled.has('render'))
          await Promise.allSettled([sleep(20), cluster.request('node-0', 'quick', ...args), cluster.request('node-2', 'render', ...args)])
        while (!handled.has('page')) await Promise.allSettled([sleep(20), pages.get(cluster).entity('home').request(...args)])
      }
      export const traffic = { page: once(call) }`,
      )
      const run = new SkeinProcess([...FLAGS, '--dilate', '6', '--program', slow])
      expect(await run.ended, run.stderr.join('\n')).toBe(1)
      const { handlers, outside } = run.json[0]!['findings'] as Findings
      const tooSlow = handlers.filter((handler) => handler.tooSlow > 0).map(({ type }) => type)
      expect(tooSlow.sort()).toEqual(['render', 'skein:unit/pages'])
      expect(handlers).toContainEqual(expect.objectContaining({ type: 'render', timeoutMs: 96 }))
      expect(outside).toEqual([])
    })

    it('does not fail a spin on the clock that real machines would pass', async () => {
      // Dilated, each request uses 320 ms of CPU time, and the node 1.6 cores.
      const spinning = program(
        'spinning.mjs',
        `const { now } = Date
      export const setup = (cluster) => void cluster.handle('spin', () => { for (const end = now() + 40; now() < end; ); })
      const call = (cluster) => cluster.request('node-2', 'spin', '', { timeoutMs: 250 })
      export const traffic = { spin: { perSecond: 5, call } }`,
      )
      const run = new SkeinProcess([...FLAGS, '--dilate', '8', '--program', spinning])
      expect(await run.ended, run.stderr.join('\n')).toBe(0)
    })

    it('does not take busy polling for work', async () => {
      const polling = program(
        'polling.mjs',
        `export const options = ({ index }) => ({ messaging: { busyPollMicros: index === 2 ? 10000 : 0 } })
      export const setup = (cluster) => void cluster.handle('log', () => {})
      export const traffic = { log: { perSecond: 200, call: (cluster) => cluster.send('node-2', 'log', '') } }`,
      )
      const run = new SkeinProcess([...FLAGS, '--dilate', '4', '--program', polling])
      expect(await run.ended, run.stderr.join('\n')).toBe(0)
      // Polling would use 4,000. A busy machine can fill the event loop, but does not add CPU time.
      expect((run.json[0]!['sustained'] as SustainedCpu).cpuMsPerSecond).toBeLessThan(850)
    })

    it('reports a blocking wait, outside services and the traffic of a receiver', async () => {
      const [port] = await reservePorts(1)
      const mixed = program(
        'mixed.mjs',
        `import { execSync } from 'node:child_process'
      import { Socket } from 'node:net'
      new Socket().on('error', () => {}).connect(${port}, '127.0.0.1')
      export const options = { transport: 'net' }
      export function setup(cluster, { index }) {
        cluster.handle('log', () => {})
        if (index === 0) execSync('true')
        if (index === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200)
      }
      export const traffic = { log: { perSecond: 30, call: (cluster) => cluster.send('node-2', 'log', 'x'.repeat(9000)) } }`,
      )
      const run = new SkeinProcess([...FLAGS, '--dilate', '2', '--program', mixed])
      expect(await run.ended, run.stderr.join('\n')).toBe(0)
      expect(run.json[0]).toMatchObject({
        findings: {
          stalls: [{ nodeId: 'node-1' }],
          outside: [`a socket to 127.0.0.1:${port}`, 'a child process'],
        },
        atRest: { traffic: { busiestNodeId: 'node-2', byType: { log: expect.any(Number) } } },
      })
      expect(run.stderr.at(-1)).toMatch(/node-1 blocked its event loop.*the program uses a child process/)
    })

    it('starts an overloaded test again, and warns of the node that needs more than a core', async () => {
      const busy = program(
        'timer.mjs',
        // The measurement of lag needs a sample before the work, and one after it.
        'export const traffic = { work: once(async () => { await sleep(600); burn(1300); await sleep(300) }) }',
      )
      const run = new SkeinProcess([...FLAGS, '--dilate', 'auto', '--program', busy])
      expect(await run.ended, run.stderr.join('\n')).toBe(0)
      expect(run.json).toMatchObject([{ scenario: 'form', busiestNode: { nodeId: 'node-1' } }])
      expect(run.stderr.join('\n')).toMatch(/At 1x, form overloaded.*node-1 would need more than one core/s)
    })
  },
)
