/** Handlers throw at random steps, before and after an `await`, while disks fail and nodes crash. */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import type { Cluster } from '../../../src/node/index.js'
import { diskOf } from '../../../src/node/test-cluster/test-process.js'
import { testCluster } from '../../support/test-cluster.js'
import { Choices } from '../world.js'
import {
  ACCOUNTS,
  type Accounts,
  ANNOUNCEMENTS,
  book,
  openBank,
  type Step,
  statement,
  THROWN,
} from './bank.js'
import { seeds } from './site.js'

const ROUNDS = 14

interface Call {
  readonly id: number
  readonly account: keyof Accounts
  readonly steps: readonly Step[]
  outcome: 'succeeded' | 'threw' | 'unhandled' | 'unknown'
}

function drawSteps(choices: Choices): Step[] {
  const steps: Step[] = ['debit', 'credit']
  const insert = (step: Step) => steps.splice(choices.between(0, steps.length), 0, step)
  for (const step of ANNOUNCEMENTS) if (choices.chance(0.5)) insert(step)
  if (choices.chance(0.4)) insert('wait')
  if (choices.chance(0.2)) insert('request')
  if (choices.chance(0.3)) insert('throw')
  return steps
}

function outcomeOf(error: { maybeHandled?: boolean; cause?: { message?: string } }): Call['outcome'] {
  if (error.cause?.message === THROWN) return 'threw'
  return error.maybeHandled === false ? 'unhandled' : 'unknown'
}

/** `parts` counts the call's entries in the final books. */
function violationOf({ steps, outcome }: Call, parts: number, isHeard: boolean): string | undefined {
  if (outcome === 'succeeded' && parts !== 2) return 'an acknowledged booking is stored once'
  if ((outcome === 'threw' || outcome === 'unhandled') && parts > 0) return 'a failed call leaves no change'
  if (isHeard && (parts !== 2 || steps.includes('throw'))) return 'a message announces only a stored booking'
  return parts === 0 || (parts === 2 && !steps.includes('throw')) ? undefined : 'a booking is all or nothing'
}

async function run(seed: number): Promise<void> {
  const choices = new Choices(createRandom(seed))
  const [heard, banks, calls] = [new Set<number>(), new Map<Cluster, Accounts>(), [] as Call[]]
  await using cluster = await testCluster({
    nodes: choices.oneOf([1, 3]),
    seed,
    snapshots: 'replicated',
    setup(node, test) {
      // Writes take time, so that later messages build on unsaved ones.
      let previous: Promise<unknown> | undefined
      diskOf(node)!.writeDelay = async () => {
        previous = Promise.all([previous, test.sleep(choices.between(1, 8))]).then(() => {})
        await previous
      }
      banks.set(node, openBank(node, test, heard))
    },
  })
  const anyNode = () => choices.oneOf(cluster.running)
  const statementOf = (account: keyof Accounts) =>
    cluster.advanceUntil(banks.get(anyNode())![account].request(statement, undefined, { idempotent: true }))
  async function traffic(count: number): Promise<void> {
    for (let made = 0; made < count; made += 1) {
      const [account, steps] = [choices.oneOf(ACCOUNTS), drawSteps(choices)]
      const call: Call = { id: calls.length, account, steps, outcome: 'unknown' }
      calls.push(call)
      const response = banks.get(anyNode())![account].request(book, { id: call.id, steps })
      void response.then(() => 'succeeded' as const, outcomeOf).then((outcome) => (call.outcome = outcome))
      if (choices.chance(0.4)) await cluster.advance(choices.between(1, 12))
    }
  }
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const account of ACCOUNTS) await statementOf(account)
    await traffic(12)
    const faulty = cluster.running.filter(() => choices.chance(0.7))
    for (const node of faulty) cluster.failDisk(node, choices.oneOf(['full', 'full', 'hung']))
    await traffic(8)
    const crashed = choices.chance(0.3) ? anyNode() : undefined
    if (crashed !== undefined) cluster.crash(crashed)
    for (const node of faulty) cluster.repairDisk(node)
    if (crashed !== undefined) await cluster.restart(crashed)
    await traffic(8)
    await cluster.advance(choices.oneOf([20, 1000]))
  }
  await cluster.advance(61_000)
  for (const account of ACCOUNTS) await statementOf(account)
  for (const node of [...cluster.running]) await cluster.restart(node)
  const violations: string[] = []
  for (const account of ACCOUNTS) {
    const { debits, credits } = await statementOf(account)
    for (const call of calls.filter((one) => one.account === account)) {
      const parts = [...debits, ...credits].filter((id) => id === call.id).length
      const rule = violationOf(call, parts, heard.has(call.id))
      if (rule !== undefined) violations.push(`${rule}: ${JSON.stringify(call)} has ${parts} parts`)
    }
  }
  expect(violations).toEqual([])
  expect(calls.map(({ outcome }) => outcome)).toEqual(expect.arrayContaining(['succeeded', 'threw']))
  expect(heard.size).toBeGreaterThan(0)
}

test.each(seeds(6))('the bank keeps each booking whole with seed %i', run)
