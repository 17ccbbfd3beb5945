/** A transport without `listen` keeps its process alive while it has work, and no longer. */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, it } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import { createTransport, message } from '../../../src/node/subpaths/transport.js'
import { WAIT_MS } from '../../support/wait.js'
import { good, KINDS } from '../../transport/tls-rig.js'

const FIXTURE = fileURLToPath(new URL('../fixtures/idle-caller.mjs', import.meta.url))
/** Several checks of the caller pass meanwhile. */
const SLOW_MS = 300
const note = message<string>('note')

describe.each(KINDS)('on %s, a program that never closes its transport', (transport) => {
  async function run(scenario: string, tls?: typeof good) {
    const service = await createTransport({ listen: '127.0.0.1:0', transport, tls })
    const notes: number[] = []
    service.handle(message('slow'), () => sleep(SLOW_MS, 'done'))
    service.handle(note, (value) => void notes.push(value.length))
    service.handleStream(message<number, number>('count'), async function* (values) {
      for await (const value of values) yield await sleep(SLOW_MS, value)
    })
    service.handle(message('callBack'), (_, { from }) => {
      setTimeout(() => service.send(from, note, 'late'), SLOW_MS)
    })
    const given = [FIXTURE, transport, formatAddress(service.address), scenario]
    if (tls !== undefined) given.push(JSON.stringify(tls))
    const { stdout } = await promisify(execFile)(process.execPath, given, { timeout: WAIT_MS })
    const result = await service.shutdown()
    return { lines: stdout.trim().split('\n'), notes, lost: service.counters()['deadLetters'], ...result }
  }

  it.concurrent.for([undefined, good])(
    'ends after its requests and streams (%#)',
    async (tls, { expect }) => {
      const lines = ['done', 'done', 'done', '1', '2', 'drained 1']
      expect(await run('calls', tls)).toMatchObject({ lines, lost: 0, detail: 'the transport is closed' })
    },
  )

  it.concurrent('delivers its one-way messages first', async ({ expect }) => {
    const results = await Promise.all([run('send'), run('large')])
    expect(results.map(({ notes }) => notes)).toEqual([[5], [1_000_000]])
  })

  it.concurrent('ends after a request that could not be sent', async ({ expect }) => {
    expect((await run('refused')).lines).toEqual(['ERR_SKEIN_UNREACHABLE', 'drained 1'])
  })

  it.concurrent('stays for a call that waits for an instance', async ({ expect }) => {
    expect((await run('lookup')).lines).toEqual(['done', 'drained 1'])
  })

  it.concurrent('stays until a call with waitForReady times out', async ({ expect }) => {
    expect((await run('waitForReady')).lines).toEqual(['ERR_SKEIN_UNREACHABLE', 'drained 1'])
  })

  it.concurrent('stays while it has a handler', async ({ expect }) => {
    expect(await run('handler')).toMatchObject({ lines: ['late', 'drained 1'], lost: 0 })
  })
})
