/** Scenario parsing, process layout and capacity checks. */
import { describe, expect, it } from 'vitest'
import { isSkeinError } from '../../../src/base/errors.js'
import { type Capacity, checkCapacity, NEEDS, processesNeeded } from '../../../src/lab/load/capacity.js'
import { addedProcesses, layOut, seedsIn } from '../../../src/lab/load/layout.js'
import { checkRoles, nodeIndexesOf } from '../../../src/lab/load/load.js'
import { readScenarios, SCENARIO_USAGES } from '../../../src/lab/load/scenarios.js'

const ROOM: Capacity = { descriptors: 20_000, memoryMiB: 20_000 }

const scenariosOf = (text: string) => readScenarios(text).map(({ scenario }) => scenario)
const layoutOf = (nodes: number, text: string, processes = 2) =>
  layOut({ nodes, processes, scenarios: scenariosOf(text) }, ROOM)

function refusal(run: () => unknown): string {
  try {
    run()
  } catch (error) {
    if (isSkeinError(error)) return `${error.code} ${error.message}`
    throw error
  }
  return 'not refused'
}

describe('scenarios', () => {
  it('always begin with form', () => {
    expect(readScenarios('crash:10').map(({ name }) => name)).toEqual(['form', 'crash:10'])
    expect(readScenarios('form')).toEqual([{ name: 'form', scenario: { kind: 'form' } }])
  })

  it('parse with or without a duration', () => {
    for (const usage of SCENARIO_USAGES) {
      const kind = usage.split(':')[0]
      expect(readScenarios(usage).at(-1)?.scenario.kind).toBe(kind)
      expect(readScenarios(usage.replace(/:\d+s$/, '')).at(-1)?.scenario).toEqual(
        readScenarios(usage).at(-1)?.scenario,
      )
    }
    expect(scenariosOf('pause:10:7s,loss:0.5%')).toMatchObject([{}, { forMs: 7000 }, { share: 0.005 }])
  })

  it('are rejected with the correct syntax if invalid', () => {
    expect(() => readScenarios('crash')).toThrow("Invalid scenario 'crash': write it as crash:10")
    expect(() => readScenarios('crash:0')).toThrow('write it as')
    expect(() => readScenarios('tea:3')).toThrow('choose from form, ')
  })
})

describe('a layout', () => {
  it('contains all nodes and puts victims in separate processes', () => {
    const { processes, sides } = layoutOf(100, 'crash:10,silent:10,pause:10,flap:3')
    expect(sides).toBe(1)
    expect(processes.reduce((sum, { nodes }) => sum + nodes, 0)).toBe(100)
    expect(processes.filter(({ victimsOf }) => victimsOf !== undefined).map(({ nodes }) => nodes)).toEqual([
      10, 1, 1, 1,
    ])
  })

  it('gives each side of a partition its nodes', () => {
    const { processes } = layoutOf(100, 'partition:30|70,crash:5')
    const of = (side: number) =>
      processes.filter((plan) => plan.side === side).reduce((sum, { nodes }) => sum + nodes, 0)
    expect([of(0), of(1)]).toEqual([30, 70])
  })

  it('puts whole machines on each side, and the victims on the last', () => {
    const machines = new Array<Capacity>(4).fill({ ...ROOM, cores: 2 })
    const { processes } = layOut(
      { nodes: 200, scenarios: scenariosOf('partition:150|50,crash:10') },
      ...machines,
    )
    const on = (host: number) => processes.filter((plan) => plan.host === host)
    expect([0, 1, 2, 3].map((host) => on(host).map(({ nodes, side }) => `${nodes} on ${side}`))).toEqual([
      ...new Array(3).fill(['25 on 0', '25 on 0']),
      ['20 on 1', '20 on 1', '10 on 1'],
    ])
  })

  it('has three seeds, one of them on the smaller side', () => {
    expect(seedsIn(layoutOf(8, 'crash:2'))).toEqual([2, 1, 0])
    expect(seedsIn(layoutOf(8, 'partition:2|6', 1))).toEqual([1, 2])
    expect(seedsIn(layoutOf(8, 'partition:6|2', 1))).toEqual([2, 1])
    expect(seedsIn(layoutOf(2, 'form'))).toEqual([1, 1])
  })

  it('is refused where scenarios do not fit the nodes', () => {
    expect(refusal(() => layoutOf(20, 'crash:10'))).toContain('more than twice the 10 nodes')
    expect(refusal(() => layoutOf(0, 'form'))).toContain('ERR_SKEIN_INVALID_OPTION')
    expect(refusal(() => layoutOf(8, 'partition:6|2,crash:2'))).toContain('on the second more than the 2')
    expect(refusal(() => layoutOf(20, 'partition:5|10'))).toContain('two sides of 20 nodes')
    expect(refusal(() => layoutOf(20, 'partition:5|15,partition:10|10'))).toContain('the same sides')
  })
})

describe('capacity', () => {
  const roomFor = (nodes: number): Capacity => ({
    descriptors: NEEDS.descriptorsPerProcess + nodes * NEEDS.descriptorsPerNode,
    memoryMiB: NEEDS.memoryMiBPerProcess + nodes * NEEDS.memoryMiBPerNode,
  })

  it('is enforced exactly at the limit', () => {
    expect(refusal(() => checkCapacity([100], roomFor(100)))).toBe('not refused')
    const tight = roomFor(100)
    const fewer = { ...tight, descriptors: tight.descriptors - 1 }
    expect(refusal(() => checkCapacity([100], fewer))).toMatch(/ERR_SKEIN_CAPACITY.* --processes 2 /)
    const smaller = { ...tight, memoryMiB: tight.memoryMiB - 1 }
    expect(refusal(() => checkCapacity([100], smaller))).toMatch(/ERR_SKEIN_CAPACITY.* MiB/)
  })

  it('errors state how many nodes fit and what is required', () => {
    const small = { ...ROOM, memoryMiB: 2000 }
    expect(refusal(() => checkCapacity([500, 500], small))).toMatch(
      /room for about 324 nodes.* 4 such machines/,
    )
    expect(refusal(() => checkCapacity([300], ROOM, 300))).toMatch(/room for 59\..* --processes 6 /)
  })

  it('determines the number of processes', () => {
    expect(processesNeeded(100, roomFor(100))).toBe(1)
    expect(processesNeeded(101, roomFor(100))).toBe(2)
    expect(refusal(() => processesNeeded(1, { descriptors: 70, memoryMiB: 1000 }))).toContain(
      'one node needs',
    )
  })
})

it.each([
  [3, 'leave:1'],
  [6, 'leave:3,rolling-restart:1'],
  [5, 'crash:2,leave:1'],
  [8, 'churn:10%/min:30s'],
  [1, 'traffic:10/s'],
])('rejects a step that can never happen with %i nodes: %s', (nodes, text) => {
  expect(refusal(() => layoutOf(nodes, text))).toContain('can never happen')
  expect(refusal(() => layoutOf(nodes, `add:20,${text}`))).toBe('not refused')
})

describe('the processes for a program', () => {
  const sizesOf = (nodes: number, callsPerSecond: number, processes?: number) =>
    layOut(
      { nodes, processes, scenarios: [], services: { callsPerSecond } },
      { ...ROOM, cores: 2 },
    ).processes.map((plan) => plan.nodes)

  it('follow its call rate', () => {
    expect(sizesOf(200, 20)).toEqual([100, 100])
    expect(sizesOf(200, 2000)).toEqual([50, 50, 50, 50])
  })

  it('are several for a scale-out that exceeds the descriptors of one', () => {
    const config = {
      nodes: 11,
      scenarios: [{ kind: 'add', count: 989 }],
      services: { callsPerSecond: 20 },
    } as const
    expect(() => layOut(config, ROOM)).not.toThrow()
    expect(addedProcesses(989, ROOM, config)).toHaveLength(9)
  })

  it('are as many as the user asks for', () => {
    expect(sizesOf(1000, 2000, 2)).toEqual([500, 500])
  })
})

describe('a scenario with a role', () => {
  const roles = Array.from({ length: 9 }, (_, index) => [index < 3 ? 'worker' : 'gateway'])
  const indexesOf = (text: string) => nodeIndexesOf(layoutOf(9, text, 1).processes, roles)

  it('gets victims with that role, and leaves the order of the other nodes', () => {
    expect(indexesOf('crash:1')).toEqual([[0, 1, 2, 3, 4, 5, 6, 7], [8]])
    expect(indexesOf('crash:1,crash:1@worker,pause:1:2s@worker')).toEqual([[0, 1, 3, 4, 5, 6, 7], [8], [2]])
    expect(indexesOf('flap:2@worker')).toEqual([[0, 3, 4, 5, 6, 7, 8], [2], [1]])
  })

  it('is refused if it cannot happen', () => {
    expect(refusal(() => indexesOf('crash:4@worker'))).toContain('Too few nodes have the role worker')
    expect(refusal(() => checkRoles(readScenarios('leave:1@wroker'), roles))).toContain(
      'Choose from worker, gateway',
    )
    expect(() => readScenarios('add:1@worker')).toThrow('can target a role')
  })
})
