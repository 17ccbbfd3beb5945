// One end of the measured sessions: `end.mjs SETTINGS`. Answers each command on stdin with a JSON line.
//   work COUNT SECONDS  sends numbered messages through a durable session, resuming after the last one on
//                       disk; answers when all are handled
//   send KIND COUNT     sends at full speed, through a `session` or with `plain` send
//   expect COUNT        answers at once, and again when COUNT messages have arrived
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster, manual } from '../../../dist/entries/index.js'

const PEER = 'receiver'
const BURST_MS = 5
const BYTES = 100
/**
 * A ledger record: message number and session sequence. One write stores both the effect and the progress.
 */
export const RECORD_BYTES = 8

const { loss = 0, lossesFile, ledger, ...options } = JSON.parse(process.argv[2])
const node = await joinCluster({
  name: 'sessions',
  transport: 'native',
  unixSockets: false,
  downing: manual(),
  ...options,
})
if (loss > 0) loseFrames(loss, lossesFile)
if (ledger !== undefined) keepIn(ledger)
let arrived = 0
let expected = 0
const count = () => {
  arrived += 1
  if (arrived === expected) say({ arrived })
}
node.handle('plain', count)
node.handle('session', count)

const body = Buffer.alloc(BYTES, 7)
let session
const commands = {
  expect: (messages) => {
    arrived = 0
    expected = Number(messages)
    say({ expected })
  },
  send: async (kind, messages) => {
    session ??= await node.session(PEER)
    const way = kind === 'plain' ? node.peer(PEER) : session
    for (let sent = 0; sent < messages; ) {
      let hasRoom = true
      for (let burst = 0; burst < 1000 && sent < messages && hasRoom; burst += 1, sent += 1)
        hasRoom = way.send(kind, body)
      await (hasRoom ? new Promise(setImmediate) : way.drain())
    }
    say({ sent: true })
  },
  work: async (messages, seconds) => {
    const lost = []
    const onUndelivered = ({ reason }) => lost.push(reason)
    session = await node.session(PEER, { durable: 'work', onUndelivered })
    const startMs = performance.now()
    const done = session.sequence
    for (let sent = done; sent < messages; ) {
      const due = Math.min(messages, done + ((performance.now() - startMs) / (1000 * seconds)) * messages)
      for (; sent < due; sent += 1) {
        body.writeUInt32LE(sent)
        session.send('work', body)
      }
      await sleep(BURST_MS)
    }
    await session.flushed()
    say({ undelivered: lost.length })
  },
}

say({ ready: true })
for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(' ')
  if (commands[command] === undefined) break
  void commands[command](...words)
}
process.exit(0)

/** Drops a share of the session frames. Counts each as one byte in a file, which survives a kill. */
function loseFrames(share, path) {
  const send = node.send.bind(node)
  const file = openSync(path, 'a')
  node.send = (to, topic, bytes, given) => {
    if (topic !== 'skein:session' || Math.random() >= share) return send(to, topic, bytes, given)
    writeSync(file, '.')
    return true
  }
}

function keepIn(path) {
  const kept = readFileSync(path)
  const after = kept.length < RECORD_BYTES ? 0 : kept.readUInt32LE(kept.length - RECORD_BYTES + 4)
  const file = openSync(path, 'a')
  process.once('exit', () => closeSync(file))
  const record = Buffer.alloc(RECORD_BYTES)
  node.resumeSessions(() => after)
  node.handle('work', (bytes, { session: place }) => {
    record.set(bytes.subarray(0, 4))
    record.writeUInt32LE(place.sequence, 4)
    writeSync(file, record)
  })
}

function say(value) {
  process.stdout.write(`${JSON.stringify(value)}\n`)
}
