/** Disk and file descriptor shortages appear in the log, in events and in `explain()`. */
import { execFile, spawnSync } from 'node:child_process'
import { setImmediate as turn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { clusterFacts } from '../../src/cli/operate/explain-lines.js'
import type { DescriptorReading, DiskReading } from '../../src/cluster/diagnostics/os-resources.js'
import { ResourceMonitor } from '../../src/cluster/diagnostics/resource-monitor.js'
import { eventText } from '../../src/cluster/text/events.js'
import { folderForTest } from '../support/folders.js'

const MIB = 2 ** 20

function rig() {
  const clock = new VirtualClock()
  const machine = {
    descriptors: { open: 20, limit: 100 } as DescriptorReading,
    disk: { freeBytes: 100 * MIB, hasInodes: true } as DiskReading,
    fault: undefined as string | undefined,
  }
  const lines: string[] = []
  const watch = new ResourceMonitor({
    clock,
    gauges: { descriptors: () => machine.descriptors, disk: async () => machine.disk },
    disk: { path: '/data', freeBytesMin: 16 * MIB, fault: () => machine.fault },
    publish: (event) => lines.push(Object.values(eventText(event)).join(' ')),
  })
  watch.start()
  /** Returns the log output after the given seconds in this state. */
  const logIn = async (seconds: number, state: Partial<typeof machine>) => {
    await turn()
    Object.assign(machine, state)
    for (let passed = 0; passed < seconds; passed += 5) {
      clock.runFor(5000)
      await turn()
    }
    return lines.splice(0).join('\n')
  }
  return { clock, watch, logIn }
}

describe('the resource monitor', () => {
  it('reports a flapping descriptor shortage once, and remembers it for explain()', async () => {
    const { watch, logIn, clock } = rig()
    const none = { descriptors: { noneLeftIn: 'process', limit: 100 } } as const
    const plenty = { descriptors: { open: 20, limit: 100 } }
    expect(await logIn(10, {})).toBe('')
    expect(await logIn(10, { descriptors: { open: 95, limit: 100 } })).toMatch(/^warn .* 95 of its 100 .*$/)
    expect(await logIn(10, none)).toMatch(/^error .*no file descriptors left of its 100.*ulimit -n.*$/)
    expect((await logIn(10, plenty)) + (await logIn(10, none)) + (await logIn(30, plenty))).toBe('')
    expect(watch.facts()).toMatchObject([{ why: expect.stringMatching(/^better now, but 30 s ago/) }])
    expect(await logIn(30, {})).toBe('info there are enough file descriptors again')
    expect(watch.facts()).toEqual([])
    watch.stop()
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('ends a disk shortage when space returns, even without a write', async () => {
    const { logIn } = rig()
    const free = (mib: number) => ({ disk: { freeBytes: mib * MIB, hasInodes: true } })
    expect(await logIn(10, free(3))).toMatch(/^warn the disk under \/data is nearly full, 3.0 MiB.*$/)
    expect(await logIn(10, { fault: 'No space left' })).toMatch(/^error .* is full.*Free at least 16 MiB.*$/)
    expect(await logIn(20, free(50))).toBe('info the disk is writable again')
  })

  it.each([
    [{ fault: 'Disk quota exceeded' }, /^error the last write to \/data has failed: Disk quota/],
    [{ disk: { freeBytes: 100 * MIB, hasInodes: false } }, /^error .*no inodes/],
    [{ descriptors: { noneLeftIn: 'machine', limit: 100 } } as const, /^error .*fs\.file-max/],
  ])('recognises %j', async (state, line) => {
    expect(await rig().logIn(10, state)).toMatch(line)
  })
})

const SCRIPT = `
  import fs from 'node:fs'
  const [built, dataDir, what] = process.argv.slice(1)
  const { joinCluster } = await import(built)
  const errors = []
  const logger = { debug() {}, info() {}, warn() {}, error: (_, text) => errors.push(text) }
  const node = await joinCluster({ name: 'short', listen: '127.0.0.1:0', transport: 'net', dataDir, logger })
  const reported = node.once('shortage')
  try {
    if (what === 'disk') fs.writeFileSync(dataDir + '/other', Buffer.alloc(2 ** 25))
    else for (;;) fs.openSync('/dev/null')
  } catch {}
  await reported
  fs.writeSync(1, JSON.stringify({ errors, explanation: node.explain() }))
  process.exit()`

const OWN_MOUNTS = ['unshare', '--map-root-user', '--mount']
const mayMount = spawnSync('env', [...OWN_MOUNTS, 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0

describe.skipIf(process.platform !== 'linux')('a process', () => {
  async function run(within: readonly string[], first: string, folder: string, what: string) {
    const built = new URL('../../dist/entries/index.js', import.meta.url).href
    const node = [process.execPath, '--input-type=module', '-e', SCRIPT, built, folder, what]
    const words = [...within, 'bash', '-c', `${first} && exec "$@"`, folder, ...node]
    const { errors, explanation } = JSON.parse(
      (await promisify(execFile)('env', words, { timeout: 60_000 })).stdout,
    )
    return { errors, facts: Object.fromEntries(clusterFacts(explanation)) }
  }

  it('reports exhausted descriptors and default heartbeat settings', async () => {
    const { errors, facts } = await run([], 'ulimit -n 512', folderForTest(), 'descriptors')
    expect(facts['descriptors']).toEqual([expect.stringContaining('no file descriptors left of its 512')])
    expect(errors).toContain(facts['descriptors']![0])
    expect(facts['detection']![0]).toMatch(/of silence, by default$/)
  })

  it.skipIf(!mayMount)('on a full file system says so', async () => {
    const folder = folderForTest()
    const { errors, facts } = await run(OWN_MOUNTS, 'mount -t tmpfs -o size=20m none "$0"', folder, 'disk')
    expect(facts['disk']).toEqual([expect.stringContaining(`the disk under ${folder} is full`)])
    expect(errors).toContain(facts['disk']![0])
  })
})
