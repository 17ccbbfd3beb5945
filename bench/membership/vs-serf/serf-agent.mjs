// One serf agent: a process of its own, with what it logs, and its control socket.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { createInterface } from 'node:readline'
import { cpuUsOf } from '../../messaging/transport/cpu.mjs'

/** An agent whose join was turned down tries again after this, as its own --retry-join would, only sooner. */
const REJOIN_AFTER_MS = 1000

export class SerfAgent {
  #process
  #controlAt
  #control
  #requests = 0
  #seeds = []
  #hasJoined = false
  #hear

  /** `place` is `{nodeId, listen}`. `hear` is called with every line that it logs. */
  constructor({ nodeId, listen }, { profile, controlPort }, hear) {
    this.nodeId = nodeId
    this.address = listen
    this.#hear = hear
    const [host] = listen.split(':')
    this.#controlAt = { host, port: controlPort }
    const args = ['agent', '-node', nodeId, '-bind', listen, '-rpc-addr', `${host}:${controlPort}`]
    // Whoever started it may be killed, and takes it along.
    const words = ['--pdeathsig', 'KILL', 'serf', ...args, '-profile', profile]
    this.#process = spawn('setpriv', words, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.ready = new Promise((resolve, reject) => {
      this.#process.once('exit', (code) => reject(new Error(`${nodeId} ended with ${code}`)))
      const take = (line) => {
        if (line.includes('agent: Serf agent starting')) resolve()
        this.#take(line)
      }
      for (const stream of [this.#process.stdout, this.#process.stderr])
        createInterface({ input: stream }).on('line', take)
    })
  }

  /** Opens the control socket, so that a join is one packet. */
  async connect() {
    this.#control = createConnection(this.#controlAt)
    await once(this.#control, 'connect')
    // It ends with the agent.
    this.#control.on('error', () => {}).resume()
    this.#request('handshake', { Version: 1 })
  }

  join(seeds) {
    this.#seeds = seeds.filter((seed) => seed !== this.address)
    this.#request('join', { Existing: this.#seeds, Replay: false })
  }

  signal(signal) {
    this.#process.kill(signal)
  }

  cpuMs() {
    return cpuUsOf(this.#process.pid) / 1000
  }

  rssKiB() {
    return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#process.pid}/status`, 'latin1'))[1])
  }

  #take(line) {
    if (line.includes('agent: joined: ')) this.#hasJoined = true
    else if (line.includes('agent: error joining: ') && !this.#hasJoined)
      setTimeout(() => this.join(this.#seeds), REJOIN_AFTER_MS)
    this.#hear(line)
  }

  #request(Command, body) {
    this.#control.write(Buffer.concat([pack({ Command, Seq: this.#requests++ }), pack(body)]))
  }
}

/** MessagePack, as far as requests need it: texts under 32 bytes, numbers under 128, up to 15 of anything. */
export function pack(value) {
  if (typeof value === 'boolean') return Buffer.from([value ? 0xc3 : 0xc2])
  if (typeof value === 'number') return Buffer.from([value])
  if (typeof value === 'string')
    return Buffer.concat([Buffer.from([0xa0 | Buffer.byteLength(value)]), Buffer.from(value)])
  if (Array.isArray(value)) return Buffer.concat([Buffer.from([0x90 | value.length]), ...value.map(pack)])
  const entries = Object.entries(value)
  return Buffer.concat([Buffer.from([0x80 | entries.length]), ...entries.flat().map(pack)])
}
