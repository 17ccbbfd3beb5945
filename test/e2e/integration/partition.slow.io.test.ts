/**
 * Tests network partitions with five agents, each in its own network namespace, and a switch that drops
 * packets. Requires Linux and its network tools, and is reported as skipped elsewhere.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, it } from 'vitest'
import { HostNetwork, noHostNetwork } from '../../../src/lab/live/host-network.js'
import { type JsonLine, SkeinProcess, type Wrap } from '../../cli/process.js'
import { waitFor } from '../../support/wait.js'

const SIZE = 5
const LEFT = [0, 1, 2]
const RIGHT = [3, 4]
const missing = noHostNetwork()
if (missing !== undefined && process.env['SKEIN_CI'] === '1') throw new Error(missing)

interface MemberEventLine extends JsonLine {
  readonly member?: { readonly nodeId: string }
  readonly members?: readonly { readonly nodeId: string }[]
}

let hosts: HostNetwork | undefined
let agents: SkeinProcess[] = []

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.kill()))
  agents = []
  hosts?.close()
})

async function form(stableAfterMs: number): Promise<HostNetwork> {
  const network = await HostNetwork.open(SIZE)
  hosts = network
  const seeds = [0, 1, 2].map((host) => `${network.address(host)}:7355`).join()
  agents = Array.from({ length: SIZE }, (_, host) => {
    const own = ['--listen', `${network.address(host)}:7355`, '--node-id', `host-${host}`]
    const rest = ['--cluster', 'racks', '--seeds', seeds, '--json', '--downing', 'keepMajority']
    const alone = ['--no-memory', '--no-rejoin', '--no-secret']
    const command = ['agent', ...own, ...rest, ...alone, '--stable-after-ms', `${stableAfterMs}`]
    const wrap: Wrap = (words) => {
      const [first = '', ...rest] = network.command(host, words)
      return [first, rest]
    }
    return new SkeinProcess(command, { wrap })
  })
  await until(() => agents.every((_, host) => nodeIdsIn(host, 'memberUp').size === SIZE))
  return network
}

/** nodeIds that events of this type named on one host. */
function nodeIdsIn(host: number, type: string): Set<string> {
  const events = (agents[host] as SkeinProcess).json.filter((line) => line.type === type) as MemberEventLine[]
  return new Set(
    events.flatMap((e) => e.members ?? (e.member === undefined ? [] : [e.member])).map((m) => m.nodeId),
  )
}

const ids = (numbers: readonly number[]): Set<string> => new Set(numbers.map((host) => `host-${host}`))

function until(holds: () => boolean, timeoutMs = 90_000): Promise<void> {
  const what = () =>
    agents.map((a, i) => `host-${i}:\n${a.lines.join('\n')}${a.stderr.join('\n')}`).join('\n')
  return waitFor(holds, { what, timeoutMs, intervalMs: 50 })
}

describe.skipIf(missing !== undefined)('a switch between 3 and 2 of 5 hosts fails', () => {
  it('for 30 s: the two are downed and removed, the three stay, and healing brings neither back', async () => {
    const network = await form(5000)
    const cutMs = performance.now()
    network.cut(LEFT, RIGHT)
    await until(() => LEFT.every((host) => nodeIdsIn(host, 'memberRemoved').size === RIGHT.length))
    for (const host of LEFT) expect(nodeIdsIn(host, 'memberRemoved')).toEqual(ids(RIGHT))
    // Both minority nodes exit with the code that requests a restart.
    for (const host of RIGHT) expect(await (agents[host] as SkeinProcess).ended).toBe(3)
    await sleep(Math.max(0, 30_000 - (performance.now() - cutMs)))
    network.heal()
    await sleep(3000)
    for (const host of LEFT) {
      expect(nodeIdsIn(host, 'memberRemoved')).toEqual(ids(RIGHT))
      expect(nodeIdsIn(host, 'closed').size + nodeIdsIn(host, 'thisNodeQuarantined').size).toBe(0)
    }
  }, 300_000)

  it('for less than stableAfter: nothing changes but reachability', async () => {
    const network = await form(90_000)
    network.cut(LEFT, RIGHT)
    await until(() => LEFT.every((host) => nodeIdsIn(host, 'unreachable').size === RIGHT.length))
    await until(() => RIGHT.every((host) => nodeIdsIn(host, 'unreachable').size === LEFT.length))
    network.heal()
    await until(() => LEFT.every((host) => nodeIdsIn(host, 'reachable').size === RIGHT.length))
    await until(() => RIGHT.every((host) => nodeIdsIn(host, 'reachable').size === LEFT.length))
    const changes = [
      'memberLeft',
      'memberExited',
      'memberDowned',
      'memberRemoved',
      'downingDecision',
      'closed',
    ]
    for (const [host, agent] of agents.entries()) {
      const types = agent.json.map((line) => line.type)
      expect(
        changes.filter((type) => types.includes(type)),
        `host-${host}`,
      ).toEqual([])
    }
  }, 300_000)

  it('between two of them only: no member is downed or unreachable, and the link is reported', async () => {
    const network = await form(4000)
    network.cut([0], [1])
    await until(() => agents.every((agent) => agent.json.some((line) => line.type === 'linkDegraded')))
    // Long enough for a strategy to decide three times over.
    await sleep(12_000)
    for (const [host, agent] of agents.entries()) {
      const types = agent.json.map((line) => line.type)
      const changes = ['unreachable', 'memberDowned', 'memberRemoved', 'downingDecision', 'closed']
      expect(
        changes.filter((type) => types.includes(type)),
        `host-${host}`,
      ).toEqual([])
    }
  }, 300_000)
})
