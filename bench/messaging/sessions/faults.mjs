// A session whose connections are hurt all the time, whose frames are lost, and whose ends stand still or are killed: what arrived, and how.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../lib/free-port.mjs'
import { Child } from '../transport/child.mjs'
import { Relay } from '../transport/programs/soak-relay.mjs'

const END = fileURLToPath(new URL('end.mjs', import.meta.url))
const RECORD_BYTES = 8
/** Means of the times between two faults of a kind. */
const KILL_MS = 400
const PAUSE_MS = 5000
const RESTART_MS = 8000
const SENDER_RESTART_MS = 20_000
const PAUSE_MAX_MS = 2000
const LOSS = 0.05
const START_MS = 90_000
/** For the rest, when the faults are over. */
const SETTLE_MS = 120_000

export async function measureFaults(messages, seconds) {
  const folder = mkdtempSync(join(tmpdir(), 'skein-sessions-'))
  const stage = new Stage(folder)
  try {
    await stage.open()
    const startMs = performance.now()
    const troubles = stage.trouble(startMs + 1000 * seconds)
    const told = await stage.work(messages, seconds)
    stage.isOver = true
    await troubles
    const tookMs = performance.now() - startMs
    return { messages, ...judge(readFileSync(stage.ledger), messages), ...stage.allFaults(), ...told, tookMs }
  } finally {
    stage.close()
    rmSync(folder, { recursive: true })
  }
}

/** Both ends behind their relays, and a third node: while both are away, somebody has to remember that there is a cluster. */
class Stage {
  #faults = { pauses: 0, receiverRestarts: 0, senderRestarts: 0 }
  isOver = false
  #folder
  #lossesFile
  #relays
  #seed
  #anchor
  #sender
  #receiver
  /** Senders whose end was meant. */
  #killed = new Set()

  constructor(folder) {
    this.#folder = folder
    this.ledger = join(folder, 'ledger')
    this.#lossesFile = join(folder, 'losses')
    for (const file of [this.ledger, this.#lossesFile]) writeFileSync(file, '')
  }

  async open() {
    this.#relays = [await new Relay().listen(), await new Relay().listen()]
    this.#seed = `127.0.0.1:${await freePort()}`
    this.#anchor = await started({ nodeId: 'anchor', listen: this.#seed })
    await this.#startSender()
    await this.#startReceiver()
  }

  close() {
    for (const child of [this.#sender, this.#receiver, this.#anchor]) child?.kill()
    for (const relay of this.#relays ?? []) relay.close()
  }

  /** What has really happened, not what was tried. */
  allFaults() {
    const connectionsCut = this.#relays.reduce(
      (sum, { faults: { reset, halfClose, end } }) => sum + reset + halfClose + end,
      0,
    )
    return { connectionsCut, framesLost: statSync(this.#lossesFile).size, ...this.#faults }
  }

  /** What the sender tells that lives to see the end. */
  async work(messages, seconds) {
    for (;;) {
      const asked = this.#sender
      try {
        return await asked.ask(`work ${messages} ${seconds}`, 1000 * seconds + SETTLE_MS)
      } catch (error) {
        if (!this.#killed.has(asked)) throw error
        await this.#startSender()
      }
    }
  }

  /** Resolves when the last fault is over. */
  async trouble(untilMs) {
    const often = async (meanMs, hurt) => {
      // However short a run is, it has one of each kind.
      let delayMsMax = (untilMs - performance.now()) / 2
      for (;;) {
        await sleep(Math.min(delayMsMax, -Math.log(1 - Math.random()) * meanMs))
        delayMsMax = Number.POSITIVE_INFINITY
        if (this.isOver || performance.now() > untilMs) return
        await hurt()
      }
    }
    await Promise.all([
      often(KILL_MS, () => this.#hurtConnection()),
      often(PAUSE_MS, () => this.#pause()),
      often(RESTART_MS, () => this.#restartReceiver()),
      often(SENDER_RESTART_MS, () => this.#killSender()),
    ])
  }

  #hurtConnection() {
    this.#relays[Math.random() < 0.5 ? 0 : 1].hurt(Math.random)
  }

  async #pause() {
    this.#faults.pauses += 1
    const { process: stopped } = Math.random() < 0.5 ? this.#sender : this.#receiver
    stopped.kill('SIGSTOP')
    await sleep(Math.random() * PAUSE_MAX_MS)
    stopped.kill('SIGCONT')
  }

  async #restartReceiver() {
    this.#faults.receiverRestarts += 1
    this.#receiver.kill()
    await this.#startReceiver()
  }

  #killSender() {
    if (this.#killed.has(this.#sender)) return
    this.#faults.senderRestarts += 1
    this.#killed.add(this.#sender)
    this.#sender.kill()
  }

  async #startSender() {
    this.#sender = await this.#start('sender', this.#relays[0], { dataDir: join(this.#folder, 'sender') })
  }

  async #startReceiver() {
    this.#receiver = await this.#start('receiver', this.#relays[1], { ledger: this.ledger })
  }

  async #start(nodeId, relay, settings) {
    const listen = `127.0.0.1:${await freePort()}`
    relay.target = listen
    const seeds = [this.#seed]
    return await started({
      nodeId,
      listen,
      advertise: relay.address,
      seeds,
      loss: LOSS,
      lossesFile: this.#lossesFile,
      ...settings,
    })
  }
}

async function started(settings) {
  const child = new Child(process.execPath, [END, JSON.stringify(settings)])
  await child.next(START_MS)
  return child
}

/** Numbers as they were handled, by all incarnations of the receiver one after another. */
function judge(kept, messages) {
  const seen = new Uint8Array(messages)
  let [last, duplicated, reordered] = [-1, 0, 0]
  for (let at = 0; at < kept.length; at += RECORD_BYTES) {
    const number = kept.readUInt32LE(at)
    if (seen[number] > 0) duplicated += 1
    else if (number < last) reordered += 1
    seen[number] = 1
    last = Math.max(last, number)
  }
  return { lost: seen.reduce((lost, times) => lost + (times === 0 ? 1 : 0), 0), duplicated, reordered }
}
