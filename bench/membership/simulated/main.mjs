// Measures the cost of membership in virtual time, with the production state machine, codec and control
// plane: idle and formation traffic of 100 and 400 nodes, join latency, and simulation speed at --nodes.
//
// --cuts instead partitions 1%, 10% and 50% of the nodes, with --seeds seeds each. Exactly one side must
// survive, and the majority must not be downed.

import { Simulation } from '../../../dist/lab/sim/simulation.js'
import { keepMajority } from '../../../dist/membership/downing/strategies/keep-majority.js'
import { MemoryStream } from '../../../dist/transport/memory/memory-stream.js'
import { readFlags } from '../../lib/flags.mjs'
import { describeMachine } from '../../lib/machine.mjs'
import { median } from '../../lib/statistics.mjs'

const FORM_MS_MAX = 300_000
const values = readFlags(process.argv.slice(2), {
  json: { type: 'boolean', default: false },
  cuts: { type: 'boolean', default: false },
  seeds: { type: 'string', default: '20' },
  'first-seed': { type: 'string', default: '1' },
  nodes: { type: 'string', default: '1000' },
})
const nodes = Number(values.nodes)

/** All bytes written to sockets, including heartbeats. */
let bytes = 0
const { write } = MemoryStream.prototype
MemoryStream.prototype.write = function (chunk, ...rest) {
  bytes += chunk.length
  return write.call(this, chunk, ...rest)
}

report({ machine: describeMachine() })
if (values.cuts) for (const smaller of [0.01, 0.1, 0.5]) partition(Math.round(nodes * smaller))
else {
  for (const size of [100, 400]) steady(size)
  joinStream()
  speed()
}

function formed(count) {
  const sim = new Simulation({ seed: 1, watched: false })
  for (let i = 0; i < count; i++) sim.start()
  // Check only once per virtual second: building every node's view costs more than simulating that second.
  while (!sim.agree(count)) {
    if (sim.nowMs > FORM_MS_MAX) throw new Error(`${count} nodes have not formed in ${FORM_MS_MAX} ms`)
    sim.runFor(1000)
  }
  return sim
}

function steady(size) {
  bytes = 0
  const sim = formed(size)
  const forming = bytes
  sim.runFor(10_000)
  bytes = 0
  sim.runFor(20_000)
  const perNodeSecond = Math.round(bytes / size / 20)
  report({
    row: `quiet, ${size} nodes`,
    bytesPerNodeSecond: perNodeSecond,
    bar: 1000,
    met: perNodeSecond <= 1000,
  })
  report({
    row: `forming ${size}`,
    kilobytesPerNode: Math.round(forming / size / 1000),
    megabytes: Math.round(forming / 1e6),
  })
}

/** 200 nodes join a cluster of 200 within 20 s. */
function joinStream() {
  const sim = formed(200)
  const joiners = []
  for (let i = 0; i < 200; i++) {
    joiners.push({ node: sim.start(), atMs: sim.nowMs })
    sim.runFor(100)
  }
  sim.runFor(10_000)
  const waits = joiners.map(({ node, atMs }) => {
    const up = node.events.find(({ event }) => event.type === 'memberUp' && event.member.uid === node.uid)
    return up === undefined ? Number.POSITIVE_INFINITY : up.atMs - atMs
  })
  const slowestMs = Math.round(Math.max(...waits))
  report({
    row: 'joins, 200 in 20 s into 200',
    medianMs: Math.round(median(waits)),
    slowestMs,
    bar: 3000,
    met: slowestMs <= 3000,
  })
}

function speed() {
  const sim = new Simulation({ seed: 1, watched: false })
  sim.startFormed(nodes)
  sim.runFor(10_000)
  const quiet = process.cpuUsage()
  sim.runFor(10_000)
  const perSecond = cpuSeconds(quiet) / 10
  report({
    row: `speed, ${nodes} quiet nodes`,
    cpuSecondsPerVirtualSecond: Math.round(perSecond * 1000) / 1000,
    bar: 1,
    met: perSecond <= 1,
    rssMiB: Math.round(process.memoryUsage().rss / 2 ** 20),
  })
}

/** Partitions `smaller` nodes from the rest, for longer than the strategy needs to decide. */
function partition(smaller) {
  const seeds = Number(values.seeds)
  const outcomes = { oneSide: 0, twoSides: 0, none: 0, majorityDowned: 0 }
  const start = process.cpuUsage()
  for (let seed = Number(values['first-seed']), left = seeds; left > 0; seed++, left--) {
    const downing = keepMajority({ stableAfterMs: 5000 })
    const sim = new Simulation({ seed, watched: false, encoded: false, downing })
    sim.startFormed(nodes)
    sim.runFor(5000)
    const shuffled = [...sim.nodes].sort(() => sim.random() - 0.5)
    const [few, many] = [shuffled.slice(0, smaller), shuffled.slice(smaller)]
    sim.partition(few, many)
    sim.runFor(25_000)
    const alive = (side) => side.filter((node) => node.ended === undefined).length
    const [fewAlive, manyAlive] = [alive(few), alive(many)]
    if (fewAlive > 0 && manyAlive > 0) outcomes.twoSides++
    else if (fewAlive + manyAlive === 0) outcomes.none++
    else outcomes.oneSide++
    if (few.length < many.length && manyAlive < many.length) outcomes.majorityDowned++
  }
  report({
    row: `cut ${smaller}|${nodes - smaller}`,
    seeds,
    ...outcomes,
    met: outcomes.oneSide === seeds && outcomes.majorityDowned === 0,
    cpuSecondsPerSeed: Math.round(cpuSeconds(start) / seeds),
  })
}

function cpuSeconds(since) {
  const { user, system } = process.cpuUsage(since)
  return (user + system) / 1e6
}

function report(facts) {
  if (values.json) return console.log(JSON.stringify(facts))
  const words = Object.entries(facts).map(([key, value]) =>
    key === 'row' ? `${value}:` : `${key} ${typeof value === 'object' ? JSON.stringify(value) : value}`,
  )
  console.log(words.join('  '))
}
