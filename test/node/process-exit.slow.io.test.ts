/** Real processes give up their leases when they exit (R8). Leases last an hour here, so nothing else frees a lock. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { formatAddress } from '../../src/base/address.js'
import { type JoinOptions, joinCluster } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'
import { NATIVE_MISSING } from '../cluster/support.js'
import { WAIT_MS, waitFor } from '../support/wait.js'
import { Authority } from '../transport/tls-certificates.js'

const PROGRAM = fileURLToPath(new URL('./fixtures/exiting.mjs', import.meta.url))
const NODE = { name: 'exit', listen: '127.0.0.1:0', failoverAfterMs: 3_600_000 }

async function deploy(
  given: Partial<JoinOptions>,
  program: { how: string; count?: number; inWorker?: boolean },
) {
  const join = async (more?: Partial<JoinOptions>) => {
    const node = await joinCluster({ ...NODE, ...given, ...more, logger: silent })
    onTestFinished(() => node.close())
    return node
  }
  const first = await join()
  const seeds = [formatAddress(first.self.address)]
  for (let n = 0; n < (program.count ?? 1); n++) await join({ seeds })
  const argument = JSON.stringify({ ...program, options: { ...NODE, ...given, seeds } })
  const child = spawn(process.execPath, [PROGRAM, argument], { stdio: ['pipe', 'pipe', 'ignore'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const lines: string[] = []
  createInterface(child.stdout).on('line', (line) => lines.push(line))
  const closed = once(child, 'close')
  await waitFor(() => lines.includes('ready'))
  await waitFor(() => first.explain().authority?.voters === first.members.length)
  child.stdin.write('end\n')
  const lock = (index = 0) => first.lock(`lock-${index}`, { timeoutMs: WAIT_MS })
  return { lines, lock, code: closed.then(([code]) => code) }
}

describe.each(['native', 'net'] as const)('on %s', { timeout: 3 * WAIT_MS }, (transport) => {
  const it = test.skipIf(transport === 'native' && NATIVE_MISSING)

  it.each([
    ['exit', 7, {}],
    ['throw', 1, { unixSockets: false }],
    ['reject', 1, { secret: 'x'.repeat(32) }],
  ])(
    '%s frees the lock after the listeners of the application, and keeps the code %i',
    async (how, code, options) => {
      const run = await deploy({ transport, ...options }, { how })
      await run.lock()
      expect([await run.code, run.lines]).toEqual([code, ['ready', 'exit true', 'abort false']])
    },
  )

  it('a worker thread that exits frees its lock', async () => {
    await (await deploy({ transport }, { how: 'exit', inWorker: true })).lock()
  })
})

describe('a process', { timeout: 3 * WAIT_MS }, () => {
  test.skipIf(NATIVE_MISSING)('frees its lock over TLS', async () => {
    const tls = new Authority('ca').issue({ hosts: ['127.0.0.1'] })
    await (await deploy({ transport: 'native', tls }, { how: 'throw' })).lock()
  })

  test('frees the locks of all its nodes', async () => {
    const run = await deploy({}, { how: 'exit', count: 2 })
    await Promise.all([run.lock(0), run.lock(1)])
  })

  test('keeps its lease if a listener of the application has yet to run', async () => {
    const run = await deploy({}, { how: 'lateListener' })
    expect([await run.code, run.lines]).toEqual([7, ['ready', 'exit true', 'exit true']])
  })

  test('frees its lock and keeps its code if an abort listener exits too', async () => {
    const run = await deploy({}, { how: 'exitOnAbort' })
    await run.lock()
    expect(await run.code).toBe(1)
  })

  test('that survives its exit event closes its node', async () => {
    const run = await deploy({ transport: 'net' }, { how: 'survive' })
    await waitFor(() => run.lines.includes('closed'))
    expect(run.lines).toEqual(['ready', 'abort false', 'closed'])
  })
})
