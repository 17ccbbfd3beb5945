// Compares the throughput of a session with plain `send`, between the same two processes.
import { fileURLToPath } from 'node:url'
import { freePort } from '../../lib/free-port.mjs'
import { LineProcess } from '../../lib/line-process.mjs'
import { median } from '../../lib/statistics.mjs'

const END = fileURLToPath(new URL('end.mjs', import.meta.url))

export async function measureThroughput(messages, rounds) {
  const address = `127.0.0.1:${await freePort()}`
  const sender = new LineProcess(process.execPath, [
    END,
    JSON.stringify({ nodeId: 'sender', listen: address }),
  ])
  await sender.next()
  const settings = { nodeId: 'receiver', listen: '127.0.0.1:0', seeds: [address] }
  const receiver = new LineProcess(process.execPath, [END, JSON.stringify(settings)])
  await receiver.next()
  const measure = async (kind) => {
    await receiver.ask(`expect ${messages}`)
    const startMs = performance.now()
    const arrived = receiver.next(120_000)
    await sender.ask(`send ${kind} ${messages}`, 120_000)
    await arrived
    return (1000 * messages) / (performance.now() - startMs)
  }
  const samples = []
  try {
    // Warm up the JIT compiler.
    for (const kind of ['plain', 'session', 'plain', 'session']) await measure(kind)
    for (let round = 0; round < rounds; round += 1) {
      // Alternate the order, to cancel out any advantage of going first.
      const kinds = round % 2 === 0 ? ['plain', 'session'] : ['session', 'plain']
      const sample = {}
      for (const kind of kinds) sample[kind] = await measure(kind)
      samples.push(sample)
    }
  } finally {
    for (const child of [sender, receiver]) child.kill()
  }
  const ratios = samples.map(({ plain, session }) => session / plain)
  return {
    rounds,
    plainPerSecond: Math.round(median(samples.map(({ plain }) => plain))),
    sessionPerSecond: Math.round(median(samples.map(({ session }) => session))),
    ratio: median(ratios),
    ratioMin: Math.min(...ratios),
    ratioMax: Math.max(...ratios),
  }
}
