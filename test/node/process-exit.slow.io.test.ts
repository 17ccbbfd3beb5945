/** Real processes give up their leases when they exit (R8). Leases last an hour here, so nothing else frees a lock. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { formatAddress } from '../../src/base/address.js'
import { type JoinOptions, joinCluster } from '../../src/node/index.js'
import { Lane } from '../../src/transport/data/lane.js'
import { silent } from '../../src/transport/network-options.js'
import { NATIVE_MISSING } from '../cluster/support.js'
import { WAIT_MS, waitFor } from '../support/wait.js'
import { Authority } from '../transport/tls-certificates.js'

const PROGRAM = fileURLToPath(new URL('./fixtures/exiting.mjs', import.meta.url))
const NODE = { name: 'exit', listen: '127.0.0.1:0', failoverAfterMs: 3_600_000 }

async function deploy(
  given: Partial<JoinOptions>,
  program: { how: string; hook?: string; count?: number; inWorker?: boolean },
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
  const proceed = () => child.stdin.write('end\n')
  proceed()
  // The oldest member would take the singleton from a running process.
  if (program.hook !== undefined) await waitFor(() => lines.includes('hook'))
  const start = vi.fn()
  first.singleton('job', { run: start, handle: () => 'new' })
  const lock = (index = 0, timeoutMs = WAIT_MS) => first.lock(`lock-${index}`, { timeoutMs })
  const staysHeld = (forMs = 1000) =>
    expect(lock(0, forMs)).rejects.toMatchObject({ code: expect.stringMatching(/TIMEOUT$/) })
  return {
    lines,
    lock,
    staysHeld,
    proceed,
    hasJob: () => start.mock.calls.length > 0,
    code: closed.then(([code]) => code),
  }
}

describe.skipIf(NATIVE_MISSING)('a process on the addon', { timeout: 3 * WAIT_MS }, () => {
  test.each([
    ['exit', 7, {}],
    ['throw', 1, { unixSockets: false }],
    ['reject', 1, { secret: 'x'.repeat(32) }],
    ['exitInListener', 8, {}],
  ])(
    'aborts before its listeners on %s, frees its lock, and keeps the code %i',
    async (how, code, options) => {
      const run = await deploy(options, { how })
      await run.lock()
      expect([await run.code, run.lines]).toEqual([code, ['ready', 'abort false', 'exit false']])
    },
  )

  test.each([
    ['listener', 'exit'],
    ['emit', 'throw'],
    ['reallyExit', 'exit'],
  ])('keeps its work until a hook in %s has ended', async (hook, how) => {
    const run = await deploy({}, { how, hook })
    await run.staysHeld()
    expect(run.hasJob()).toBe(false)
    run.proceed()
    await Promise.all([run.lock(), waitFor(run.hasJob)])
  })

  test('keeps its work during a hook that outlasts the lease', async () => {
    const run = await deploy({ failoverAfterMs: 6000 }, { how: 'exit', hook: 'emit' })
    await run.staysHeld(9000)
    expect(run.hasJob()).toBe(false)
    run.proceed()
    await run.lock()
  })

  test('frees the lock of a worker thread that exits', async () => {
    await (await deploy({}, { how: 'exit', inWorker: true })).lock()
  })

  test('frees its lock over TLS', async () => {
    const tls = new Authority('ca').issue({ hosts: ['127.0.0.1'] })
    await (await deploy({ tls }, { how: 'throw' })).lock()
  })

  test('frees the locks of all its nodes', async () => {
    const run = await deploy({}, { how: 'exit', count: 2 })
    await Promise.all([run.lock(0), run.lock(1)])
  })

  test('frees its lock and keeps its code if an abort listener exits too', async () => {
    const run = await deploy({}, { how: 'exitOnAbort' })
    await run.lock()
    expect(await run.code).toBe(1)
  })

  test('that survives its exit event closes its node, and announces nothing', async () => {
    const run = await deploy({}, { how: 'survive' })
    expect([await run.code, run.lines]).toEqual([7, ['ready', 'abort false', 'closed']])
    await run.staysHeld()
  })

  test('that survives its exit event does not resend the announcement on a new socket', async () => {
    const adopt = vi.spyOn(Lane.prototype, 'adopt')
    onTestFinished(() => adopt.mockRestore())
    const run = await deploy({}, { how: 'survive' })
    await waitFor(() => run.lines.includes('abort false'))
    for (const lane of [...adopt.mock.contexts] as Lane<unknown>[]) lane.onEnd('reset')
    expect(await run.code).toBe(7)
    await run.staysHeld()
  })
})

test('a process on `net` aborts before its listeners, and announces nothing', {
  timeout: 3 * WAIT_MS,
}, async () => {
  const run = await deploy({ transport: 'net' }, { how: 'exit' })
  expect([await run.code, run.lines]).toEqual([7, ['ready', 'abort false', 'exit false']])
  await run.staysHeld()
})
