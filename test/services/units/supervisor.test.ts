/** How the supervisor stops and restarts a unit. */
import { describe, expect, test, vi } from 'vitest'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import { wholeCheckpoint } from '../../../src/services/snapshots/changes/checkpoint.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { type UnitPorts, UnitSupervisor } from '../../../src/services/units/lifecycle/supervisor.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { FaultTracker } from '../../../src/services/units/operator/fault-tracker.js'
import { OPERATOR_LIMITS } from '../../../src/services/units/operator/limits.js'
import type { RunningUnit, UnitContext, UnitProgram } from '../../../src/services/units/unit.js'
import { failure, gate, outcome, ScriptedNode, settled } from './scripted-node.js'

const ask = async (supervisor: UnitSupervisor, bytes: Uint8Array) => supervisor.handle(bytes)

const boom = new Error('boom')
const fail = () => Promise.reject(boom)
const snapshot = () => Uint8Array.of(1)

async function live(start: UnitProgram['start'], given: Partial<UnitPorts> = {}) {
  const node = new ScriptedNode()
  const log: string[] = []
  const disk = { save: async (_bytes: Uint8Array) => log.push('saved') }
  const supervisor = new UnitSupervisor(
    'job',
    { isPersisted: true, intervalMs: 1000, start },
    {
      runtime: node.runtime,
      claim: async (fence) =>
        new UnitClaim({
          fence: Math.max(fence, 5),
          snapshot: undefined,
          save: (bytes) => disk.save(bytes),
          discard: fail,
        }),
      fence: 1,
      started: (fence) => void log.push(`started ${fence}`),
      stopped: (reason) => void log.push(reason),
      ready: async (signal) => signal.throwIfAborted(),
      ...given,
    },
  )
  await settled()
  return { node, supervisor, log, disk }
}

describe('a unit that is stopped', () => {
  test.each([
    ['handedOver', ['saved']],
    ['withdrawn', ['saved']],
    ['closed', []],
    ['fenced', []],
  ] as const)('as %s does %j, keeps its first reason, and leaves no timer', async (reason, last) => {
    let context!: UnitContext
    const { node, supervisor, log } = await live((given) => {
      context = given
      return { snapshot }
    })
    supervisor.stop(reason)
    supervisor.stop('withdrawn')
    expect(supervisor.isRunning).toBe(false)
    await settled()
    expect(context).toMatchObject({ name: 'job', fence: 5 })
    await expect(context.ready()).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    expect(log).toEqual(['started 5', ...last, reason])
    expect(node.events).toEqual([
      { type: 'unitStarted', unit: 'job', fence: 5 },
      { type: 'unitStopped', unit: 'job', reason },
    ])
    expect(node.waitMs).toBeUndefined()
  })

  test('during its claim never starts', async () => {
    const claim = gate<undefined>()
    const { supervisor, log } = await live(() => ({}), { claim: () => claim.passed })
    supervisor.stop('withdrawn')
    claim.open(undefined)
    await settled()
    expect(log).toEqual(['withdrawn'])
  })

  test('during its start ends as soon as it has started', async () => {
    const start = gate<RunningUnit>()
    const { supervisor } = await live(() => start.passed)
    supervisor.stop('closed')
    start.open({})
    expect(await outcome(supervisor.ended)).toBeUndefined()
  })

  test('and then fails to start is not announced', async () => {
    const start = gate<RunningUnit>()
    const { supervisor, log, node } = await live(() => start.passed)
    supervisor.stop('closed')
    start.fail(boom)
    await settled()
    expect([log, node.warnings, node.events.length]).toEqual([['closed'], ['job: failed while stopping'], 1])
  })

  test('during a backoff ends at once', async () => {
    const { supervisor, node } = await live(fail)
    supervisor.stop('closed')
    await settled()
    expect([await outcome(supervisor.ended), node.waitMs]).toEqual([undefined, undefined])
  })

  test('logs a warning while its work continues, and is then saved even if it throws', async () => {
    const work = gate()
    const { supervisor, node, log, disk } = await live(() => ({
      work: work.passed,
      stop: fail,
      snapshot: () => Uint8Array.of(log.length),
    }))
    const save = vi.spyOn(disk, 'save')
    supervisor.stop('handedOver')
    await node.pass(UNIT_LIMITS.turnMs)
    expect(save).toHaveBeenCalledTimes(1)
    work.fail(boom)
    await supervisor.ended
    expect(save).toHaveBeenCalledTimes(2)
    expect(node.warnings).toEqual([expect.stringContaining('still runs'), 'job: failed while stopping'])
  })

  test.each(['closed', 'handedOver'] as const)(
    'as %s finishes its message first, and refuses those that wait',
    async (reason) => {
      const answer = gate<Uint8Array>()
      const { supervisor, log } = await live(() => ({ snapshot, handle: () => answer.passed }))
      const [first, second] = [ask(supervisor, snapshot()), ask(supervisor, snapshot())]
      supervisor.stop(reason)
      expect(await outcome(ask(supervisor, snapshot()))).toBeInstanceOf(RequestDeclined)
      await settled()
      expect(log).toEqual(['started 5'])
      answer.open(snapshot())
      expect(await Promise.all([first, second].map(outcome))).toEqual([
        snapshot(),
        expect.any(RequestDeclined),
      ])
    },
  )

  test('waits for a write that is under way', async () => {
    const write = gate<number>()
    const { supervisor, disk } = await live(() => ({ snapshot }))
    disk.save = () => write.passed
    await outcome(supervisor.save())
    supervisor.stop('closed')
    expect(await outcome(supervisor.ended)).toBe('pending')
    write.open(1)
    expect(await outcome(supervisor.ended)).toBeUndefined()
  })

  test('cannot save without being persisted', async () => {
    const start = vi.fn<UnitProgram['start']>(() => ({ snapshot }))
    const { supervisor } = await live(start, { claim: async () => undefined })
    supervisor.stop('closed')
    await expect(start.mock.calls[0]![0].save()).rejects.toThrow('can store nothing')
  })
})

describe('a unit that fails', () => {
  test('backs off exponentially despite joins, and counts up from the token of its claim', async () => {
    const { node, supervisor, log } = await live(fail)
    for (const pauseMs of [500, 1000, 2000, 4000, 8000, 16_000, 30_000, 30_000]) {
      supervisor.claimAgain()
      expect(node.waitMs).toBe(pauseMs)
      await node.pass(pauseMs)
    }
    expect(log.slice(0, 3)).toEqual(['started 5', 'started 6', 'started 7'])
    expect(node.events[0]).toEqual({ type: 'unitFailed', unit: 'job', error: boom })
  })

  test('to claim its snapshot retries at once when a member joins, and resets its backoff', async () => {
    const claim = vi.fn<UnitPorts['claim']>(fail).mockResolvedValueOnce(undefined)
    const { node, supervisor } = await live(fail, { claim })
    await node.pass(1500)
    supervisor.claimAgain()
    await settled()
    expect([claim.mock.calls.length, node.waitMs]).toEqual([4, 500])
  })

  test('to claim its snapshot stops if it is fenced', async () => {
    const { log } = await live(fail, { claim: () => Promise.reject(failure('ERR_SKEIN_FENCED')) })
    expect(log).toEqual(['fenced'])
  })

  test('to start clears the reason after a successful start', async () => {
    const { node, supervisor } = await live(
      vi.fn<UnitProgram['start']>(() => ({})).mockRejectedValueOnce(boom),
    )
    await expect(ask(supervisor, snapshot())).rejects.toThrow('could not be started')
    await node.pass(500)
    await expect(ask(supervisor, snapshot())).rejects.toMatchObject({
      topic: 'skein:unit/job',
      thrown: { message: 'job has no message handler' },
    })
    supervisor.stop('closed')
    await expect(ask(supervisor, snapshot())).rejects.toMatchObject({ message: '' })
  })

  test('has its work aborted, and restarts only after that has ended', async () => {
    const work = gate()
    const start = vi.fn<UnitProgram['start']>(() => ({ snapshot: fail, work: work.passed }))
    const { node, supervisor } = await live(start)
    const reasons = () => start.mock.calls.map(([{ signal }]) => signal.reason)
    await node.pass(5000)
    expect(reasons()).toEqual([boom])
    work.open()
    await node.pass(500)
    expect([reasons(), supervisor.isRunning]).toEqual([[boom, undefined], true])
  })
})

describe('snapshots', () => {
  test.each(['ERR_SKEIN_STORAGE', 'ERR_SKEIN_TIMEOUT'] as const)(
    'that fail with %s log a warning and continue',
    async (code) => {
      const { node, disk } = await live(() => ({ snapshot }))
      disk.save = () => Promise.reject(failure(code))
      await node.pass(2000)
      expect([node.warnings.length, node.events.length]).toEqual([2, 1])
    },
  )

  test('start earlier after a slow one, by a decaying lead of at most half the interval', async () => {
    const write = gate<number>()
    const { node, disk } = await live(() => ({ snapshot }))
    disk.save = () => write.passed
    await node.pass(1300)
    write.open(1)
    await settled()
    for (const waitMs of [200, 500, 514]) {
      expect(node.waitMs).toBeCloseTo(waitMs)
      await node.pass(waitMs)
    }
  })

  test('may be requested by work that has just started', async () => {
    const { log } = await live(({ save }) => ({ snapshot, work: save().then(() => {}) }))
    expect(log).toEqual(['started 5', 'saved'])
  })

  test('of a self-saving unit stop it when fenced, and are then rejected', async () => {
    const start = vi.fn<UnitProgram['start']>(() => ({}))
    const { disk, supervisor } = await live(start)
    const keep = () =>
      start.mock.calls[0]![2]!({ revision: 1, checkpoint: () => wholeCheckpoint(snapshot()) })
    vi.spyOn(disk, 'save').mockRejectedValueOnce(failure('ERR_SKEIN_FENCED'))
    await expect(keep()).rejects.toThrow()
    expect(supervisor.isRunning).toBe(false)
    await expect(keep()).rejects.toMatchObject({
      code: 'ERR_SKEIN_FENCED',
      cause: { code: 'ERR_SKEIN_ABORTED' },
    })
  })
})

describe('a unit with a backlog', () => {
  async function busy(savesAt?: number) {
    const gates = [gate(), gate()] as const
    const state = Uint8Array.of(0)
    const unit = await live(({ save }) => ({
      snapshot: () => (savesAt === undefined ? state : state.slice()),
      handle: async (bytes) => {
        state.set(bytes)
        if (bytes[0] === savesAt) await save()
        await gates[bytes[0]! - 1]?.passed
        return undefined
      },
    }))
    const kept: number[] = []
    unit.disk.save = async (bytes) => kept.push(bytes[0]!)
    for (const number of [1, 2, 3]) void ask(unit.supervisor, Uint8Array.of(number)).catch(() => {})
    return { ...unit, gates, kept }
  }

  test('is saved periodically ahead of the queue, and by save() behind it', async () => {
    const { node, supervisor, gates, kept } = await busy()
    const saved = supervisor.save()
    await node.pass(1000)
    gates[0].open()
    await node.pass(1)
    expect(kept).toEqual([1])
    gates[1].open()
    await saved
    expect(kept).toEqual([1, 3])
  })

  test('does not lose what the next message saves to the snapshot before it', async () => {
    const { node, gates, kept } = await busy(2)
    await node.pass(1000)
    gates[0].open()
    await node.pass(1)
    expect(kept).toEqual([2])
  })

  test('does not write a snapshot that has timed out', async () => {
    const { node, supervisor, gates, kept } = await busy()
    const saved = supervisor.save().catch((error) => error.code)
    supervisor.stop('closed')
    await node.pass(UNIT_LIMITS.turnMs)
    gates[0].open()
    await supervisor.ended
    await node.pass(1)
    expect([await saved, kept]).toEqual(['ERR_SKEIN_TIMEOUT', []])
  })
})

test.each([false, true])(
  'a fenced owner withholds its current response (during a handoff: %s)',
  async (isGoing) => {
    const { supervisor, disk } = await live(({ save }) => ({
      snapshot,
      handle: () => save().then(snapshot, snapshot),
    }))
    disk.save = () => Promise.reject(failure('ERR_SKEIN_FENCED'))
    const answer = ask(supervisor, snapshot())
    if (isGoing) supervisor.stop('handedOver')
    await expect(answer).rejects.toMatchObject({ topic: 'skein:unit/job', code: 'ERR_SKEIN_FENCED' })
  },
)

test('a unit whose claim fails gives the reason, and is not announced', async () => {
  const { supervisor, log } = await live(() => ({}), { claim: fail })
  await expect(ask(supervisor, snapshot())).rejects.toThrow(/could not be claimed: .*boom/)
  expect(log).toEqual([])
})

test('a slow snapshot is not written after its save has timed out', async () => {
  const slow = gate<Uint8Array>()
  const take = vi.fn(() => gate<Uint8Array>().passed).mockReturnValueOnce(slow.passed)
  const { node, supervisor, log } = await live(() => ({ snapshot: take }))
  const saved = supervisor.save().catch((error) => error)
  await node.pass(UNIT_LIMITS.turnMs)
  expect(await saved).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  slow.open(snapshot())
  await node.pass(1)
  await settled()
  expect(log).toEqual(['started 5'])
})

test('the final write of an abandoned unit is reported neither as hung nor as failed', async () => {
  const [tracking, write] = [new ScriptedNode(), gate<number>()]
  const faults = Object.assign(new FaultTracker(tracking.clock), { onFault: () => {} })
  const { supervisor, disk } = await live(() => ({ snapshot }), { faults })
  disk.save = () => write.passed
  supervisor.stop('handedOver')
  await settled()
  await tracking.pass(OPERATOR_LIMITS.hangMs)
  expect(faults.list()).toEqual([])
  supervisor.abandon('stop')
  write.fail(boom)
  await settled()
  expect(faults.list()).toEqual([])
})
