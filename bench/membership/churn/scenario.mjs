// Three long-lived members in virtual time, beside members that come and go. All of them use the services.
// Unlike `testCluster`, the scenario keeps no reference to a node that has stopped.
import { DiskInMemory } from '../../../dist/node/test-cluster/memory-storage.js'
import { testNetwork } from '../../../dist/node/test-cluster/test-network.js'
import { TestProcess } from '../../../dist/node/test-cluster/test-process.js'
import { TestTime } from '../../../dist/node/test-cluster/test-time.js'

const STEP_TIMEOUT_MS = 300_000
const CRASH_EVERY = 10
/** A crashed member stays a voter for one lease. Several of them at once would cost the quorum. */
const AFTER_CRASH_MS = 22_000

const addressOf = (index) => ({ host: `10.0.${index >> 8}.${index & 255}`, port: 7355 })

function setup(node) {
  node.handle('echo', () => 'ok')
  node.topic('news').subscribe(() => {})
  node.registry.register('api')
  node.singleton('job', { run() {}, handle: () => 'ok' })
}

export class Churn {
  #time = new TestTime()
  #world = { time: this.#time, network: testNetwork({ clock: this.#time }) }
  #started = 0
  #members = []

  async form() {
    // Uids contain their start time, and the expiry of tombstones compares it with the elapsed time.
    const startMs = Date.now()
    Date.now = () => startMs + Math.floor(this.#time.nowMs())
    for (let i = 0; i < 3; i++) this.#members.push((await this.#start()).node)
    await this.advance(5000)
  }

  /** A member with a new nodeId and address joins, works, and then leaves or crashes. */
  async visit() {
    const [first] = this.#members
    const visitor = await this.#start()
    await this.#work(visitor.node)
    if (this.#started % CRASH_EVERY === 0) {
      visitor.crash()
      await this.#until(first.down(visitor.node.self))
      await this.advance(AFTER_CRASH_MS)
    } else await this.#until(visitor.node.leave())
    await this.#time.race(STEP_TIMEOUT_MS, () =>
      this.#members.every(({ state }) => state.members.length === 3),
    )
  }

  /** The third member is downed, and rejoins as a new incarnation. */
  async rejoin() {
    const [first, , third] = this.#members
    const rejoined = new Promise((resolve) => third.once('rejoined', resolve))
    await this.#until(Promise.all([first.down(third.self), rejoined]))
    await this.#work(third)
  }

  advance(ms) {
    return this.#time.race(ms)
  }

  stop() {
    this.#time.stop()
  }

  async #start() {
    const index = ++this.#started
    const machine = { index, address: addressOf(index), disk: new DiskInMemory() }
    const options = { setup, dataDir: 'data' }
    const started = new TestProcess(this.#world, machine, options, { seeds: [addressOf(1)] })
    await this.#until(started.joined)
    return started
  }

  async #work(node) {
    const [first] = this.#members
    const session = await node.session(first.self)
    session.send('echo', 'x')
    node.topic('news').publish('x')
    await this.#until(
      Promise.all([
        session.flushed().then(() => session.close()),
        first.request(node.self, 'echo', 'x'),
        node.unit('job').request('x'),
        node.lock('lock').then((lock) => lock.release()),
      ]),
    )
  }

  async #until(result) {
    const promise = Promise.resolve(result)
    if (!(await this.#time.raceFor(promise, STEP_TIMEOUT_MS))) throw new Error('the scenario is stuck')
    return promise
  }
}
