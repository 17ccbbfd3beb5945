/** An external snapshot store with latency and outages. */
import { objectSnapshots } from '../../src/services/snapshots/index.js'
import { BucketInMemory } from '../support/bucket.js'
import type { Process } from './process.js'
import type { World } from './world.js'

/** One way to the store takes up to this many network latencies, and no longer than one to an object store. */
const DISTANCE = 4
const WAY_MAX_MS = 25

export class ExternalStore {
  readonly #bucket = new BucketInMemory()

  constructor(private readonly world: World) {}

  /** While `isDown`, calls fail. A write that is in flight when the outage begins may still take effect. */
  connect(process: Process, isDown: () => boolean) {
    const { world } = this
    const store = this.#bucket.storeOf(process)
    const travel = () =>
      world.after(
        world.test.sleep(world.choices.between(1, Math.min(WAY_MAX_MS, DISTANCE * world.plan.latencyMs))),
        process,
        () => {
          if (isDown()) throw new Error('the store is down')
        },
      )
    const remotely = async <T>(perform: () => Promise<T>) => {
      await travel()
      const result = await perform()
      await travel()
      return result
    }
    return objectSnapshots({
      get: (...given) => remotely(() => store.get(...given)),
      put: (...given) => remotely(() => store.put(...given)),
      delete: (...given) => remotely(() => store.delete(...given)),
    })
  }
}
