/** Initial values and defaults: when skein stores them, and which objects an instance gets. */
import { Console } from 'node:console'
import { PassThrough } from 'node:stream'
import { inspect, isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { json, jsonCodec } from '../../../../src/node/index.js'
import { app, type Handler, KINDS, type Options, type State, set } from './app.js'

const initial = () => ({ isOn: false, nested: { n: 0 }, list: [1, { n: 0 }], empty: [] })

describe.each(['json', 'structured'] as const)('an entity that is not stored (%s)', (encoding) => {
  it('is stored by the assignment of an equal value', async () => {
    const { call, read, deploy } = await app({ state: initial(), encoding })
    const writes: Handler[] = [
      set({ isOn: false }),
      set({ empty: [] }),
      ({ nested }) => Object.assign(nested, { n: 0 }),
      ({ list }) => list.fill(1, 0, 1),
      ({ list }) => Object.assign(list[1], { n: 0 }),
      (state) => Object.assign(Object.seal(state), { isOn: false }),
    ]
    for (const [id, write] of writes.entries()) await call(write, `${id}`)
    await deploy({ state: { isOn: true }, encoding })
    for (const id of writes.keys()) expect(await read(`${id}`)).toEqual(initial())
  })

  it('keeps a write to a sealed state to itself, also through a proxy', async () => {
    const { call, read, stored } = await app({ state: { n: 0 }, encoding })
    await call((state) => Object.seal(state), 'ben')
    await call((state) => void Object.assign(new Proxy(Object.seal(state), {}), { n: 1 }))
    expect([await read(), await call(({ n }) => n, 'ben'), await stored('ben')]).toEqual([
      { n: 1 },
      0,
      undefined,
    ])
  })

  it('keeps an object that the initial state has twice as one object', async () => {
    const shared = { n: 0 }
    const { call } = await app({ state: { a: shared, b: shared }, encoding })
    expect(await call(({ a, b }) => a === b && a !== shared)).toBe(true)
  })

  it('reads like plain data, and is plain data once it is stored', async () => {
    const { call, stored } = await app({ state: initial(), encoding })
    const look = (state: State) => [
      structuredClone(state),
      isDeepStrictEqual(state, initial()),
      JSON.stringify(state),
      [state, state.nested, state.list].map(Reflect.ownKeys),
      Object.assign(Object.create(state), { isOn: true }).isOn,
      state,
    ]
    expect([await call(look), await stored()]).toEqual([look(initial()), undefined])
    await call(set({ isOn: false }))
    const raw = (state: State) => inspect(state, { showHidden: true, customInspect: false })
    expect(await call(raw)).toBe(raw(initial()))
  })

  it('is not stored by an assignment that is undone, but by the next one', async () => {
    const { call, stored } = await app({ state: initial(), encoding, undoOnError: true })
    const assign: Handler = ({ nested }) => Object.assign(nested, { n: 0 })
    await expect(call((...given) => Promise.reject(assign(...given)))).rejects.toThrow()
    await call(() => {})
    expect(await stored()).toBeUndefined()
    await call(assign)
    expect(await stored()).toBeDefined()
  })
})

const publishesConsole = Number.parseInt(process.versions.node, 10) > 20

it.runIf(publishesConsole)('the console prints the values of a state that is not stored', async () => {
  const print: Handler = (state) => {
    const output = new PassThrough({ encoding: 'utf8' })
    new Console(output).log(state, state.list, { state })
    return output.read()
  }
  const expected = print(initial(), undefined as never)
  const { call, stored, deploy } = await app({ state: initial() })
  expect([await call(print), await stored()]).toEqual([expected, undefined])
  await call(set({ isOn: false }))
  await deploy({ state: { ...initial(), added: { n: 1 } } })
  expect(await call(print)).toContain('added: { n: 1 }')
})

it('a write to a map or a set is a change', async () => {
  const state = { map: new Map([[1, 2]]), tags: new Set([1]) }
  const { call, stored } = await app({ state, encoding: 'structured' })
  expect([await call((given) => structuredClone(given)), await stored()]).toEqual([state, undefined])
  await call(({ map }) => map.set(1, 2), 'a')
  await call(({ tags }) => tags.delete(7), 'b')
  expect([await stored('a'), await stored('b')]).not.toContain(undefined)
})

const withDefault = (n: number) =>
  z.object({ old: z.number(), v: z.object({ n: z.number() }).default({ n }) })
const FILLERS: [string, (n: number) => Options][] = [
  ['the initial object', (n) => ({ state: { v: { n } } })],
  ['a schema', (n) => ({ state: {}, schema: withDefault(n) })],
]

it.each<(typeof FILLERS)[number]>([
  FILLERS[0]!,
  ['migrate', (n) => ({ state: {}, version: 1, migrate: (old) => Object.assign(old, { v: { n } }) })],
])('a field from %s is stored by an assignment, and not by a read', async (_, release) => {
  const { call, read, deploy } = await app({ state: {} })
  for (const id of ['anna', 'ben']) await call(set({ old: 1 }), id)
  await deploy(release(1))
  await call(({ v }) => Object.assign(v, { n: 1 }))
  await call(({ v }) => v.n, 'ben')
  await deploy(release(2))
  expect([await read(), await read('ben')]).toMatchObject([{ v: { n: 1 } }, { v: { n: 2 } }])
})

it.each<(typeof FILLERS)[number]>([
  FILLERS[1]!,
  [
    'a codec',
    (n) => ({ state: {}, schema: { ...jsonCodec(), decode: (bytes) => withDefault(n).parse(json(bytes)) } }),
  ],
])('a default of %s is stored once a handler has seen it', async (_, release) => {
  const { call, read, deploy } = await app({ state: {} })
  for (const id of ['anna', 'ben']) await call(set({ old: 1 }), id)
  await deploy(release(1))
  await read()
  await deploy(release(2))
  expect([await read(), await read('ben')]).toMatchObject([{ v: { n: 1 } }, { v: { n: 2 } }])
})

describe.each(['singleton', 'host'] as const)('a %s', (kind) => {
  it('keeps its initial state once a handler has seen it', async () => {
    const { read, deploy, test } = await app({ state: { n: 0 }, intervalMs: 100 }, kind)
    await test.advance(3000)
    for (const n of [1, 2]) {
      await deploy({ state: { n } })
      expect(await read()).toEqual({ n: 1 })
    }
  })

  it('keeps the initial state that run has seen', async () => {
    const { read, deploy, test } = await app({ state: { n: 0 }, intervalMs: 100, run() {} }, kind)
    await test.advance(3000)
    await deploy({ state: { n: 1 } })
    expect(await read()).toEqual({ n: 0 })
  })

  it.each(FILLERS)('keeps a field from %s that it has shown', async (_, release) => {
    const { call, read, deploy } = await app({ state: {} }, kind)
    await call(set({ old: 1 }))
    for (const n of [1, 2]) {
      await deploy(release(n))
      expect(await read()).toEqual({ old: 1, v: { n: 1 } })
    }
  })
})

describe('the result of a state function', () => {
  it.each(KINDS)('is never modified by a handler (%s)', async (kind) => {
    const constant = initial()
    const { call } = await app({ state: () => constant }, kind)
    await call(set({ isOn: true }))
    constant.nested.n = 1
    await call(({ nested, list }) => list.push(++nested.n))
    expect(constant).toEqual({ ...initial(), nested: { n: 1 } })
  })

  it('is copied with its current content', async () => {
    const defaults = { limit: 1 }
    const { call, read } = await app({ state: () => defaults })
    for (const id of ['anna', 'ben']) await read(id)
    defaults.limit = 2
    expect([await call(({ limit }) => limit), await read('cleo')]).toEqual([1, { limit: 2 }])
  })

  it.each(KINDS)('is only copied, even if the function starts a timer (%s)', async (kind) => {
    const [prefs, timers] = [{ theme: 'light' }, [setTimeout, setInterval]]
    const team = { phone: '', prefs }
    const seen: unknown[] = []
    const state = () => {
      seen.push(setTimeout, setInterval)
      clearTimeout(setTimeout(() => {}))
      return team
    }
    const { call } = await app({ state }, kind)
    await call(() => {})
    expect([team.prefs === prefs, seen.slice(0, 2)]).toEqual([true, timers])
    team.phone = 'ben'
    expect(await call(({ phone }) => phone)).toBe('')
  })

  it('does not follow a live state that began as an initial object', async () => {
    let parent: State = {}
    const first = await app({ state: { phone: '' } })
    await first.call((state) => {
      parent = state
    })
    const second = await app({ state: () => parent })
    await second.call(() => {})
    await first.call(set({ phone: 'anna' }))
    expect(await second.call(({ phone }) => phone)).toBe('')
  })

  it('passes on no change of an object that another entity uses', async () => {
    const [scratch, team, live]: State[] = [{ id: '' }, { members: [] }, {}]
    const resultOf = (id: string) => {
      if (id === 'fork') return live.anna
      return id === 'guest' ? { team } : Object.assign(scratch, { id })
    }
    const { call, read } = await app({ state: resultOf })
    await call((state) => Object.assign(live, { anna: state }))
    for (const id of ['ben', 'fork', 'guest']) await read(id)
    await call((state) => team.members.push(Object.assign(state, { phone: 1 }).id))
    const look: Handler = (state) => state
    expect([await call(look), await call(look, 'fork'), await call(look, 'guest')]).toEqual([
      { id: 'anna', phone: 1 },
      { id: 'anna' },
      { team: { members: [] } },
    ])
  })

  it.each([initial(), Object.freeze(initial())])('is not shared if it is a constant (%#)', async (made) => {
    const { call } = await app({ state: () => made })
    const change: Handler = (state) => {
      state.isOn = !state.isOn
      return [state.isOn, ++state.nested.n]
    }
    for (const id of ['anna', 'ben', 'cleo']) expect(await call(change, id)).toEqual([true, 1])
  })
})
