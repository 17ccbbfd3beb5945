/** A seeded rolling restart in which pods crash. Every pod runs again, and the network has no fault. */

import { pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import type { Cluster } from '../../../src/node/index.js'
import type { TestCluster, testCluster } from '../../../src/node/subpaths/testing.js'

/** Longer than the down-all deadline. */
const SETTLE_MS = 40_000

/** Returns the pods that were downed although they ran. A crashed pod is away for up to `awayMaxMs`. */
export async function rollOutWithCrashes(
  start: typeof testCluster,
  random: Random,
  awayMaxMs: number,
): Promise<readonly string[]> {
  const nodes = pick(random, [2, 3, 3, 3, 4, 5, 5])
  const seeds = pick(random, [[], ['10.0.0.1:7355'], ['10.0.0.1:7355', '10.0.0.2:7355']])
  const latest = new Map<string, Cluster>()
  const lost: string[] = []
  const test = await start({
    nodes,
    seed: randomInteger(random, 1, 1e6),
    startDateMs: Date.UTC(2026, 0),
    rejoin: true,
    ...(seeds.length > 0 && { seeds }),
    ...(random() < 0.5 && { dataDir: 'data' }),
    logger: { debug() {}, info() {}, warn() {}, error() {} },
    setup(node) {
      latest.set(node.self.nodeId, node)
      node.on('memberDowned', ({ member }) => {
        if (member.uid === node.self.uid && member.upNumber > 0) lost.push(member.nodeId)
      })
    },
  })
  const pods = test.nodes.map(({ self }) => new Pod(test, () => latest.get(self.nodeId) as Cluster))
  await test.advance(10_000)

  const gapMs = randomInteger(random, 500, 4000)
  const crashes = Array.from({ length: nodes < 4 ? 1 : 2 }, async () => {
    const [pod, awayMs] = [pick(random, pods), randomInteger(random, 500, awayMaxMs)]
    await test.sleep(randomInteger(random, 1, nodes * gapMs))
    await pod.crash(awayMs)
  })
  const rollOut = async (order: readonly Pod[]) => {
    for (const pod of order) await pod.replace(gapMs)
  }
  const done = Promise.all([rollOut(random() < 0.5 ? pods : pods.toReversed()), ...crashes])
  await test.advanceUntil(done, { timeoutMs: 600_000 })
  await test.advance(SETTLE_MS)
  const found = [...lost]
  await test.close()
  return found
}

class Pod {
  #isStopped = false
  #started: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly test: TestCluster,
    private readonly node: () => Cluster,
  ) {}

  /** A pod that is joining can crash too. */
  async crash(awayMs: number): Promise<void> {
    if (this.#isStopped) return
    this.test.crash(this.node())
    await this.#restart(Promise.resolve(), awayMs)
  }

  /** Like a StatefulSet, the rollout waits only for this pod to be ready. */
  async replace(gapMs: number): Promise<void> {
    await this.#ready()
    void this.#restart(this.node().shutdown(), gapMs)
    await this.#ready()
  }

  async #ready(): Promise<void> {
    const started = this.#started
    await started
    if (started !== this.#started) await this.#ready()
  }

  #restart(stopped: Promise<unknown>, afterMs: number): Promise<unknown> {
    this.#isStopped = true
    this.#started = stopped
      .then(() => this.test.sleep(afterMs))
      .then(() => {
        this.#isStopped = false
        return this.test.restart(this.node())
      })
      .catch(() => {})
    return this.#started
  }
}
