/** The queue that keeps skein's lookups in one of libuv's slots. */
import { describe, expect, it } from 'vitest'
import { LookupQueue } from '../../src/base/platform/name-lookups.js'

function rig() {
  const running: { host: string; end(code?: string): void }[] = []
  const state = { nowMs: 0, started: [] as string[], refs: 0 }
  const queue = new LookupQueue({
    nowMs: () => state.nowMs,
    find: (host) =>
      new Promise((resolve, reject) => {
        state.started.push(host)
        running.push({
          host,
          end: (code) => (code ? reject({ code }) : resolve([{ address: host, family: 4 }])),
        })
      }),
    later: (task) => {
      queueMicrotask(task)
      return { ref: () => state.refs++ }
    },
  })
  const ask = (host: string, keepsAlive = false) =>
    queue.lookUp(host, {}, keepsAlive).then(
      ([first]) => first!.address,
      ({ code }) => code,
    )
  const end = async (afterMs: number, code?: string) => {
    expect(running).toHaveLength(1)
    state.nowMs += afterMs
    running.pop()!.end(code)
    await new Promise(setImmediate)
  }
  return { state, ask, end }
}

describe('the lookup queue', () => {
  it('runs one lookup at a time, and one for all who ask for the same name', async () => {
    const { state, ask, end } = rig()
    const answers = ['a', 'b', 'a', 'b'].map((host) => ask(host))
    await end(1)
    await end(1)
    expect([await Promise.all(answers), state.started]).toEqual([
      ['a', 'b', 'a', 'b'],
      ['a', 'b'],
    ])
  })

  it('doubles the pause after failures, but not after "no such name"', async () => {
    const { state, ask, end } = rig()
    for (const pauseMs of [125, 250, 500, 1000, 2000, 4000, 4000]) {
      void ask('a')
      await end(0, 'EAI_AGAIN')
      state.nowMs += pauseMs - 1
      expect(await ask('a')).toBe('EAI_AGAIN')
      state.nowMs += 1
    }
    for (const _ of [1, 2]) {
      void ask('a')
      await end(0, 'ENOTFOUND')
    }
    expect(state.started).toHaveLength(9)
  })

  it('pauses a silent name for as long as it has taken, and then puts it last', async () => {
    const { state, ask, end } = rig()
    void ask('silent')
    await end(8000, 'EAI_AGAIN')
    state.nowMs += 7999
    expect(await ask('silent')).toBe('EAI_AGAIN')
    state.nowMs += 1
    for (const host of ['a', 'silent', 'b']) void ask(host)
    for (const _ of [1, 2, 3]) await end(1)
    expect(state.started).toEqual(['silent', 'a', 'b', 'silent'])
  })

  it('keeps the process alive between slow lookups only on request', async () => {
    const { state, ask, end } = rig()
    for (const host of ['a', 'b']) void ask(host)
    await end(5000)
    expect(state.refs).toBe(0)
    void ask('c', true)
    await end(5000)
    expect(state.refs).toBe(1)
  })
})
