import { describe, expect, test } from 'vitest'
import {
  DatagramWorld,
  type Port,
  type Process,
} from '../../../../src/lab/accuracy/protocols/datagram-world.js'
import { ALL } from '../../../../src/lab/accuracy/protocols/testbed.js'

type Line = readonly [node: number, what: string, atMs: number]

/** Each node broadcasts its name every second. All events are recorded. */
function talk(size: number, seed = 1): { world: DatagramWorld<string>; lines: Line[] } {
  const lines: Line[] = []
  const create = (port: Port<string>): Process<string> => {
    const tick = (): void => {
      lines.push([port.self, 'tick', port.nowMs()])
      for (let to = 0; to < port.size; to++) if (to !== port.self) port.send(to, `from ${port.self}`, 10)
      port.after(1000, tick)
    }
    return {
      start: () => port.after(1000, tick),
      receive: (_, message) => lines.push([port.self, message, port.nowMs()]),
      subjects: () => [],
    }
  }
  return { world: new DatagramWorld({ size, seed }, create), lines }
}

const of = (lines: readonly Line[], node: number): string[] =>
  lines.filter(([at]) => at === node).map(([, what]) => what)

describe('processes that send datagrams', () => {
  test('exchange messages, which are counted', () => {
    const { world, lines } = talk(2)
    world.clock.runFor(1500)
    expect(of(lines, 0)).toEqual(['tick', 'from 1'])
    expect(world.traffic()).toEqual({ messages: 2, packets: 2, bytes: 20 })
  })

  test('are deterministic for a seed', () => {
    const run = (seed: number): string => {
      const { world, lines } = talk(4, seed)
      world.lose(ALL, ALL, 0.5)
      world.clock.runFor(5000)
      return JSON.stringify(lines)
    }
    expect(run(1)).toBe(run(1))
    expect(run(1)).not.toBe(run(2))
  })

  test('do nothing while frozen, then run timers before messages', () => {
    const { world, lines } = talk(2)
    world.clock.runFor(500)
    world.freeze(0, 2000)
    world.clock.runFor(1999)
    expect(of(lines, 0)).toEqual([])
    world.clock.runFor(2)
    expect(of(lines, 0)).toEqual(['tick', 'from 1', 'from 1'])
  })

  test('run timers while blocked, and deliver queued messages afterwards', () => {
    const { world, lines } = talk(2)
    world.clock.runFor(500)
    world.block(0, 2000)
    world.clock.runFor(1999)
    expect(of(lines, 0)).toEqual(['tick', 'tick'])
    expect(of(lines, 1)).toEqual(['tick', 'tick'])
    world.clock.runFor(2)
    expect(of(lines, 0).slice(2)).toEqual(['from 1', 'from 1'])
    expect(of(lines, 1).slice(2)).toEqual(['from 0', 'from 0'])
  })

  test('receive nothing over a cut link until it heals', () => {
    const { world, lines } = talk(3)
    world.cut(1, 0)
    world.clock.runFor(1500)
    expect(of(lines, 0)).toEqual(['tick', 'from 2'])
    expect(of(lines, 1)).toContain('from 0')
    world.heal(ALL, 0)
    world.clock.runFor(1000)
    expect(of(lines, 0).slice(2).sort()).toEqual(['from 1', 'from 2', 'tick'])
  })

  test('stop on a crash and restart with fresh state', () => {
    const { world, lines } = talk(2)
    world.crash(0)
    world.clock.runFor(1500)
    expect(of(lines, 0)).toEqual([])
    world.restart(0)
    world.clock.runFor(1100)
    expect(of(lines, 0)).toEqual(['from 1', 'tick'])
  })

  test('fire timers early when their clock jumps', () => {
    const { world, lines } = talk(2)
    world.jumpClock(0, 3600)
    world.clock.runFor(1)
    expect(of(lines, 0)).toEqual(['tick'])
    expect(of(lines, 1)).toEqual(['from 0'])
  })
})
