/** Status transitions that need convergence. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { TestMachines } from '../../membership/machines.js'

// Advances time in small steps. No view may be more than one status ahead of another.
it('#52 a member advances only after all members have seen its status', () => {
  const net = new TestMachines()
  const nodes = net.form(4)
  const subject = net.start(5)
  const others = nodes.filter((n) => n !== subject)
  const seen: string[][] = []
  const watch = (ms: number): void => {
    for (let i = 0; i < ms * 2; i++) {
      net.run(0.5)
      const before = seen.at(-1)
      const statuses = others.map((node, at) => {
        const known = (before?.[at] ?? 'none') !== 'none'
        return net.member(node, subject)?.status ?? (known ? 'removed' : 'none')
      })
      if (statuses.join() !== before?.join()) seen.push(statuses)
    }
  }
  watch(200)
  expect(seen.at(-1)).toEqual(Array(4).fill('up'))
  net.input(subject, { type: 'leave', uid: subject.self.uid })
  watch(200)
  expect(seen.at(-1)).toEqual(Array(4).fill('removed'))
  const order = ['none', 'joining', 'up', 'leaving', 'exiting', 'removed']
  for (const statuses of seen) {
    const places = statuses.map((status) => order.indexOf(status))
    expect(Math.max(...places) - Math.min(...places), statuses.join()).toBeLessThanOrEqual(1)
  }
})

describe('#53 a whole cluster is shut down', () => {
  const prepared = () => {
    const sim = new Simulation({ seed: 53 })
    const nodes = sim.form(4)
    sim.command(nodes[2] as SimNode, { type: 'prepareShutdown' })
    sim.runUntil(() => nodes.every((n) => n.state.shutdown === 'ready'), 1000, 'everybody knows')
    return { sim, nodes }
  }

  it('each node publishes the event once and stays a member', () => {
    const { sim, nodes } = prepared()
    sim.runFor(20_000)
    expect(sim.agree(4)).toBe(true)
    for (const node of nodes) {
      expect(node.eventsOf('shutdownReady')).toHaveLength(1)
      expect(node.eventsOf('shutdownPreparing').length).toBeLessThanOrEqual(1)
      expect(node.state.converged).toBe(true)
    }
  })

  it('no further node is admitted', () => {
    const { sim } = prepared()
    const late = sim.start()
    sim.runUntil(() => late.ended !== undefined, 3000, 'it is refused')
    expect(late.ended).toBe('joinRefused')
    expect(sim.running.flatMap((n) => n.eventsOf('joinRejected').map((e) => e.reason))).toEqual([
      'shuttingDown',
    ])
    expect(sim.agree(4)).toBe(true)
  })

  it('an already admitted joiner never comes up', () => {
    const sim = new Simulation({ seed: 531 })
    const [n1, , n3] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.pause(n3)
    sim.runFor(4000)
    const late = sim.start()
    sim.runUntil(() => late.state.members.length === 4, 1000, 'it is let in')
    sim.command(n1, { type: 'prepareShutdown' })
    sim.resume(n3)
    sim.runFor(20_000)
    expect(late.state.self.status).toBe('joining')
    expect(n1.state.shutdown).toBe('ready')
  })

  it('then all leave, one by one or at once', () => {
    const { sim, nodes } = prepared()
    const [first, ...rest] = nodes as [SimNode, ...SimNode[]]
    sim.command(first, { type: 'leave', uid: first.uid })
    sim.runUntil(() => first.ended !== undefined, 5000, 'the first has left')
    for (const node of rest) sim.command(node, { type: 'leave', uid: node.uid })
    sim.runUntil(() => sim.running.length === 0, 10_000, 'all have left')
    expect(nodes.map((n) => n.ended)).toEqual(nodes.map(() => 'left'))
  })
})

it('#54 a joiner that falls silent before its first heartbeat becomes unreachable', () => {
  const sim = new Simulation({ seed: 54 })
  const [n1, n2, n3] = sim.form(3) as [SimNode, SimNode, SimNode]
  const newcomer = sim.start()
  sim.runUntil(() => n1.state.members.length === 4, 1000, 'it is joining')
  sim.partition([n1, n2, n3], [newcomer])
  sim.runUntil(() => [n1, n2, n3].every((n) => n.state.unreachable.length === 1), 10_000, 'it is unreachable')
  expect(n1.state.unreachable[0]?.nodeId).toBe('n4')
})

it('#55 a joiner is never suspected for being new', () => {
  const sim = new Simulation({ seed: 55, latency: { minMs: 0.1, maxMs: 200 } })
  sim.form(3)
  for (let i = 0; i < 5; i++) {
    sim.start()
    sim.runFor(5000)
  }
  expect(sim.agree(8)).toBe(true)
  for (const node of sim.nodes) expect(node.eventsOf('unreachable')).toEqual([])
})
