/** A handler's request to a unit (E8), and the undo after it. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { diskOf } from '../../../../src/node/test-cluster/test-process.js'
import { add, fail, type Handler, never, note, refuse, wallets } from './wallets.js'

type All = Awaited<ReturnType<typeof wallets>>

/** Debits 10 cents, and awaits the recipient's handler. */
const pay = ({ request }: All, wallet: { cents: number }, to: string, handler: Handler = add(10)) => {
  wallet.cents -= 10
  return request(to, handler)
}

const PROGRAMS: Record<string, [(all: All) => Handler, number[]]> = {
  'returns to a request that was handled': [
    (all) => async (wallet) => {
      await pay(all, wallet, 'ben')
      wallet.cents = 0
      fail()
    },
    [90, 110, 100],
  ],
  'undoes everything if the request has failed': [
    (all) => async (wallet) => {
      all.send('bank', add(1))
      await pay(all, wallet, 'ben', fail)
    },
    [100, 100, 100],
  ],
  'undoes a failed request after a handled one': [
    (all) => async (wallet) => {
      await pay(all, wallet, 'ben')
      await pay(all, wallet, 'bank', fail)
    },
    [90, 110, 100],
  ],
  'keeps the sends before a handled request, and drops those after it': [
    (all) => async (wallet) => {
      all.send('bank', add(1))
      await pay(all, wallet, 'ben')
      all.send('bank', add(2))
      fail()
    },
    [90, 110, 101],
  ],
  'keeps a request whose recipient has passed it on before it threw': [
    (all) => (wallet) => pay(all, wallet, 'ben', async () => [await all.request('bank', add(10)), fail()]),
    [90, 100, 110],
  ],
  'sends a failed request again if a handled one has saved its debit': [
    (all) => (wallet) => {
      let runs = 0
      const once: Handler = (other) => (++runs === 1 ? fail() : add(10)(other))
      return Promise.all([pay(all, wallet, 'ben', once), pay(all, wallet, 'bank')])
    },
    [80, 110, 110],
  ],
  'sends a failed request again if the verdict on another comes after the failure': [
    (all) => async (wallet) => {
      let runs = 0
      void all.peek('bank', () => all.test.sleep(200))
      const once: Handler = (other) => (++runs === 1 ? fail() : add(10)(other))
      await Promise.allSettled([pay(all, wallet, 'ben', once), pay(all, wallet, 'bank')])
      fail()
    },
    [80, 110, 110],
  ],
  'undoes everything before a read-only request': [
    (all) => async (wallet) => {
      wallet.cents = 0
      await all.peek('ben', () => {})
      fail()
    },
    [100, 100, 100],
  ],
}

it.each(
  Object.keys(PROGRAMS).flatMap((name) => [
    [name, 'anna'],
    [name, 'vault'],
  ]),
)('a throw %s, in %s', async (name, from) => {
  const all = await wallets()
  const [program, expected] = PROGRAMS[name]!
  await expect(all.call(from, program(all))).rejects.toThrow('the bug')
  await all.test.advance(30_000)
  expect(await all.cents(from, 'ben', 'bank')).toEqual(expected)
  expect(await all.storedKinds()).not.toMatch(/[or]/)
})

it.each([
  ['at once', 'from "anna" to', 0],
  ['after it was parked', 'to', 2],
])('is reported if it is refused %s, and an overlapping one has saved its debit', async (_, words, bugs) => {
  const all = await wallets()
  let runs = 0
  const closed: Handler = () => (runs++ < bugs ? fail() : refuse())
  const both: Handler = (wallet) => Promise.all([pay(all, wallet, 'ben', closed), pay(all, wallet, 'bank')])
  await expect(all.call('anna', both)).rejects.toThrow()
  await all.test.advance(30_000)
  expect([await all.cents('anna', 'ben', 'bank'), all.deadLetters]).toEqual([[80, 100, 110], ['refused']])
  expect(all.warnings).toContainEqual(expect.stringMatching(`^a request ${words} .*ben.* refused .*CLOSED`))
})

it('conserves money if each overlapping branch compensates its own refusal', async () => {
  const all = await wallets()
  await all.call('anna', async (wallet) => {
    const payOrRefund = (to: string, handler?: Handler) =>
      pay(all, wallet, to, handler).catch(() => add(10)(wallet))
    await Promise.all([payOrRefund('ben', refuse), payOrRefund('bank')])
  })
  await all.test.advance(30_000)
  expect([await all.cents('anna', 'ben', 'bank'), all.deadLetters]).toEqual([[90, 100, 110], []])
})

it.each([true, false])(
  'is handled after its timeout, or undone if it has only asked so far: %s',
  async (isFirst) => {
    const { test, call, request, cents } = await wallets()
    if (!isFirst) await call('anna', () => request('ben', add(0)))
    void request('ben', () => test.sleep(5000))
    const late = call('anna', (wallet) => add(-10)(wallet) && request('ben', add(10), { timeoutMs: 1000 }))
    await expect(late).rejects.toMatchObject({ cause: { code: 'ERR_SKEIN_TIMEOUT' } })
    await test.advance(10_000)
    expect(await cents('anna', 'ben')).toEqual(isFirst ? [100, 100] : [90, 110])
  },
)

it('is handled after a crash of its sender, and a read-only one saves nothing', async () => {
  const all = await wallets()
  let runs = 0
  all
    .request('anna', (wallet) =>
      pay(all, wallet, 'ben', (other) => (++runs === 1 ? never() : add(10)(other))),
    )
    .catch(() => {})
  all.request('bank', (wallet) => add(-10)(wallet) && all.peek('carl', never)).catch(() => {})
  await all.test.advance(3000)
  await all.restart()
  await all.test.advance(5000)
  expect(await all.cents('anna', 'ben', 'bank')).toEqual([90, 110, 100])
})

it('is dropped with a handler that has caught its failure', async () => {
  const all = await wallets()
  let runs = 0
  await all.call('anna', (wallet) =>
    pay(all, wallet, 'ben', () => [runs++, fail()]).catch(() => add(10)(wallet)),
  )
  await all.restart()
  await all.test.advance(30_000)
  expect([runs, await all.cents('anna', 'ben')]).toEqual([1, [100, 100]])
})

it('frees the earlier states of a handler that makes many', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const usedBytes = () => [collect(), collect(), process.memoryUsage().arrayBuffers][2]!
  const all = await wallets()
  const grownBytes = await all.call('anna', async (wallet) => {
    wallet.log.push('x'.repeat(100_000))
    const before = usedBytes()
    for (let count = 0; count < 100; count += 1) await pay(all, wallet, 'ben')
    return usedBytes() - before
  })
  expect(grownBytes).toBeLessThan(5_000_000)
})

it('keeps the order of its handler, also at the first use of each type', async () => {
  const { call, request, send, peek, read, test } = await wallets()
  const seen = await call('anna', async () => {
    const answers = [request('ben', note(1)), peek('ben', ({ log }) => log)]
    send('ben', note(2))
    return (await Promise.all([...answers, request('ben', note(3))]))[1]
  })
  await test.advance(1000)
  expect([seen, (await read('ben')).log]).toEqual([[1], [1, 2, 3]])
})

it('ends a cycle of separate calls within a second, and undoes the refused one', async () => {
  const all = await wallets()
  const ids = ['anna', 'bank', 'ben']
  const round = () =>
    Promise.allSettled(
      ids.map((id, at) =>
        all.request(id, (wallet) => all.test.sleep(50).then(() => pay(all, wallet, ids[(at + 1) % 3]!))),
      ),
    )
  await all.cents(...ids)
  // The second round knows that the handler writes.
  for (let rounds = 0; rounds < 2; rounds += 1) {
    const outcomes = await all.test.advanceUntil(round(), { timeoutMs: 1000 })
    const errors = outcomes.flatMap((one) => (one.status === 'rejected' ? one.reason.message : []))
    expect(errors).toEqual([expect.stringMatching(/in the cycle (\S+) -> \S+ -> \S+ -> \1\./)])
    expect((await all.cents(...ids)).reduce((a, b) => a + b)).toBe(300)
  }
})

it.each([
  ['returns', [90, 110]],
  ['awaits another', [80, 120]],
  ['throws', [100, 100]],
  ['crashes', [90, 110]],
])('may be handled if it times out before its save, and its handler then %s', async (how, expected) => {
  const all = await wallets()
  const { test, call, restart, cents } = all
  await call('anna', () => all.request('ben', add(0)))
  const disk = diskOf(test.running[0]!)!
  let failure: unknown
  void all
    .request('anna', async (wallet) => {
      disk.writeDelay = () => test.sleep(500)
      wallet.cents -= 10
      failure = await all.request('ben', add(10), { timeoutMs: 100 }).catch((error) => error)
      if (how === 'awaits another') await pay(all, wallet, 'ben')
      if (how === 'throws') fail()
      if (how === 'crashes') await never()
    })
    .catch(() => {})
  await test.advance(10_000)
  disk.writeDelay = undefined
  if (how === 'crashes') await restart()
  await test.advance(10_000)
  expect(failure).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT', maybeHandled: true })
  expect(await cents('anna', 'ben')).toEqual(expected)
})

it('stops asking for the outcome of a failed request when its node closes', async () => {
  const all = await wallets()
  const node = all.test.running[0]!
  await all.call('anna', () => all.request('ben', add(0)))
  node.use(async (call, next) => {
    try {
      return await next()
    } catch (error) {
      if (call.direction === 'out' && call.entity === 'ben') queueMicrotask(() => void node.close())
      throw error
    }
  })
  let hasEnded = false
  all.request('anna', () => all.request('ben', fail).finally(() => (hasEnded = true))).catch(() => {})
  await all.test.advance(1000)
  expect(hasEnded).toBe(true)
})
