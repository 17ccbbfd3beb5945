/** Restarts members of the quiet cluster. No later call can then repair a state, or wake its entity. */
import { requestAll, SNAPSHOT_MS } from './check-state.js'
import type { Fleet, Machine } from './fleet.js'
import { type Ledger, requestLedger } from './ledgers.js'
import { PROMPT_MS, RECOVERY_MS, type World } from './world.js'

/** An entity that gets no other call. */
const SLEEPER = 'ledger-sleeper'
const RESTART_MAX_MS = 300_000

export async function checkRestarts(world: World, fleet: Fleet): Promise<void> {
  const { test, history } = world
  const before = await requestAll(world, world.has('manualSaves') ? {} : undefined)
  if (world.has('manualSaves')) {
    const end = history.begin('deployment')
    const owners = fleet.machines.filter(({ process }) => process.ledgers!.shardsHere! > 0)
    await restart(world, fleet, owners.slice(0, 1), ({ process, node }) => {
      process.isServing = false
      process.stopMs = test.nowMs
      return node.shutdown()
    })
    // That member may be the only one with the latest version, whose shards have yet to return.
    await test.advance(PROMPT_MS)
    await expectUnchanged(world, before, 'a handover saves every change')
    end()
  }
  history.begin('fault')
  if (world.has('alarms')) {
    const change = { alarmAfterMs: 3 * SNAPSHOT_MS, effect: 'save' } as const
    const from = fleet.machines[0]!.process
    await test.advanceUntil(
      history.call('request', from, SLEEPER, (call) => requestLedger(world, call, change)),
    )
  }
  await test.advance(2 * SNAPSHOT_MS)
  await restart(world, fleet, fleet.all, (machine) => {
    fleet.crash(machine)
    return test.sleep(1000)
  })
  await test.advance(RECOVERY_MS)
  await expectUnchanged(world, before, 'a power loss changes no saved state')
  if (
    world.has('alarms') &&
    !history.observations.some(({ by, ledger }) => by === 'alarm' && ledger === SLEEPER)
  )
    history.violate('an alarm fires after a power loss', SLEEPER)
}

function restart(
  { test }: World,
  fleet: Fleet,
  machines: readonly Machine[],
  stop: (machine: Machine) => unknown,
) {
  const restarts = machines.map((machine) => fleet.control(machine, () => stop(machine)))
  return test.advanceUntil(Promise.all(restarts), { timeoutMs: RESTART_MAX_MS })
}

async function expectUnchanged(world: World, before: ReadonlyMap<string, Ledger>, rule: string) {
  for (const [name, { revision }] of await requestAll(world))
    if (revision !== before.get(name)?.revision)
      world.history.violate(rule, `${name} had revision ${before.get(name)?.revision}, and has ${revision}`)
}
