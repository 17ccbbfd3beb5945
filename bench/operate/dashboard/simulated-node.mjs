// Presents one node of a simulated cluster to the management server as if it were live.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DetectionController } from '../../../dist/cluster/detection/controller.js'
import { explanationOf } from '../../../dist/cluster/diagnostics/explanation.js'
import { EventHub } from '../../../dist/cluster/events/hub.js'
import { Simulation } from '../../../dist/lab/sim/simulation.js'
import { decideAll } from '../../../dist/membership/downing/decide-all.js'
import { keepMajority } from '../../../dist/membership/downing/strategies/keep-majority.js'
import { HEARTBEAT_DEFAULTS } from '../../../dist/transport/defaults.js'

const CLUSTER = 'orders'
const OBSERVERS_MAX = 10
/** Virtual time to simulate before yielding to I/O. */
const SLICE_MS = 50
const SILENT = { debug() {}, info() {}, warn() {}, error() {} }

export class SimulatedNode {
  #downing = keepMajority({ stableAfterMs: 30_000 })
  #hub
  #node
  #detection
  /** How far this node's clock is ahead of the simulation. */
  #aheadMs = 0
  #heard = 0

  constructor(seed, epochMs) {
    this.sim = new Simulation({
      seed,
      epochMs,
      latency: { minMs: 0.3, maxMs: 2 },
      watched: false,
      encoded: false,
      downing: this.#downing,
      listener: (node, event) => {
        if (node === this.#node) this.#publish(event)
      },
    })
  }

  /** Selects the node to present. */
  look(node) {
    const { nodeId, uid, machine, transport } = node
    this.#node = node
    this.#hub = new EventHub({ cluster: CLUSTER, nodeId, uid, logger: SILENT })
    this.#detection = new DetectionController(
      { detection: undefined, heartbeat: HEARTBEAT_DEFAULTS, observersMax: OBSERVERS_MAX },
      {
        transport,
        clock: { nowMs: () => this.#nowMs(), schedule: () => ({ cancel() {} }) },
        others: () => machine.memberCount() - 1,
        publish: (event) => this.#publish(event),
      },
    )
    this.#detection.start()
  }

  /** The part of the cluster interface that `serveManagement` uses. */
  get cluster() {
    const { machine, transport } = this.#node
    const detection = () => this.#detection.report()
    return {
      get state() {
        return { ...machine.state(), cluster: CLUSTER }
      },
      get self() {
        return machine.state().self
      },
      explain: () => ({ ...explanationOf(machine.explain(this.#nowMs())), detection: detection() }),
      detection,
      operator: {
        whatIf: () => decideAll(machine.downingObservation(), this.#downing),
        // A simulated node makes no calls.
        measureCalls: () => () => {},
      },
      peers: () => transport.peers(),
      counters: () => ({ ...transport.counters(), ...this.#hub.counters() }),
      on: (...listener) => this.#hub.on(...listener),
      once: (...listener) => this.#hub.once(...listener),
      closed: new Promise(() => {}),
    }
  }

  /** Advances virtual time at full speed, while still serving requests. */
  async pass(ms) {
    for (let passedMs = 0; passedMs < ms; passedMs += SLICE_MS) {
      this.sim.runFor(SLICE_MS)
      await nextTurn()
    }
  }

  /**
   * Delivers a metadata change by gossip and advances time by `passedMs`. Only this node runs, to save CPU
   * time.
   */
  hear(passedMs) {
    this.#aheadMs += passedMs
    this.#heard++
    const { machine, transport, uid: self } = this.#node
    const others = machine.state().members.filter((member) => member.uid !== self)
    const { uid } = others[this.#heard % others.length]
    // Higher than any sequence number that the member has used.
    const seq = 1_000_000 + this.#heard
    const metadata = [{ uid, seq, metadata: [['jobs', String(this.#heard)]] }]
    const delta = { members: [], rows: [], presences: [], broadcasts: [], metadata, vector: [[uid, seq]] }
    const { uid: from } = transport.peers().find((peer) => peer.linked)
    const message = { type: 'gossip', delta }
    for (const effect of machine.handle([{ type: 'message', from, session: 1, message }], this.#nowMs()))
      if (effect.type === 'publish') this.#publish(effect.event)
  }

  #nowMs() {
    return this.#node.clock.nowMs() + this.#aheadMs
  }

  #publish(event) {
    this.#detection.note(event)
    this.#hub.publish(event)
  }
}
