import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { fileNameOf, memoryOf } from '../../src/cli/agent.js'
import { folderForTest } from '../support/folders.js'
import { reservePorts } from '../support/ports.js'
import { environment, SkeinProcess } from './process.js'

let home: string
const running: SkeinProcess[] = []

beforeEach(() => {
  home = folderForTest()
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await Promise.all(running.splice(0).map((one) => one.kill()))
})

describe('the member file of an agent', () => {
  it('has a unique name without path separators', () => {
    const names = ['..', '../../x', 'a/b', 'a\\b', 'a b', '', '\0', 'é'.repeat(127), 'CON', 'a-b', 'a', 'b']
    const nodes = names.flatMap((cluster) =>
      [...names, undefined].flatMap((nodeId) =>
        ['10.0.0.5:7355', '10.0.0.5:7356'].map((listen) => ({ cluster, nodeId, listen })),
      ),
    )
    const files = nodes.map(fileNameOf)
    for (const file of files) expect(file).toMatch(/^[A-Za-z0-9_-]{1,100}\.json$/)
    expect(new Set(files.map((file) => file.toLowerCase())).size).toBe(nodes.length)
    expect(nodes.map(fileNameOf)).toEqual(files)
  })

  it('is in the state directory, never in the working directory', async () => {
    const node = { cluster: 'orders', nodeId: 'n1', listen: '127.0.0.1:7355' }
    const warnings: string[] = []
    const remember = async () => {
      const file = memoryOf(node, (message) => warnings.push(message))!
      file.write([{ nodeId: 'n2', address: { host: '127.0.0.1', port: 7356 } }])
      await file.settled()
    }
    vi.stubEnv('HOME', home)
    vi.stubEnv('XDG_STATE_HOME', 'relative')
    await remember()
    expect(readdirSync(join(home, '.local/state/skein'))).toEqual([fileNameOf(node)])
    vi.stubEnv('XDG_STATE_HOME', join(home, 'elsewhere'))
    await remember()
    expect(readdirSync(join(home, 'elsewhere/skein'))).toEqual([fileNameOf(node)])
    expect(warnings).toEqual([])
    vi.stubEnv('XDG_STATE_HOME', '')
    vi.stubEnv('HOME', '')
    expect(memoryOf(node, (message) => warnings.push(message))).toBeUndefined()
    expect(warnings).toEqual([expect.stringMatching(/no home directory.*keeps running/)])
  })

  it('does not exist for port 0', () => {
    expect(memoryOf({ cluster: 'orders', nodeId: 'n1', listen: '127.0.0.1:0' }, expect.fail)).toBeUndefined()
  })
})

describe('skein agent', () => {
  function agent(nodeId: string, port: number, seeds: readonly number[], ...args: string[]): SkeinProcess {
    const own = ['--listen', `127.0.0.1:${port}`, '--node-id', nodeId, '--json', ...args]
    const list = seeds.map((seed) => `127.0.0.1:${seed}`).join()
    // A restart keeps the quorum of two members only within a quarter of `stableAfterMs`. The default allows
    // 5 s, and a loaded host can take longer to start a process.
    const downing = ['--downing', 'keepMajority', '--stable-after-ms', '120000']
    const words = ['agent', '--cluster', 'orders', '--seeds', list, ...downing, ...own]
    const started = new SkeinProcess(words, { env: environment(home) })
    running.push(started)
    return started
  }

  it('finds its cluster after a crash, though it is the only seed', async () => {
    const [first, second] = (await reservePorts(2)) as [number, number]
    const seed = agent('n1', first, [first])
    await seed.event('memberUp')
    const other = agent('n2', second, [first])
    const file = fileNameOf({ cluster: 'orders', nodeId: 'n1', listen: `127.0.0.1:${first}` })
    const remembers = (port: number) => () => {
      const path = join(home, 'state/skein', file)
      return (
        existsSync(path) && JSON.stringify(JSON.parse(readFileSync(path, 'utf8')).members).includes(`${port}`)
      )
    }
    await expect.poll(remembers(second)).toBe(true)
    // A joiner that is not yet committed cannot survive the loss of the only other member.
    await other.event('convergenceReached')
    await seed.kill()
    const again = agent('n1', first, [first])
    await again.line(/"memberUp".*"nodeId":"n2"/)
    expect(again.json.some(({ type }) => type === 'clusterFounded')).toBe(false)

    other.signal('SIGTERM')
    expect(await other.ended).toBe(0)
    // n1 is now alone, so it would form a new cluster after a restart.
    await expect.poll(remembers(second)).toBe(false)
    expect(remembers(first)()).toBe(true)
  })

  it('keeps running if the file is unusable, and warns once', async () => {
    mkdirSync(join(home, 'state'))
    writeFileSync(join(home, 'state/skein'), 'in the way')
    const [first, second, third] = (await reservePorts(3)) as [number, number, number]
    const seed = agent('n1', first, [first])
    await seed.event('memberUp')
    agent('n2', second, [first])
    expect(await seed.event('memoryFault')).toMatchObject({ message: expect.stringMatching(/--no-memory/) })
    agent('n3', third, [first], '--no-memory')
    await seed.line(/"memberUp".*"nodeId":"n3"/)
    seed.signal('SIGTERM')
    expect(await seed.ended).toBe(0)
    expect(seed.json.filter(({ type }) => type === 'memoryFault')).toHaveLength(1)
    expect(seed.json[0]).toMatchObject({ type: 'started' })
  })
})

it('an agent that never listens prints its warnings before the failure', async () => {
  const [port] = await reservePorts(1)
  const words = `agent --cluster orders --listen 127.0.0.1:${port} --join-timeout-ms 1 --json`.split(' ')
  const agent = new SkeinProcess(words, { env: { ...environment(home), HOME: '', XDG_STATE_HOME: '' } })
  running.push(agent)
  await agent.event('failed')
  expect(agent.json.map(({ type }) => type)).toEqual(['memoryFault', 'failed'])
})
