/** An export is one cut, and its import restores the messages and keys. Whole nodes in virtual time. */
import { expect, onTestFinished, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import type { NamingOperator, StoredEntity } from '../../../src/cluster/entity-operator.js'
import { ImportEnd } from '../../../src/cluster/import-end.js'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { type EntityResult, executeEntityRequest } from '../../../src/operate/control-socket/entities.js'
import { OPERATOR_LIMITS } from '../../../src/services/units/operator/limits.js'
import { silent } from '../../../src/transport/network-options.js'
import { TEST_SEED } from '../../support/seed.js'
import { testCluster } from '../../support/test-cluster.js'

const pay = message<{ to: string; cents: number }, number>('pay')
const credit = message<number, void>('credit')
const disarm = message<number, void>('disarm')
const read = message<void, Wallet>('read')
type Wallet = { cents: number; credits: number[] }

const IDS = Array.from({ length: 8 }, (_, n) => `w${n}`)
const TOTAL = 100 * (IDS.length + 1)

/** The wallets and the singleton `till` pay each other. The wallet `closed` throws while `isClosed` holds. */
async function bank(nodes: number, shards: number, isClosed = false) {
  const accounts = new Map<Cluster, (id: string) => ReturnType<Cluster['unit']>>()
  const setup = (node: Cluster) => {
    const account = (id: string): ReturnType<Cluster['unit']> =>
      id === 'till' ? node.unit(id) : wallets.entity(id)
    const state: Wallet = { cents: 100, credits: [] }
    const debit = ({ to, cents }: { to: string; cents: number }, wallet: Wallet): number => {
      account(to).send(credit, cents)
      wallet.cents -= cents
      return wallet.cents
    }
    const add = (cents: number, wallet: Wallet, id = ''): void => {
      if (id === 'closed' && isClosed) throw new Error('it is closed')
      wallet.cents += cents
      wallet.credits.push(cents)
    }
    const wallets = node.sharded('wallets', {
      shards,
      state,
      alarm: (wallet) => void debit({ to: 'a', cents: 5 }, wallet),
      handle: dispatch(
        on(pay, (payment, wallet) => debit(payment, wallet)),
        on(credit, (cents, wallet, { id }) => add(cents, wallet, id)),
        on(disarm, (_, wallet, context) => {
          wallet.credits.push(Number(context.getAlarm()))
          context.setAlarm(null)
        }),
        on(read, (_, wallet) => wallet, { readOnly: true }),
      ),
    })
    node.singleton('till', {
      state,
      handle: dispatch(
        on(pay, (payment, till) => debit(payment, till)),
        on(credit, (cents, till) => add(cents, till)),
        on(read, (_, till) => till, { readOnly: true }),
      ),
    })
    accounts.set(node, account)
  }
  const run = await testCluster({ nodes, setup, logger: silent, latency: { minMs: 1, maxMs: 8 } })
  onTestFinished(() => run.close())
  const node = run.nodes[0]!
  const [account, done] = [accounts.get(node)!, <T>(call: Promise<T>) => run.advanceUntil(call)]
  const total = async () => {
    await run.advance(2000)
    const all = await done(Promise.all([...IDS, 'till'].map((id) => account(id).request(read))))
    return all.reduce((sum, { cents }) => sum + cents, 0)
  }
  /** Makes transfers until the task ends. */
  const beside = async <T>(task: Promise<T>, onStep = (_step: number) => {}) => {
    const random = createRandom(TEST_SEED)
    const any = () => [...IDS, 'till'][Math.floor(random() * (IDS.length + 1))]!
    let hasEnded = false
    const ended = task.finally(() => (hasEnded = true))
    ended.catch(() => {})
    for (let step = 0; !hasEnded; step += 1) {
      if (step < 40) account(any()).send(pay, { to: any(), cents: 1 + step })
      onStep(step)
      await run.advance(step < 40 ? 2 : 50)
    }
    return ended
  }
  return { run, node, account, done, total, beside, wallets: node.operator.entities('wallets') }
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const item of items) list.push(item)
  return list
}

const exportAll = (node: Cluster) => collect((node.operator as unknown as NamingOperator).exportAll(() => {}))

/** Imports all states and then all messages, as `skein entities import --all` does. */
async function importAll(node: Cluster, lines: readonly (StoredEntity & { name: string })[]) {
  const end = new ImportEnd()
  for (const { name, ...line } of lines)
    await node.operator.entities(name).import([end.postpone(name, line, true)])
  await end.finish((name, entities) =>
    executeEntityRequest(node.operator, { action: 'post', name, entities }),
  )
}

function limitReadAhead(): void {
  const { readAheadBytes } = OPERATOR_LIMITS
  Object.assign(OPERATOR_LIMITS, { readAheadBytes: 1 })
  onTestFinished(() => void Object.assign(OPERATOR_LIMITS, { readAheadBytes }))
}

test.each(['no fault', 'a leave', 'a crash', 'little memory'])(
  'exports beside transfers and %s restore all money under another shard count',
  async (fault) => {
    if (fault === 'little memory') limitReadAhead()
    const { run, node, total, beside } = await bank(3, 6)
    await total()
    const exports = Promise.all([30, 33].map((ms) => run.sleep(ms).then(() => exportAll(node))))
    const faultAt = 20 + (TEST_SEED % 20)
    const files = await beside(exports, (step) => {
      if (step === faultAt && fault === 'a leave') void run.nodes[1]!.leave()
      if (step === faultAt && fault === 'a crash') run.crash(run.nodes[1]!)
    })
    for (const lines of files) {
      const restored = await bank(1, 2)
      await restored.done(importAll(restored.node, lines))
      expect(await restored.total()).toBe(TOTAL)
    }
  },
)

test('an import restores parked messages and keys, also if it is repeated', async () => {
  const old = await bank(1, 2, true)
  const payOnce = ({ account, done }: typeof old) =>
    done(account('w0').request(pay, { to: 'closed', cents: 7 }, { idempotencyKey: 'k' }))
  await payOnce(old)
  await old.run.advance(100)
  const lines = await old.done(collect(old.wallets.export()))
  expect(lines.find(({ id }) => id === 'closed')?.messages).toMatchObject([{ error: expect.any(String) }])
  const exported = lines.find(({ id }) => id === 'w0')
  expect(await old.done(old.wallets.show('w0'))).toEqual({
    ...exported,
    keys: undefined,
    keepsMessages: true,
  })
  const fresh = await bank(1, 3)
  for (const _ of [1, 2]) {
    await fresh.done(fresh.wallets.import(lines))
    expect(await payOnce(fresh)).toBe(93)
    await fresh.run.advance(1000)
    expect(await fresh.done(fresh.account('closed').request(read))).toEqual({ cents: 107, credits: [7] })
  }
})

test('imported messages keep their order, wait for the last state, and take effect once', async () => {
  const { run, account, done, wallets } = await bank(1, 3)
  const base64 = (cents: number) => btoa(`\x06\0credit${cents}`)
  const messages = ['a', 'b'].flatMap((id) =>
    [3, 1, 2].map((cents) => ({ id, base64: base64(cents), key: `k${cents}`, atMs: 0 })),
  )
  async function* lines() {
    yield { id: 'sender', state: { note: 'x'.repeat(OPERATOR_LIMITS.batchBytes) }, messages }
    await run.sleep(1000)
    yield { id: 'a', state: { cents: 0, credits: [] } }
  }
  for (const _ of [1, 2]) {
    await done(wallets.import(lines()))
    await run.advance(1000)
    for (const id of 'ab') expect((await done(account(id).request(read))).credits).toEqual([3, 1, 2])
  }
  const importing = (line: StoredEntity) => done(wallets.import([line]))
  await expect(importing({ id: 'a', messages: [{ ...messages[0]!, name: 'x' }] })).rejects.toThrow(
    'declare it',
  )
  await expect(importing({ id: 'a', keys: [{ key: 'k', base64: '' }] })).rejects.toThrow('as an export')
  await expect(importing({ id: '\x01e', state: 1 })).rejects.toThrow('that 0.9.0 has exported')
})

test.each([
  ['wallets', 'w0'],
  ['till', 'till'],
])('the repair of %s neither repeats nor drops its pending message', async (name, id) => {
  const { run, node, account, done } = await bank(1, 3)
  const stored = node.operator.entities(name)
  let isRefused = true
  node.use((call, next) => {
    if (isRefused && call.direction === 'in' && call.topic === 'credit') throw new Error('not now')
    return next()
  })
  await done(account(id).request(pay, { to: 'w1', cents: 5 }))
  const line = (await done(stored.show(id)))!
  for (const _ of ['while it is pending', 'after its delivery']) {
    await done(stored.import([line]))
    isRefused = false
    await run.advance(40_000)
    expect((await done(account('w1').request(read))).credits).toEqual([5])
  }
})

test('an overdue alarm waits for the last state of its import', async () => {
  const { run, account, done, wallets } = await bank(1, 3)
  async function* lines() {
    yield { id: 'sender', state: { cents: 5, note: 'x'.repeat(OPERATOR_LIMITS.batchBytes) }, alarmAtMs: 1 }
    yield { id: 'later', state: { cents: 0 }, alarmAtMs: 2 ** 45 }
    await run.sleep(1000)
    yield { id: 'a', state: { cents: 0, credits: [] } }
  }
  await done(wallets.import(lines()))
  await run.advance(1000)
  expect((await done(account('a').request(read))).credits).toEqual([5])
  expect(await done(wallets.show('later'))).toMatchObject({ state: { cents: 0 }, alarmAtMs: 2 ** 45 })
})

test('an import does not set an alarm that has fired or was removed, and its messages see the alarms', async () => {
  const { run, node, account, done, wallets } = await bank(1, 3)
  const [end, state] = [new ImportEnd(), { cents: 5, credits: [] }]
  const messages = [{ name: 'wallets', id: 'later', base64: btoa('\x06\0disarm0'), key: 'k', atMs: 0 }]
  for (const [name, line] of [
    ['till', { id: 'till', state, messages }],
    ['wallets', { id: 'due', state, alarmAtMs: 1 }],
    ['wallets', { id: 'later', state, alarmAtMs: 2 ** 45 }],
    ['wallets', { id: 'called', state, alarmAtMs: 2 ** 45 }],
  ] as const)
    await done(node.operator.entities(name).import([end.postpone(name, line, true)]))
  await done(account('called').request(disarm, 0))
  // A command is repeated if its shard moves before the response.
  await end.finish(async (name, entities) => {
    for (const _ of [1, 2]) {
      await done(executeEntityRequest(node.operator, { action: 'post', name, entities }))
      await run.advance(100)
    }
  })
  expect((await done(account('a').request(read))).credits).toEqual([5])
  expect((await done(account('later').request(read))).credits).toEqual([2 ** 45])
  for (const id of ['later', 'called']) expect(await done(wallets.show(id))).not.toHaveProperty('alarmAtMs')
})

test('the pages of an export continue one cut', async () => {
  const { node, done, wallets } = await bank(1, 2)
  const importing = (letter: string) =>
    done(wallets.import(IDS.slice(0, 3).map((id) => ({ id, state: { note: letter.repeat(300_000) } }))))
  const pageAfter = (after?: string) =>
    done(executeEntityRequest(node.operator, { action: 'export', name: 'wallets', after }))
  await importing('a')
  const pages: EntityResult[] = [await pageAfter()]
  await importing('b')
  while (pages.at(-1)!.next !== undefined) pages.push(await pageAfter(pages.at(-1)!.next))
  const lines = pages.flatMap(({ entities = [] }) => entities)
  expect(lines.map(({ state }) => (state as { note: string }).note[0])).toEqual(['a', 'a', 'a'])
  await expect(pageAfter(pages[0]!.next)).rejects.toThrow('Start the export again')
  const rest = await done(collect(wallets.export({ after: lines[0]!.id })))
  expect(rest.map(({ id }) => id)).toEqual(lines.slice(1).map(({ id }) => id))
})

test('an export beyond its read-ahead fails if a checkpoint is gone', async () => {
  limitReadAhead()
  const { run, done, total, wallets } = await bank(1, 6)
  await done(wallets.import(IDS.map((id) => ({ id, state: {} }))))
  await total()
  const lines = wallets.export() as AsyncGenerator<StoredEntity>
  await done(lines.next())
  await run.advance(61_000)
  await expect(done(collect(lines))).rejects.toThrow('the export is incomplete')
})

test('states beyond the size of a message are imported, shown and exported', async () => {
  const run = await testCluster({ nodes: 2, each: () => ({ messaging: { messageBytesMax: 65_536 } }) })
  onTestFinished(() => run.close())
  const [host, caller] = run.nodes
  host.sharded('chats', { shards: 1, state: {}, handle() {} })
  host.singleton('log', { state: {}, handle() {} })
  await run.advance(2000)
  for (const name of ['chats', 'log']) {
    const [stored, line] = [
      caller.operator.entities(name),
      { id: name, state: { text: 'x'.repeat(200_000) } },
    ]
    await run.advanceUntil(stored.import([line]))
    expect(await run.advanceUntil(stored.show(name))).toMatchObject(line)
    expect(await run.advanceUntil(collect(stored.export()))).toMatchObject([line])
  }
})
