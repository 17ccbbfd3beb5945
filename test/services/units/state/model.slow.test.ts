/** Random histories of entities, a singleton and a job, through faults and deployments, against `Model`. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { z } from 'zod'
import {
  type Cluster,
  dispatch,
  message,
  on,
  type StatefulEntityContext,
  type UnitContext,
} from '../../../../src/node/index.js'
import { TEST_SEED } from '../../../support/seed.js'
import { testCluster } from '../../../support/test-cluster.js'
import {
  ACTIONS,
  type Action,
  INITIAL_NOTE,
  MIGRATED_NOTE,
  Model,
  type Release,
  type Response,
  type View,
} from './model.js'

const act = message<[Action, number], View>('act')
const read = message<void, View>('read')
const ALARM_MS = 1500
const TARGETS = ['anna', 'ben', 'singleton', 'job'] as const
type Target = (typeof TARGETS)[number]
const ENTITY_ACTIONS: readonly Action[] = ['delete', 'arm', 'passivate', 'staleSave']
const isEntity = (target: Target) => target === 'anna' || target === 'ben'

const First = z.object({ items: z.array(z.number()), rings: z.number() })
const Second = First.extend({ note: z.string().optional() })

function declare(node: Cluster, { number, version, undoOnError }: Release) {
  const stopped = new Map<string, [View, StatefulEntityContext]>()
  async function perform([action, value]: [Action, number], state: View, given: UnitContext): Promise<View> {
    const context = given as StatefulEntityContext
    if (action === 'add' || action === 'throw' || action === 'lossy') state.items.push(value)
    if (action === 'throw') throw new Error(JSON.stringify(state))
    if (action === 'lossy') Object.assign(state, { unknown: value })
    if (action === 'note') state.note = `${value}`
    if (action === 'unnote') delete state.note
    if (action === 'delete') context.delete()
    if (action === 'arm') context.setAlarm({ afterMs: ALARM_MS })
    if (action === 'passivate') context.passivate()
    if (action === 'staleSave' && stopped.has(context.id)) {
      const [staleState, stale] = stopped.get(context.id)!
      staleState.items.push(value)
      await expect(stale.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    }
    return state
  }
  const common = {
    state: { items: [], rings: 0, ...(number === 2 && { note: INITIAL_NOTE }) } as View,
    schema: (number === 1 ? First : Second) as z.ZodType<View>,
    undoOnError,
    intervalMs: 1000,
    handle: dispatch<[View, Uint8Array, UnitContext]>(
      on(act, perform),
      on(read, (_, state) => state, { readOnly: true }),
    ),
  }
  const entities = node.sharded('entities', {
    ...common,
    shards: 1,
    version,
    migrate: version === 0 ? undefined : (old) => ({ ...old, note: MIGRATED_NOTE }),
    alarm: (state) => ++state.rings,
    stop: (state, context) => void stopped.set(context.id, [state, context]),
  })
  return {
    anna: entities.entity('anna'),
    ben: entities.entity('ben'),
    singleton: node.singleton('singleton', common),
    job: node.host('job', common),
  }
}

function responseOf(error: Error): Response {
  const { code, message = error.message } = (error.cause ?? {}) as { code?: string; message?: string }
  if (code === 'ERR_SKEIN_STORAGE') return 'unsaved'
  if (code === 'ERR_SKEIN_INVALID_STATE') return message.includes('has version') ? 'newer' : 'refused'
  if (message.startsWith('{')) return { thrown: JSON.parse(message) }
  throw error
}

/** Concurrent calls on a disk in some condition, and then an event. A hung disk ends in a crash. */
const round = fc.record({
  calls: fc.array(fc.tuple(fc.constantFrom(...TARGETS, 'anna'), fc.constantFrom(...ACTIONS, 'read', 'arm')), {
    maxLength: 12,
    size: 'max',
  }),
  disk: fc.constantFrom('good', 'good', 'good', 'full', 'hung'),
  event: fc.constantFrom('none', 'none', 'crash', 'deploy'),
  waits: fc.constantFrom(false, false, true),
})
type Round = typeof round extends fc.Arbitrary<infer T> ? T : never
const READ_ALL: Round = {
  calls: TARGETS.map((target) => [target, 'read']),
  disk: 'good',
  event: 'none',
  waits: false,
}

async function check(rounds: readonly Round[], isVersioned: boolean, undoOnError: boolean): Promise<void> {
  await using test = await testCluster({ nodes: 1, snapshots: 'replicated' })
  let [node] = test.nodes
  let release: Release = { number: 1, version: 0, undoOnError }
  let units = declare(node, release)
  let count = 0
  const models = new Map(TARGETS.map((target) => [target, new Model(release)]))
  for (const { calls, disk, event, waits } of [...rounds, READ_ALL]) {
    await test.advanceUntil(() => units.job.isRunning && units.singleton.isRunning)
    await test.advance(100)
    if (disk !== 'good') test.failDisk(node, disk)
    const made = calls.map(([target, wanted]) => {
      const action = isEntity(target) || !ENTITY_ACTIONS.includes(wanted) ? wanted : 'add'
      return { target, action, value: ++count, response: 'unknown' as Response }
    })
    const answered = Promise.all(
      made.map(async (call) => {
        const [unit, { action, value }] = [units[call.target], call]
        const request = action === 'read' ? unit.request(read) : unit.request(act, [action, value])
        call.response = await request.then((answer) => ({ answer }), responseOf)
      }),
    )
    await test.advanceUntil(disk === 'hung' ? Promise.race([answered, test.sleep(100)]) : answered)
    for (const { target, action, value, response } of made) {
      if (disk === 'good') expect(response).not.toBe('unsaved')
      models.get(target)!.observe(action, value, response)
    }
    const crashes = disk === 'hung' || event === 'crash'
    if (crashes) test.crash(node)
    test.repairDisk(node)
    if (event === 'deploy') {
      if (!crashes) await test.advanceUntil(node.shutdown())
      const number = release.number === 1 ? 2 : 1
      release = { number, version: isVersioned ? number - 1 : 0, undoOnError }
    }
    if (crashes || event === 'deploy') {
      node = await test.restart(node)
      units = declare(node, release)
      for (const [target, model] of models)
        model.restart(isEntity(target) ? release : { ...release, version: 0 })
    }
    if (waits) {
      await test.advance(2 * ALARM_MS)
      for (const model of models.values()) model.alarmIsOverdue()
    }
  }
}

it.each([
  [false, false],
  [false, true],
  [true, false],
  [true, true],
])('every response fits the model (version: %s, undoOnError: %s)', (isVersioned, undoOnError) =>
  fc.assert(
    fc.asyncProperty(fc.array(round, { minLength: 25, maxLength: 25 }), (rounds) =>
      check(rounds, isVersioned, undoOnError),
    ),
    {
      numRuns: 2,
      seed: 4 * TEST_SEED + 2 * Number(isVersioned) + Number(undoOnError),
      endOnFailure: true,
      unbiased: true,
    },
  ),
)
