/** `idempotencyKey` (E11). */
import { expect, it } from 'vitest'
import { add, fail, type Handler, wallets } from './wallets.js'

const KEY = { idempotencyKey: 'order 7' }
const credit = add(10)

it.each(['anna', 'bank', 'vault'])(
  'gives each repeat the first response of %s, also after a crash',
  async (id) => {
    const { test, call, request, restart, cents } = await wallets()
    expect(await test.advanceUntil(Promise.all([1, 2].map(() => request(id, credit, KEY))))).toEqual([
      110, 110,
    ])
    await call(id, add(1))
    await restart()
    expect([await call(id, credit, KEY), await cents(id)]).toEqual([110, [111]])
  },
)

it('belongs to one entity, and to one message', async () => {
  const { call } = await wallets()
  expect([await call('anna', credit, KEY), await call('ben', add(5), KEY)]).toEqual([110, 105])
  const refusal = {
    code: 'ERR_SKEIN_INVALID_MESSAGE',
    maybeHandled: false,
    message: expect.stringContaining('use a new key'),
  }
  await expect(call('anna', add(5), KEY)).rejects.toMatchObject(refusal)
})

it('is free after a throw, unless the handler has saved a part', async () => {
  const { call, cents } = await wallets()
  let runs = 0
  const handler: Handler = async (wallet, context) => {
    wallet.cents += 10
    if (++runs === 2) await context.save()
    fail()
  }
  for (const text of ['the bug', 'the bug', 'does not run again'])
    await expect(call('anna', handler, KEY)).rejects.toMatchObject({
      message: expect.stringContaining(text),
      maybeHandled: true,
    })
  expect([runs, await cents('anna')]).toEqual([2, [110]])
})

it('works in a handler', async () => {
  const { call, request } = await wallets()
  const forward = () => request('ben', credit, KEY)
  expect([await call('anna', forward), await call('bank', forward), await call('clerk', forward)]).toEqual([
    110, 110, 110,
  ])
})

it('expires after idempotencyWindowMs, and is then deleted', async () => {
  const { test, call, storedKinds } = await wallets({ idempotencyWindowMs: 60_000 })
  await call('anna', credit, KEY)
  await test.advance(59_000)
  expect([await call('anna', credit, KEY), await storedKinds()]).toEqual([110, 'k'])
  await test.advance(20_000)
  expect([await storedKinds(), await call('anna', credit, KEY)]).toEqual(['', 120])
})

it.each([
  ['clerk', KEY, 'has no state'],
  ['anna', { idempotencyKey: '' }, '1 to 256 bytes'],
])('is refused for %s with %j', async (id, options, text) => {
  const { call } = await wallets()
  const refusal = {
    code: 'ERR_SKEIN_INVALID_OPTION',
    maybeHandled: false,
    message: expect.stringContaining(text),
  }
  await expect(call(id, credit, options)).rejects.toMatchObject(refusal)
})
