// The nodes of one case: started together, watched, and ended.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Sockets } from './sockets.mjs'

const AGENT = fileURLToPath(new URL('agent.mjs', import.meta.url))
const START_MS = 180_000
/** Between two counts, for each node: more often than that, and counting would be what is measured. */
const SAMPLE_MS = 10

export class Crew {
  #agents
  #sockets
  /** Of each node: the most sockets at any time, since `beginHalf`, and in the last sample. */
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

  /** Resolves with when the last of them listened. */
  async listening() {
    await this.watch(START_MS, () => this.#agents.every(({ listeningAtMs }) => listeningAtMs !== undefined))
    const late = this.#agents.filter(({ listeningAtMs }) => listeningAtMs === undefined).length
    if (late > 0) throw new Error(`${late} nodes do not listen after ${START_MS / 1000} s`)
    return Math.max(...this.#agents.map(({ listeningAtMs }) => listeningAtMs))
  }

  /** Counts sockets for so long, or until `isOver`. */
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

  /** When the last of them saw that. */
  get wholeAtMs() {
    return Math.max(...this.#agents.map(({ atMs }) => atMs))
  }

  /** How many founded a cluster. */
  get founders() {
    return this.#agents.filter(({ decision }) => decision === 'found').length
  }

  /** When the first of them founded one. */
  get foundedAtMs() {
    return Math.min(
      ...this.#agents.filter(({ decision }) => decision === 'found').map(({ decidedAtMs }) => decidedAtMs),
    )
  }

  figures() {
    const highest = (key) => Math.max(...this.#peaks.map((peak) => peak[key]))
    // The oldest founded the cluster; where there is none, it listened first. The youngest listened last.
    const byAge = [...this.#agents.keys()].sort(
      (a, b) => this.#agents[a].listeningAtMs - this.#agents[b].listeningAtMs,
    )
    const founder = this.#agents.findIndex(({ decision }) => decision === 'found')
    const [oldest, youngest] = [founder < 0 ? byAge[0] : founder, byAge.findLast((node) => node !== founder)]
    const ratio = (key) => Number((this.#peaks[oldest][key] / this.#peaks[youngest][key]).toFixed(2))
    return {
      socketsPerPeerMax: highest('perPeer'),
      timeWaitMax: highest('timeWait'),
      /** In the end, at one moment. */
      oldestToYoungest: ratio('last'),
      /** The most that either ever had: the youngest may have joined before it has asked everybody. */
      oldestToYoungestMost: ratio('total'),
      socketsMax: highest('total'),
      socketsMaxLate: highest('half'),
      /** Left by connections too short to be seen open, at whoever dialled them: of all nodes together, and in no other figure. */
      straysMax: this.#straysMax,
    }
  }

  async end() {
    await Promise.all(
      this.#agents.map(async ({ process }) => {
        if (process.exitCode !== null || process.signalCode !== null) return
        const gone = once(process, 'exit')
        process.kill('SIGKILL')
        await gone
      }),
    )
  }
}

/** Its messages become its fields. */
function startAgent(setting) {
  const agent = {
    process: fork(AGENT, [JSON.stringify(setting)], { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] }),
  }
  agent.process.on('message', (message) => Object.assign(agent, message))
  return agent
}
