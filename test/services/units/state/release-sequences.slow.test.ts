/** Random sequences of releases that add, nest, drop and rename fields, with rollbacks. No acknowledged value is lost. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { readRecord } from '../../../../src/services/units/state/stored-record.js'
import { TEST_SEED } from '../../../support/seed.js'
import { app, type Options, type State } from './app.js'

/** The dotted path of each field, by a number that survives its renames. */
type Layout = ReadonlyMap<number, string>

interface Release {
  readonly layout: Layout
  /** For each version, the fields that its migration moves, or drops. */
  readonly migrations: readonly (readonly [from: string, to: string | undefined])[]
}

const IDS = ['anna', 'ben', 'cleo']
const INITIAL = -1

const get = (state: State, path: string) => path.split('.').reduce((part, key) => part?.[key], state)

function put(state: State, path: string, value: unknown): State {
  const [key, ...rest] = path.split('.') as [string, ...string[]]
  if (rest.length > 0) state[key] = put(state[key] ?? {}, rest.join('.'), value)
  else if (value === undefined) delete state[key]
  else state[key] = value
  return state
}

function schemaOf(initial: State): z.ZodType {
  if (typeof initial === 'number') return z.number()
  return z.object(Object.fromEntries(Object.keys(initial).map((key) => [key, schemaOf(initial[key])])))
}

function optionsOf({ layout, migrations }: Release, hasSchema: boolean, isFunction: boolean): Options {
  const initial = [...layout.values()].reduce((state, path) => put(state, path, INITIAL), {})
  function migrate(state: State, version: number) {
    for (const [from, to] of migrations.slice(version)) {
      const value = get(state, from)
      if (value === undefined) continue
      put(state, from, undefined)
      if (to !== undefined) put(state, to, value)
    }
    return state
  }
  return {
    state: isFunction ? () => initial : initial,
    schema: hasSchema ? (schemaOf(initial) as never) : undefined,
    ...(migrations.length > 0 && { version: migrations.length, migrate }),
  }
}

const step = fc.record({
  change: fc.constantFrom(
    'add',
    'add',
    'addNested',
    'drop',
    'migrateAway',
    'rename',
    'nest',
    'forget',
    'rollBack',
    'rollBack',
  ),
  pick: fc.nat(),
  writers: fc.subarray(IDS),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/** `forget` renames a field without a version. */
function releaseAfter({ layout, migrations }: Release, { change, pick }: Step, field: number): Release {
  const next = new Map(layout)
  const [picked, from] = [...layout][pick % layout.size]!
  const to =
    change === 'addNested' || change === 'nest' ? `box${'AB'[pick % 2]}.inner.f${field}` : `f${field}`
  if (change === 'add' || change === 'addNested' || layout.size === 1)
    return { layout: next.set(field, to), migrations }
  const drops = change === 'drop' || change === 'migrateAway'
  if (drops) next.delete(picked)
  else next.set(picked, to)
  if (change === 'drop' || change === 'forget') return { layout: next, migrations }
  return { layout: next, migrations: [...migrations, [from, drops ? undefined : to]] }
}

function numbersIn(value: unknown): unknown[] {
  return typeof value === 'object' ? Object.values(value!).flatMap(numbersIn) : [value]
}

async function check(steps: readonly Step[], hasSchema: boolean, isFunction: boolean): Promise<void> {
  const releases: Release[] = [{ layout: new Map([[0, 'f0']]), migrations: [] }]
  const { call, deploy, stored, test, events } = await app(optionsOf(releases[0]!, hasSchema, isFunction))
  /** The last acknowledged value of each field, and the path under which it was written. */
  const written = new Map(IDS.map((id) => [id, new Map<number, readonly [string, number]>()]))
  let [count, isRolledBack] = [0, false]
  for (const [index, one] of steps.entries()) {
    const latest = releases.at(-1)!
    // After a rollback, the latest release is deployed again.
    if (one.change !== 'rollBack' && !isRolledBack) releases.push(releaseAfter(latest, one, index + 1))
    isRolledBack = one.change === 'rollBack'
    const release = releases.at(isRolledBack ? -2 : -1) ?? latest
    await deploy(optionsOf(release, hasSchema, isFunction))
    for (const id of one.writers) {
      const [values, fields] = [written.get(id)!, [...release.layout]]
      const [[field, path], value] = [fields[one.pick % fields.length]!, ++count]
      const seen = await call((state) => [structuredClone(state), put(state, path, value)][0], id).catch(
        String,
      )
      if (typeof seen === 'string') {
        expect(seen).toMatch(/may have been renamed|but this node declares version/)
        // Only a dropped or renamed field, or a version, explains a refusal.
        expect(steps.slice(0, index + 1).some(({ change }) => !/^add|rollBack/.test(change))).toBe(true)
        continue
      }
      for (const [known, at] of fields) {
        const [writtenAt, last = INITIAL] = values.get(known) ?? []
        const isFollowed =
          writtenAt === at || release.migrations.some(([from, to]) => from === writtenAt && to === at)
        if (isFollowed) expect(get(seen, at), `${id} ${at}`).toBe(last)
        // A field that may replace another stays absent, with a warning.
        else if (get(seen, at) === undefined) expect(events).toContainEqual(expect.stringMatching(/^missing/))
        else expect(get(seen, at), `${id} ${at}`).toBeTypeOf('number')
      }
      values.set(field, [path, value])
    }
    for (const [id, values] of written) {
      const bytes = await stored(id)
      const record = bytes && readRecord(bytes)
      const present = record ? numbersIn(JSON.parse(Buffer.from(record.body).toString())) : []
      const migrations = releases.at(-1)!.migrations.slice(0, record?.version)
      const isDropped = (path: string | undefined) =>
        migrations.reduce((at, [from, to]) => (at === from ? to : at), path) === undefined
      for (const [path, value] of values.values()) if (!isDropped(path)) expect(present).toContain(value)
    }
  }
  await test.close()
}

it.each([
  [false, false],
  [false, true],
  [true, false],
  [true, true],
])(
  'each acknowledged value is stored, unless migrate drops it (schema: %s, function: %s)',
  (hasSchema, isFunction) =>
    fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 10 }), async (steps) => {
        // A function declares only its top level.
        const isFlat = ({ change }: Step) => change !== 'addNested' && change !== 'nest'
        await check(isFunction ? steps.filter(isFlat) : steps, hasSchema, isFunction)
      }),
      {
        numRuns: Number(process.env['SKEIN_RELEASE_RUNS'] ?? 3),
        seed: 4 * TEST_SEED + 2 * Number(hasSchema) + Number(isFunction),
        endOnFailure: true,
        unbiased: true,
      },
    ),
)
