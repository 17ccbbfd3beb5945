/** Exit tasks, and the shutdown of a whole cluster. */
import { afterEach, describe, expect, it } from 'vitest'
import type { Membership } from '../../src/cluster/membership.js'
import { waitFor } from '../support/wait.js'
import { Nodes, nodeIds, recordingLogger } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

describe('tasks before the exit', () => {
  it('run once the node is exiting, and delay its removal', async () => {
    nodes = new Nodes('memory')
    const [a, b] = (await nodes.form(2)) as [Membership, Membership]
    const steps: string[] = []
    let finish: () => void = () => {}
    b.beforeExit(() => {
      steps.push(b.self.status)
      return new Promise((resolve) => {
        finish = resolve
      })
    })
    b.beforeExit(() => void steps.push('second'))()
    a.on('memberRemoved', () => steps.push('removed'))
    const left = b.leave()
    await waitFor(() => steps.length === 1)
    // Exchange more gossip than a removal would need.
    for (const [from, to] of [
      [a, b],
      [b, a],
      [a, b],
    ] as const) {
      const text = `${steps.length} ${performance.now()}`
      from.setMetadata({ text })
      await waitFor(() => to.state.members.some(({ metadata }) => metadata['text'] === text))
    }
    expect(nodeIds(a.state)).toBe('n1,n2')
    finish()
    await left
    await waitFor(() => steps.length === 2)
    expect(steps).toEqual(['exiting', 'removed'])
  })

  it('are logged if they fail, and do not block the exit', async () => {
    nodes = new Nodes('memory')
    const { lines, logger } = recordingLogger()
    const node = await nodes.join({ logger })
    node.beforeExit(() => {
      throw new Error('at once')
    })
    node.beforeExit(() => Promise.reject(new Error('later')))
    await node.leave()
    expect(await node.closed).toMatchObject({ reason: 'left' })
    expect(lines.filter((line) => line.level === 'error')).toHaveLength(2)
  })

  it('do not run when a node is closed or downed', async () => {
    nodes = new Nodes('memory')
    const [a, b, c] = (await nodes.form(3, { rejoin: false })) as [Membership, Membership, Membership]
    let run = 0
    for (const node of [b, c]) node.beforeExit(() => void run++)
    a.down('n2')
    await c.close()
    await b.closed
    expect(run).toBe(0)
    expect(() => b.beforeExit(() => {})).toThrowError(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
  })
})

describe('shutting down a cluster', () => {
  it('informs all members, refuses joins and lets all leave at once', async () => {
    nodes = new Nodes('memory')
    const all = (await nodes.form(3)) as [Membership, Membership, Membership]
    const [a, b, c] = all
    const ready: string[] = []
    for (const node of all) node.on('shutdownReady', () => ready.push(node.self.nodeId))
    expect(a.state.shutdown).toBe('none')
    b.prepareShutdown()
    b.prepareShutdown()
    await waitFor(() => ready.length === 3)
    for (const { state } of all) expect(state.shutdown).toBe('ready')
    const error = await nodes.join({ nodeId: 'n4' }, [a]).catch((reason) => reason)
    expect(error).toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      message: expect.stringContaining('shut down'),
    })
    await Promise.all([a.leave(), b.leave(), c.leave()])
    for (const node of all) expect(await node.closed).toMatchObject({ reason: 'left' })
  })
})
