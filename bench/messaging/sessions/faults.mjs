// Checks a session's delivery while connections break, frames are lost, and both ends are paused and killed.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../lib/free-port.mjs'
import { LineProcess } from '../../lib/line-process.mjs'
import { Relay } from '../transport/programs/soak-relay.mjs'

const END = fileURLToPath(new URL('end.mjs', import.meta.url))
const RECORD_BYTES = 8
/** Mean intervals between faults of each kind. */
const KILL_MS = 400
const PAUSE_MS = 5000
const RESTART_MS = 8000
const SENDER_RESTART_MS = 20_000
const PAUSE_MAX_MS = 2000
const LOSS = 0.05
const START_MS = 90_000
/** Time to deliver the remaining messages after the last fault. */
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

/** Both ends behind their relays, and a third node that keeps the cluster alive while both are down. */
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
  /** The senders that were killed on purpose. */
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

  /** Counts the faults that took effect. */
  allFaults() {
    const connectionsCut = this.#relays.reduce(
      (sum, { faults: { reset, halfClose, end } }) => sum + reset + halfClose + end,
      0,
    )
    return { connectionsCut, framesLost: statSync(this.#lossesFile).size, ...this.#faults }
  }

  /** Restarts the sender until one finishes, and returns its report. */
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

  /** Injects faults until `untilMs`. Resolves when the last one has ended. */
  async trouble(untilMs) {
    const often = async (meanMs, injectFault) => {
      // Cap the first delay, so that even a short run has a fault of each kind.
      let delayMsMax = (untilMs - performance.now()) / 2
      for (;;) {
        await sleep(Math.min(delayMsMax, -Math.log(1 - Math.random()) * meanMs))
        delayMsMax = Number.POSITIVE_INFINITY
        if (this.isOver || performance.now() > untilMs) return
        await injectFault()
      }
    }
    await Promise.all([
      often(KILL_MS, () => this.#breakConnection()),
      often(PAUSE_MS, () => this.#pause()),
      often(RESTART_MS, () => this.#restartReceiver()),
      often(SENDER_RESTART_MS, () => this.#killSender()),
    ])
  }

  #breakConnection() {
    this.#relays[Math.random() < 0.5 ? 0 : 1].injectFault(Math.random)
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
  const child = new LineProcess(process.execPath, [END, JSON.stringify(settings)])
  await child.next(START_MS)
  return child
}

/** Checks the ledger, which lists the message numbers in the order in which receivers handled them. */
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
