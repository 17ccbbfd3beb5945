// Three member processes, and a client that sends to their entities and remembers what they acknowledge.
import { join } from 'node:path'
import { connectCluster, message } from '../../../dist/entries/index.js'
import { freePort } from '../../lib/free-port.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { percentile, rounded } from '../../lib/statistics.mjs'
import { until } from '../../lib/until.mjs'

export const CALLERS = 64
const SHARDS = 64
const FILLERS = 512
const add = message('cart.add')

/** Calls `save` from all callers until `end` resolves. */
export async function measure(save, end) {
  const [times, beganMs] = [[], performance.now()]
  let isOver = false
  const loop = async (_, caller) => {
    while (!isOver) {
      const atMs = performance.now()
      await save(caller)
      times.push(performance.now() - atMs)
    }
  }
  const ended = end.finally(() => {
    isOver = true
  })
  await Promise.all([ended, ...Array.from({ length: CALLERS }, loop)])
  const perSecond = Math.round((1000 * times.length) / (performance.now() - beganMs))
  const [p50Ms, p99Ms] = [0.5, 0.99].map((share) => rounded(percentile(times, share)))
  return { saves: times.length, perSecond, p50Ms, p99Ms }
}

export class Service {
  events = { stalled: 0, storageFault: 0 }
  nodes = []
  #entities = 0
  #acknowledged
  /** Saves that have started from a state below an acknowledged one. */
  #repeated = 0
  #seeds
  #client
  #carts

  constructor(folder, settings) {
    Object.assign(this, { folder, settings })
    this.#acknowledged = new Uint32Array(settings.entitiesMax)
  }

  async start() {
    this.#seeds ??= [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`)
    const seeds = this.#seeds
    const start = async (listen, i) => {
      const dataDir = this.settings.redisPort ? undefined : join(this.folder, `node-${i}`)
      const node = await startRemote(new URL('node.mjs', import.meta.url), {
        listen,
        seeds,
        dataDir,
        ...this.settings,
      })
      return node.on('message', ({ event }) => event && this.events[event]++)
    }
    this.nodes = await Promise.all(seeds.map(start))
    await this.balanced()
    this.#client = await connectCluster({ name: 'saves', contacts: seeds })
    this.#carts = await this.#client.shardedProxy('carts')
  }

  /** Waits until all shards run, and each node has its share. */
  balanced() {
    return until(async () => {
      const counts = await this.callAll('shards')
      return counts.reduce((a, b) => a + b) === SHARDS && Math.max(...counts) - Math.min(...counts) <= 1
    }, 'all shards to run')
  }

  callAll(name) {
    return Promise.all(this.nodes.map((node) => node.call(name)))
  }

  async fill(entities) {
    const create = async () => {
      while (this.#entities < entities)
        await this.#carts.entity(`${this.#entities++}`).request(add, { isSaved: false })
    }
    await Promise.all(Array.from({ length: FILLERS }, create))
  }

  save = async () => {
    const id = Math.floor(Math.random() * this.#entities)
    const before = this.#acknowledged[id]
    const count = await this.#carts.entity(`${id}`).request(add, { isSaved: true })
    if (count <= before) this.#repeated += 1
    this.#acknowledged[id] = Math.max(count, this.#acknowledged[id])
  }

  /** After a restart: `lost` entities lack an acknowledged save, and `missing` ones even their creation. */
  async losses() {
    const all = (await this.callAll('restored')).map((text) => Buffer.from(text, 'base64'))
    const restored = this.#acknowledged.map((_, id) =>
      Math.max(...all.map((one) => one.readUInt32LE(4 * id))),
    )
    const lost = this.#repeated + restored.filter((count, id) => count < this.#acknowledged[id]).length
    return { lost, missing: restored.filter((count) => count === 0).length }
  }

  async kill() {
    await Promise.all(this.nodes.map((node) => terminate(node)))
    await this.#client.close()
  }
}
