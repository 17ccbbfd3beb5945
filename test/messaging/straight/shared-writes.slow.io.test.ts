/** The callbacks of one turn share a write, and their messages still arrive ("Shared writes" in data-lanes.md). */
import { fork, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTransport } from '../../../src/node/create-transport.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { Authority } from '../../transport/tls-certificates.js'
import { gate } from '../live-ends.js'

const PROGRAM = new URL('../fixtures/bursts.mjs', import.meta.url)
const NOTES = Array.from({ length: 64 }, (_, n) => `${n}`)
/** Needs Linux, and no hard limit on the stack. */
const CAN_DENY_THREADS = spawnSync('prlimit', [`--stack=${2 ** 60}:`, 'true']).status === 0
const TLS = new Authority('shared writes').issue({ hosts: ['127.0.0.1'] })
const TRANSPORTS = NATIVE_MISSING ? (['net'] as const) : (['native', 'net'] as const)
const CASES = TRANSPORTS.flatMap((each) => ['tcp', 'unix', 'tls'].map((carrier) => [each, carrier] as const))

function optionsOf(transport: 'native' | 'net', carrier: string) {
  const tls = carrier === 'tls' ? TLS : undefined
  return { listen: '127.0.0.1:0', transport, unixSockets: carrier === 'unix', tls }
}

describe.each(CASES)('%s over %s', (transport, carrier) => {
  const options = optionsOf(transport, carrier)
  /** `node:tls` itself keeps all but the first write of a turn until its end. */
  const isNodeTls = transport === 'net' && carrier === 'tls'

  async function serve(scenario: string, warmUps = 30) {
    const node = await createTransport(options)
    onTestFinished(() => node.close())
    const notes: string[] = []
    const all = gate<string[]>()
    const count = scenario.startsWith('gather') ? 4 : NOTES.length
    node.handle('ping', () => '')
    node.handle('hang', () => new Promise<never>(() => {}))
    node.handle('note', (bytes) => {
      if (notes.push(`${Buffer.from(bytes)}`) === count) all.open(notes)
    })
    node.handle('callBack', async (_, { from }) => {
      await Promise.all(NOTES.map((note) => node.request(from.address, 'echo', note)))
    })
    node.handle('callPair', async (_, { from }) => {
      const pair = (...texts: string[]) => texts.map((text) => node.request(from.address, 'pair', text))
      await Promise.all(pair('', ''))
      const [first, last] = pair('first', 'last')
      last!.catch(() => {})
      all.open([`${Buffer.from(await first!)}`])
    })
    const settings = { scenario, options, to: node.address, burst: NOTES.length, warmUps }
    return { notes: all.opened, argv: [JSON.stringify(settings)] }
  }

  async function start(scenario: string, warmUps?: number) {
    const { notes, argv } = await serve(scenario, warmUps)
    const child = fork(PROGRAM, argv, { execArgv: [], silent: scenario === 'uncaught' })
    onTestFinished(() => void child.kill('SIGKILL'))
    return { notes, result: once(child, 'message').then(([result]) => result) }
  }

  it.each(['requests', 'responses'])(
    '%s in separate callbacks need at most 0.25 sends each',
    async (kind) => {
      const sends = await (await start(kind)).result
      expect(sends).toBeGreaterThan(0)
      expect(sends).toBeLessThanOrEqual(0.25)
    },
  )

  it('an isolated call is sent before its callback ends', async () => {
    expect(await (await start('isolated', 0)).result).toBe(1)
  })

  it.skipIf(isNodeTls)('a single burst arrives although a later callback never returns', async () => {
    expect(await (await start('block', 0)).notes).toEqual(NOTES)
  })

  it.runIf(transport === 'native')('so does a sustained burst', async () => {
    expect(await (await start('block')).notes).toEqual(NOTES)
  })

  describe.runIf(transport === 'native').each(['Block', 'Exit'])('after a %s', (how) => {
    it('the gathered requests of that task arrive', async () => {
      expect(await (await start(`gather${how}`, 0)).notes).toEqual(NOTES.slice(0, 4))
    })

    it('the response to an earlier call of that read arrives', async () => {
      expect(await (await start(`split${how}`, 0)).notes).toEqual(['first'])
    })
  })

  it.runIf(transport === 'native' && CAN_DENY_THREADS)(
    'nothing is gathered if no thread can start',
    async () => {
      expect(await (await start('gatherWithoutThread', 0)).notes).toEqual(NOTES.slice(0, 4))
    },
  )

  it.skipIf(isNodeTls).each(['exit', 'exitInListener', 'uncaught'])(
    'a sustained burst survives %s',
    async (scenario) => {
      expect(await (await start(scenario)).notes).toEqual(NOTES)
    },
  )

  it.skipIf(isNodeTls)('a sustained burst survives the termination of its worker thread', async () => {
    const { notes, argv } = await serve('terminated')
    const worker = new Worker(PROGRAM, { argv, execArgv: [] })
    await once(worker, 'message')
    await worker.terminate()
    expect(await notes).toEqual(NOTES)
  })

  it.runIf(transport === 'native').each([
    ['gather', NOTES.slice(0, 4)],
    ['split', ['first']],
  ])('so do the writes of a %s', async (scenario, expected) => {
    const { notes, argv } = await serve(`${scenario}Terminated`, 0)
    const worker = new Worker(PROGRAM, { argv, execArgv: [] })
    const isBlocked = once(worker, 'message')
    await (scenario === 'split' ? Promise.race([isBlocked, notes]) : isBlocked)
    await worker.terminate()
    expect(await notes).toEqual(expected)
  })

  it.runIf(carrier === 'tcp')('a callback that blocks does not make held requests time out', async () => {
    expect(await (await start('deadline')).result).toBe(NOTES.length)
  })

  it.runIf(carrier === 'tcp')('nor does it extend the timeout of a later request in its turn', async () => {
    expect(await (await start('afterBlock')).result).toBe(100)
  })
})

describe.each(CASES)('a full socket buffer, %s over %s', (transport, carrier) => {
  it('keeps small and large writes in order', async () => {
    const options = optionsOf(transport, carrier)
    await using a = await createTransport(options)
    await using b = await createTransport(options)
    const received: number[] = []
    const faults: unknown[] = []
    b.on('laneRejected', (event) => faults.push(event))
    b.handle('note', (bytes) => void received.push(Number(`${Buffer.from(bytes)}`)))
    b.handle('ping', () => '')
    await a.request(b.address, 'ping', '')
    const sent = Array.from({ length: 900 }, (_, n) => n)
    const send = (n: number) => a.send(b.address, 'note', `${n}`.padEnd(n % 50 === 0 ? 20_000 : 4000))
    await Promise.all(sent.map((n) => nextTurn(n).then(send)))
    await a.request(b.address, 'ping', '')
    expect(faults).toEqual([])
    expect(received).toEqual(sent)
  })
})
