// Writes to units and entities on two hosts with four nodes each, then kills one host and deletes its disks.
// Like pods, the nodes have distinct addresses, so only the option `host` shows which share a machine.
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { Nodes } from './nodes.mjs'

const ENTITIES = 42

export async function hostLost(run) {
  const nodes = new Nodes()
  try {
    const ports = await freePorts(8)
    const addresses = ports.map((port, i) => `127.0.0.${i + 1}:${port}`)
    const ledgers = addresses.map((_, i) => `n${i}`)
    for (const [i, listen] of addresses.entries())
      nodes.start({
        nodeId: ledgers[i],
        host: `host-${i >> 2}`,
        listen,
        seeds: addresses,
        minMembers: 4,
        ledgers,
        stableAfterMs: 7000,
      })
    await nodes.settle()
    const names = [
      ...ledgers.map((owner) => `ledger-${owner}`),
      ...Array.from({ length: ENTITIES }, (_, i) => `cart-${i}`),
    ]
    const words = (name) => `<${name} of run ${run}>`
    await Promise.all(names.map((name) => nodes.all[0].call('ask', { name, words: words(name) })))
    // Alternate the host: in an even split, only the half with the lowest address survives downing.
    const lost = `host-${run % 2}`
    const startMs = performance.now()
    await Promise.all(nodes.all.filter(({ host }) => host === lost).map((node) => node.destroy()))
    const survivor = nodes.all.find(({ host }) => host !== lost)
    const askAll = () => Promise.all(names.map((name) => survivor.call('ask', { name }).catch(String)))
    // Read twice: a unit that responded at once may have been stopped and restored since.
    const found = await askAll().then(askAll)
    const wrong = names.flatMap((name, i) =>
      found[i] === words(name) ? [] : `${name}: ${JSON.stringify(found[i])}`,
    )
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
    const text = `${lost} lost: ${names.length - wrong.length} of ${names.length} units and entities restored after ${seconds} s`
    return {
      met: wrong.length === 0,
      text: [text, ...wrong.slice(0, 3), ...(wrong.length > 0 ? [nodes.troubles()] : [])].join('; '),
    }
  } catch (error) {
    return { met: false, text: `before the host was lost: ${error.message}; ${nodes.troubles()}` }
  } finally {
    await nodes.close()
  }
}
