/** The clocks and waits of a dilated process. The checks are inequalities that no delay can break. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { ClusterTime } from '../../../src/lab/load/dilation/cluster-time.js'
import { dilated, noDilation } from '../../../src/lab/load/dilation/preload.js'
import { THIS_MACHINE } from '../../../src/lab/load/machines/this-machine.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'

const PROGRAM = `
const now = () => Number(process.hrtime.bigint()) / 1e6
const times = [now()]
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
times.push(now())
new worker_threads.Worker('setTimeout(() => {}, 20)', { eval: true }).on('exit', () => {
  console.log(JSON.stringify({ times: [...times, now()], dateMs: Date.now() }))
})`

it.runIf(process.platform === 'linux' && nativeAvailable())(
  'slows both clocks, timers and waits',
  async () => {
    expect(noDilation()).toBeUndefined()
    const time = new ClusterTime(10)
    const originSeconds = time.originSeconds - 1000
    const wallMs = () => 1000 * originSeconds + (Date.now() - 1000 * originSeconds) / 10
    const [command, ...args] = dilated({ factor: 10, originSeconds }, [process.execPath, '--eval', PROGRAM])
    const [startMs, startDateMs] = [time.nowMs(), wallMs()]
    const { times, dateMs } = JSON.parse((await promisify(execFile)(command!, args)).stdout)
    const ordered = [startMs, times[0], times[1] - 19, times[2] - 38, time.nowMs() - 38]
    expect(ordered).toEqual(ordered.toSorted((a, b) => a - b))
    expect(dateMs).toBeGreaterThan(startDateMs + 37)
    expect(dateMs).toBeLessThanOrEqual(wallMs() + 1)
  },
)

it('is refused on other systems', async () => {
  const { platform } = process
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  await expect(THIS_MACHINE.requireDilation()).rejects.toThrow(/requires Linux.*omit --dilate/)
})
