/** A handler's `send` to a unit (E1 to E7). */
import { expect, it } from 'vitest'
import { add, fail, type Handler, never, note, wallets } from './wallets.js'

it.each([
  ['anna', 'ben'],
  ['bank', 'vault'],
  ['vault', 'anna'],
  ['anna', 'bank'],
])('from %s to %s outlasts a crash before its handler has ended', async (from, to) => {
  const { test, call, send, restart, cents } = await wallets()
  let runs = 0
  await call(from, (wallet) => {
    wallet.cents -= 30
    send(to, (other) => {
      other.cents += 30
      return ++runs === 1 ? never() : undefined
    })
  })
  await test.advance(100)
  await restart()
  await test.advance(5000)
  expect([runs, await cents(from, to)]).toEqual([2, [70, 130]])
})

it('is not handled again if its sender crashes before it has deleted it', async () => {
  const { test, call, send, restart, cents, storedKinds } = await wallets()
  await call('bank', () => send('anna', add(1)))
  await test.advance(100)
  await restart()
  await test.advance(30_000)
  expect([await cents('anna'), await storedKinds()]).toEqual([[101], 'f'])
})

it('is undone with its handler', async () => {
  const { test, call, send, cents, deadLetters, storedKinds } = await wallets()
  await expect(call('anna', () => [send('ben', add(1)), fail()])).rejects.toThrow('the bug')
  await test.advance(15_000)
  expect([await cents('ben'), deadLetters, await storedKinds()]).toEqual([[100], ['undone'], ''])
})

it('is parked while its handler throws, also across a crash, and later ones keep their order', async () => {
  const { test, call, send, restart, read, storedKinds } = await wallets()
  let isFixed = false
  const risky: Handler = (wallet) => wallet.log.push(2) && (isFixed || fail())
  await call('anna', () => {
    for (const handler of [note(1), risky, note(3), note(4)]) send('ben', handler)
  })
  await test.advance(20_000)
  expect((await read('ben')).log).toEqual([1, 3, 4])
  await restart()
  isFixed = true
  await test.advance(60_000)
  expect([(await read('ben')).log, await storedKinds()]).toEqual([[1, 3, 4, 2], 'ef'])
})

it('does not run again once its handler has saved a part', async () => {
  const { test, call, send, cents } = await wallets()
  await call('anna', () =>
    send('ben', async (wallet, context) => {
      wallet.cents += 1
      await context.save()
      fail()
    }),
  )
  await test.advance(60_000)
  expect(await cents('ben')).toEqual([101])
})

it('is not stored if it has a timeout, or its recipient has no state', async () => {
  const { test, call, send, restart, peek } = await wallets()
  let runs = 0
  const hang = () => ++runs && never()
  await test.advanceUntil(peek('clerk', () => {}))
  await call('anna', () => [send('ben', hang, { timeoutMs: 1000 }), send('clerk', hang)])
  await test.advance(100)
  await restart()
  await test.advance(30_000)
  expect(runs).toBe(2)
})

it('is a plain one-way message for a unit without a state that starts later', async () => {
  const { test, call } = await wallets()
  const node = test.running[0]!
  const failures: unknown[] = []
  node.on('handlerFailed', (event) => failures.push(event))
  const kinds: string[] = []
  node.use((call, next) => [call.unit === 'late' && kinds.push(call.kind), next()][1] as never)
  await call('anna', () => node.unit('late').send('hello'))
  node.singleton('late', { handle: fail })
  await test.advance(5000)
  expect([[...new Set(kinds)], failures.length]).toEqual([['message'], 1])
})

it('keeps its order while a unit without a state first starts', async () => {
  const { test, request } = await wallets()
  const [node, received] = [test.running[0]!, [] as number[]]
  node.singleton('late', { handle: (bytes) => void received.push(bytes[0]!) })
  const numbers = [...Array(60).keys()]
  const sendAll = request('anna', async (_, context) => {
    for (const number of numbers) {
      node.unit('late').send(Uint8Array.of(number))
      await (number % 20 === 19 ? context.save() : test.sleep(5))
    }
  })
  await test.advanceUntil(sendAll)
  await test.advance(5000)
  expect(received).toEqual(numbers)
})

it('is not overtaken by a read of a later handler, even in a burst', async () => {
  const { send, peek, request, test } = await wallets()
  const one = add(1)
  void request('anna', () => {
    for (let count = 0; count < 1100; count += 1) send('ben', one)
  })
  const seen = peek('anna', () => peek('ben', ({ cents }) => cents))
  expect(await test.advanceUntil(seen)).toBe(1200)
})

it('throws at the limit of its recipient, and others still get theirs', async () => {
  const { test, call, send, cents } = await wallets()
  await call('bank', () => {
    for (let count = 0; count < 4096; count += 1) send('anna', never)
  })
  await expect(call('bank', () => send('anna', never))).rejects.toMatchObject({
    cause: { code: 'ERR_SKEIN_OUTBOX_FULL' },
  })
  await call('bank', () => send('ben', add(1)))
  await test.advance(100)
  expect(await cents('ben')).toEqual([101])
  test.crash(test.running[0]!)
})

it('leaves a singleton that has stopped in the form of a plain state', async () => {
  const { test, call, send, snapshotOf } = await wallets({ idempotencyWindowMs: 5000 })
  await call('anna', () => send('bank', add(1)))
  await call('bank', add(0), { idempotencyKey: 'k' })
  await test.advance(25_000)
  const isPlain = async () =>
    Buffer.from(await snapshotOf('bank'))
      .toString()
      .startsWith('{"cents":101')
  expect(await isPlain()).toBe(false)
  await test.advanceUntil(test.running[0]!.leave())
  await test.advanceUntil(test.restart(test.nodes[0]!))
  await test.advance(5000)
  expect(await isPlain()).toBe(true)
})

it('backs off after its handler has ended three processes, and other messages still run', async () => {
  const { test, call, send, restart, cents } = await wallets()
  let runs = 0
  // Other repeated work of the entity must not end the count.
  await call('bank', () => send('ben', fail))
  await call('anna', () => send('ben', (wallet) => (++runs <= 3 ? never() : add(1)(wallet))))
  for (let crashes = 0; crashes < 3; crashes += 1) {
    await test.advance(5000)
    await restart()
  }
  await test.advance(20_000)
  expect([runs, await call('ben', add(10))]).toEqual([3, 110])
  await test.advance(60_000)
  expect([runs, await cents('ben')]).toEqual([4, [111]])
})
