// Starts, monitors and stops the nodes of one case.
import { setTimeout as sleep } from 'node:timers/promises'
import { launchNode, terminate } from '../../lib/launch.mjs'
import { Sockets } from './sockets.mjs'

const AGENT = new URL('agent.mjs', import.meta.url)
const START_MS = 180_000
/** Sampling interval per node. Sampling more often would distort the measurement. */
const SAMPLE_MS = 10

export class Agents {
  #agents
  #sockets
  /** Each node's socket counts: the overall peak, the peak since `beginHalf`, and the last sample. */
  #peaks
  #straysMax = 0

  /** `settings`: one for each node, as `agent.mjs` takes them. `net`: see `Sockets`. */
  constructor(net, settings) {
    this.#agents = settings.map((setting) => startAgent(setting))
    this.#sockets = new Sockets(
      net,
      this.#agents.map(({ process }) => process.pid),
    )
    this.#peaks = settings.map(() => ({ total: 0, last: 0, half: 0, perPeer: 0, timeWait: 0 }))
  }

  /** Resolves with the time at which the last node started listening. */
  async listening() {
    await this.watch(START_MS, () => this.#agents.every(({ listeningAtMs }) => listeningAtMs !== undefined))
    const late = this.#agents.filter(({ listeningAtMs }) => listeningAtMs === undefined).length
    if (late > 0) throw new Error(`${late} nodes do not listen after ${START_MS / 1000} s`)
    return Math.max(...this.#agents.map(({ listeningAtMs }) => listeningAtMs))
  }

  /** Samples socket counts for `ms`, or until `isOver`. */
  async watch(ms, isOver = () => false) {
    const untilMs = performance.now() + ms
    while (!isOver() && performance.now() < untilMs) {
      for (const [node, { total, timeWait, perPeerMax }] of this.#sockets.sample().entries()) {
        const peak = this.#peaks[node]
        peak.total = Math.max(peak.total, total)
        peak.half = Math.max(peak.half, total)
        peak.last = total
        peak.timeWait = Math.max(peak.timeWait, timeWait)
        peak.perPeer = Math.max(peak.perPeer, perPeerMax)
      }
      this.#straysMax = Math.max(this.#straysMax, this.#sockets.strays)
      await sleep(SAMPLE_MS * this.#agents.length)
    }
  }

  beginHalf() {
    for (const peak of this.#peaks) peak.half = 0
  }

  /** Every node sees all of them up. */
  get isWhole() {
    return this.#agents.every(({ up }) => up === this.#agents.length)
  }

  /** When the last node saw all members up. */
  get wholeAtMs() {
    return Math.max(...this.#agents.map(({ atMs }) => atMs))
  }

  /** The number of nodes that formed a new cluster. */
  get founders() {
    return this.#agents.filter(({ decision }) => decision === 'found').length
  }

  /** When the first cluster was formed. */
  get foundedAtMs() {
    return Math.min(
      ...this.#agents.filter(({ decision }) => decision === 'found').map(({ decidedAtMs }) => decidedAtMs),
    )
  }

  figures() {
    const highest = (key) => Math.max(...this.#peaks.map((peak) => peak[key]))
    // The oldest node is the founder, or else the first to listen. The youngest is the last to listen.
    const byAge = [...this.#agents.keys()].sort(
      (a, b) => this.#agents[a].listeningAtMs - this.#agents[b].listeningAtMs,
    )
    const founder = this.#agents.findIndex(({ decision }) => decision === 'found')
    const [oldest, youngest] = [founder < 0 ? byAge[0] : founder, byAge.findLast((node) => node !== founder)]
    const ratio = (key) => Number((this.#peaks[oldest][key] / this.#peaks[youngest][key]).toFixed(2))
    return {
      socketsPerPeerMax: highest('perPeer'),
      timeWaitMax: highest('timeWait'),
      /** In the last sample. */
      oldestToYoungest: ratio('last'),
      /** By peak counts. The youngest node may have joined before it probed every contact point. */
      oldestToYoungestMost: ratio('total'),
      socketsMax: highest('total'),
      socketsMaxLate: highest('half'),
      /** Sockets that closed before their owner could be identified. No other figure includes them. */
      straysMax: this.#straysMax,
    }
  }

  async end() {
    await Promise.all(this.#agents.map(({ process }) => terminate(process)))
  }
}

/** Starts a node. Its messages are merged into the returned object. */
function startAgent(setting) {
  const agent = { process: launchNode(AGENT, setting) }
  agent.process.on('message', (message) => Object.assign(agent, message))
  return agent
}
