import { fork } from 'node:child_process'
import { once } from 'node:events'
import { afterEach, describe, expect, it } from 'vitest'
import type { ParentReply } from '../../src/cli/agent-control.js'
import { reservePorts } from '../support/ports.js'
import { CLI, environment, SkeinProcess } from './process.js'

const running: SkeinProcess[] = []

function agent(...args: string[]): SkeinProcess {
  const listen = args.includes('--listen') ? [] : ['--listen', '127.0.0.1:0']
  const started = new SkeinProcess(['agent', '--cluster', 'orders', ...listen, ...args])
  running.push(started)
  return started
}

afterEach(async () => {
  await Promise.all(running.splice(0).map((one) => one.kill()))
})

describe('skein agent', () => {
  it('prints its identity, then events, and leaves on SIGTERM with code 0', async () => {
    const node = agent('--node-id', 'n1', '--json')
    await node.event('memberUp')
    expect(node.json[0]).toMatchObject({
      type: 'started',
      pid: node.pid,
      cluster: 'orders',
      nodeId: 'n1',
      uid: expect.stringMatching(/^[0-9a-f]{16}$/),
      address: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
      transport: expect.stringMatching(/^(native|net)$/),
    })
    node.signal('SIGTERM')
    expect(await node.ended).toBe(0)
    expect(await node.event('memberRemoved')).toMatchObject({ member: { nodeId: 'n1' }, cause: 'left' })
    expect(node.json.at(-1)).toMatchObject({ type: 'closed', reason: 'left' })
    const times = node.json.map((line) => line.at!)
    expect(times).toEqual([...times].sort((a, b) => a - b))
    expect(node.stderr).toEqual([])
  })

  it('prints text without --json', async () => {
    const node = agent('--node-id', 'n1')
    await node.line(/INFO {2}n1 \(127\.0\.0\.1:\d+\) is up/)
    expect(node.lines[0]).toMatch(
      /^\d\d:\d\d:\d\d\.\d{3} INFO {2}n1 listens on .* uid [0-9a-f]{16}, pid \d+$/,
    )
    node.signal('SIGINT')
    expect(await node.ended).toBe(0)
  })

  it('a second signal ends it at once', async () => {
    const flags = ['--json', '--downing', 'keepMajority', '--stable-after-ms', '600000']
    const first = agent('--node-id', 'n1', ...flags)
    const { address } = await first.event('started')
    await first.event('memberUp')
    const second = agent('--node-id', 'n2', ...flags, '--seeds', address as string)
    await second.line(/"memberUp".*"nodeId":"n2"/)
    // No quorum would stay, so the leave cannot complete.
    await first.kill()
    await second.event('unreachable')
    second.signal('SIGTERM')
    await second.event('memberLeft')
    second.signal('SIGTERM')
    expect(await second.ended).toBe(143)
  })

  it('gives up joining on SIGTERM', async () => {
    const node = agent('--node-id', 'n1', '--json', '--seeds', '127.0.0.1:1')
    await node.event('started')
    node.signal('SIGTERM')
    expect(await node.ended).toBe(1)
    expect(node.json.some((line) => line.type === 'failed' && line['code'] === 'ERR_SKEIN_ABORTED')).toBe(
      true,
    )
  })

  it('says what is wrong with an option, and starts nothing', async () => {
    const node = agent('--seeds', '127.0.0.1:0')
    expect(await node.ended).toBe(2)
    expect(node.lines.join()).toMatch(/ERR_SKEIN_INVALID_OPTION: option seeds\[0\]/)
    const mistyped = agent('--seed', '127.0.0.1:1')
    expect(await mistyped.ended).toBe(2)
    expect(mistyped.stderr.join()).toContain('--seeds')
  })

  it('reports a port in use with the remedy', async () => {
    const first = agent('--json')
    const { address } = await first.event('started')
    const second = agent('--json', '--listen', address as string)
    expect(await second.ended).toBe(1)
    expect(await second.event('failed')).toMatchObject({ code: 'ERR_SKEIN_BIND' })
  })
})

describe('an agent with a parent', () => {
  function forked(...args: string[]) {
    const base = [
      'agent',
      '--cluster',
      'orders',
      '--listen',
      '127.0.0.1:0',
      '--node-id',
      'n1',
      '--json',
      ...args,
    ]
    const child = fork(CLI, base, { stdio: ['ignore', 'pipe', 'pipe', 'ipc'], env: environment() })
    const exited = once(child, 'exit').then(([code, signal]) => code ?? signal)
    let id = 0
    const ask = async (command: object): Promise<ParentReply> => {
      const mine = ++id
      child.send({ ...command, id: mine })
      for (;;) {
        const [reply] = (await once(child, 'message', { signal: AbortSignal.timeout(10_000) })) as [
          ParentReply,
        ]
        if (reply.id === mine) return reply
      }
    }
    const joined = async (): Promise<void> => {
      for (let tries = 0; tries < 500; tries++) {
        const reply = await ask({ cmd: 'state' })
        if (reply.ok) return
        expect(reply.code).toBe('ERR_NOT_JOINED')
      }
      throw new Error('not joined')
    }
    return { child, exited, ask, joined }
  }

  it('answers state and counters, and refuses unknown commands', async () => {
    const { exited, ask, joined } = forked()
    await joined()
    expect(await ask({ cmd: 'state' })).toMatchObject({
      ok: true,
      state: { self: { nodeId: 'n1', status: 'up' } },
    })
    expect(await ask({ cmd: 'counters' })).toMatchObject({ ok: true, counters: { 'events.memberUp': 1 } })
    expect(await ask({ cmd: 'down', node: 'n7' })).toMatchObject({ ok: false, code: 'ERR_SKEIN_NOT_MEMBER' })
    expect(await ask({ cmd: 'dance' })).toMatchObject({ ok: false, code: 'ERR_UNKNOWN_COMMAND' })
    expect(await ask({ cmd: 'leave' })).toMatchObject({ ok: true })
    expect(await exited).toBe(0)
  })

  it('blocks its JavaScript thread only after it has answered', async () => {
    const { child, exited, ask, joined } = forked()
    await joined()
    expect(await ask({ cmd: 'block', ms: 300 })).toMatchObject({ ok: true })
    const sinceMs = performance.now()
    expect(await ask({ cmd: 'state' })).toMatchObject({ ok: true })
    expect(performance.now() - sinceMs).toBeGreaterThan(200)
    child.kill('SIGKILL')
    await exited
  })

  it('rejoins after it is downed, and still leaves with code 0', async () => {
    const [port] = await reservePorts(1)
    const { exited, ask, joined } = forked('--listen', `127.0.0.1:${port}`)
    await joined()
    const uidNow = async () => {
      const reply = await ask({ cmd: 'state' })
      return reply.ok ? reply.state!.self.uid : reply.code
    }
    const before = await uidNow()
    expect(await ask({ cmd: 'down', node: 'n1' })).toMatchObject({ ok: true })
    await expect.poll(uidNow).not.toBeOneOf([before, 'ERR_NOT_JOINED'])
    expect(await ask({ cmd: 'leave' })).toMatchObject({ ok: true })
    expect(await exited).toBe(0)
  })

  it('with --no-rejoin it ends with code 3, so that its supervisor starts it again', async () => {
    const { exited, ask, joined } = forked('--no-rejoin')
    await joined()
    expect(await ask({ cmd: 'down', node: 'n1' })).toMatchObject({ ok: true })
    expect(await exited).toBe(3)
  })

  it('ends when its parent is gone', async () => {
    const { child, exited, joined } = forked()
    await joined()
    child.disconnect()
    expect(await exited).toBe(1)
  })
})
