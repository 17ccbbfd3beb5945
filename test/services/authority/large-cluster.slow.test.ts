/** What leases and allocation cost in a cluster that is large enough to batch its work. Times are virtual. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import { AllocationMachine } from '../../../src/services/units/allocation/machine.js'
import { deploy } from './deployment.js'

const NODES = 40

test('a change of coordinator sends patches instead of whole records, and takes the reports in batches', async () => {
  await using run = await deploy(NODES as number)
  await run.test.advance(3000)
  const authority = vi.spyOn(AuthorityMachine.prototype, 'handle')
  const allocation = vi.spyOn(AllocationMachine.prototype, 'handle')
  onTestFinished(() => void vi.restoreAllMocks())
  await run.test.advanceUntil(run.test.nodes[0]!.leave())
  await run.test.advanceUntil(() => run.owners().length === 1)

  const patches = authority.mock.calls.flatMap(([inputs]) =>
    inputs.flatMap((input) => {
      if (input.type === 'status') return input.status.record ?? []
      return input.type === 'message' && 'patch' in input.message ? (input.message.patch ?? []) : []
    }),
  )
  expect(patches.length).toBeGreaterThan(NODES)
  // A1: the previous coordinator returns its record if its successor has not seen the last change.
  expect(patches.filter(({ base }) => base === undefined).length).toBeLessThanOrEqual(1)
  const stepsWithReports = allocation.mock.calls.filter(([inputs]) =>
    inputs.some((input) => input.type === 'message' && input.message.type === 'report'),
  )
  expect(stepsWithReports.length).toBeLessThan(NODES / 3)
  expect(run.expired.filter((nodeId) => nodeId !== 'node-0')).toEqual([])
})

test('a member that works off several calls at once does not return the record to its author', async () => {
  await using run = await deploy(3)
  const handle = vi.spyOn(AuthorityMachine.prototype, 'handle')
  onTestFinished(() => void vi.restoreAllMocks())
  await run.test.advance(3000)
  const at = handle.mock.calls.findLastIndex(
    ([[one]]) => one?.type === 'message' && one.message.type === 'accept',
  )
  const [[call], nowMs] = handle.mock.calls[at]!
  if (call?.type !== 'message' || call.message.type !== 'accept') throw new Error('no call was recorded')
  const { stamp } = call.message
  const older = { ...call, message: { ...call.message, stamp: { ...stamp, term: stamp.term - 1 } } }
  const returnsRecord = (...inputs: (typeof call)[]) =>
    (handle.mock.contexts[at] as AuthorityMachine)
      .handle(inputs, nowMs)
      .flatMap((effect) => (effect.type === 'reply' ? effect.status?.record !== undefined : []))
  expect(returnsRecord(older)).toEqual([true])
  expect(returnsRecord(older, call)).toEqual([false, false])
})

test('a lease round costs the coordinator one request per member, and counts as no message of the application', async () => {
  await using run = await deploy(5)
  await run.test.advance(10_000)
  const rounds = 10
  const [coordinator] = run.test.nodes
  const before = coordinator.counters()
  await run.test.advance(coordinator.explain().authority!.leaseMs!)
  const perMember = (name: string) => (coordinator.counters()[name]! - before[name]!) / rounds / 4
  expect([perMember('requestsOut'), perMember('messagesOut')].map(Math.round)).toEqual([1, 0])
  expect(run.expired).toEqual([])
})
