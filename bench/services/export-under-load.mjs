// Exports wallets with the CLI while they pay each other on three processes. Exits with 1 if the slowest call takes
// over 250 ms longer than without an export, if a call fails, or if the export is no consistent cut.
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { dispatch, joinCluster, message, on, serveControl } from '../../dist/node/index.js'
import { number, readFlags } from '../lib/flags.mjs'

const HELP = `usage: npm run bench -- export-under-load [options]

  --entities <n>   (default: 100000)
  --rate <n>       transfers per second (default: 200)
`
const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
const [CENTS, DELAY_MS_MAX, BASELINE_MS, AT_ONCE] = [1000, 250, 15_000, 500]
const [pay, credit] = [message('pay'), message('credit')]

async function member({ nodeId, folder, seeds }) {
  const dataDir = join(folder, nodeId)
  const node = await joinCluster({ name: 'export', nodeId, listen: '127.0.0.1:0', seeds, dataDir })
  const wallets = node.sharded('wallets', {
    state: { cents: 0, note: '.'.repeat(200) },
    handle: dispatch(
      on(pay, (to, wallet) => {
        wallet.cents -= 1
        wallets.entity(to).send(credit, 1)
      }),
      on(credit, (cents, wallet) => {
        wallet.cents += cents
      }),
    ),
  })
  await serveControl(node, { path: join(folder, `${nodeId}.socket`) })
  return { wallets, seed: `127.0.0.1:${node.self.address.port}` }
}

/** Makes transfers at a fixed rate until `task` ends, and resolves with the duration of the slowest. */
async function slowestCallDuring(task, transfer, rate) {
  let [hasEnded, slowestMs] = [false, 0]
  const [calls, startMs] = [[], performance.now()]
  const ended = task.finally(() => {
    hasEnded = true
  })
  for (; !hasEnded; await sleep(2))
    while (startMs + (1000 * calls.length) / rate <= performance.now()) {
      const dueMs = startMs + (1000 * calls.length) / rate
      const onAnswer = () => {
        slowestMs = Math.max(slowestMs, performance.now() - dueMs)
      }
      calls.push(transfer().then(onAnswer))
    }
  await Promise.all([ended, ...calls])
  return Math.round(slowestMs)
}

async function exportTo(path, agent) {
  const file = openSync(path, 'w')
  const args = [CLI, 'entities', 'export', '--all', '--agent', agent]
  const [code] = await once(spawn(process.execPath, args, { stdio: ['ignore', file, 'inherit'] }), 'close')
  closeSync(file)
  if (code !== 0) throw new Error(`the export has ended with ${code}`)
}

async function measure(folder, children) {
  const options = {
    entities: { type: 'string', default: '100000' },
    rate: { type: 'string', default: '200' },
  }
  const flags = readFlags(process.argv.slice(2), options, HELP)
  const count = number('entities', flags.entities, 1000, 1e6, true)
  const rate = number('rate', flags.rate, 1, 1e5, true)
  const { wallets, seed } = await member({ nodeId: 'a', folder })
  for (const nodeId of 'bc') {
    const env = { ...process.env, MEMBER: JSON.stringify({ nodeId, folder, seeds: [seed] }) }
    children.push(fork(fileURLToPath(import.meta.url), { env }))
    await once(children.at(-1), 'message')
  }
  for (let first = 0; first < count; first += AT_ONCE) {
    const ids = Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, at) => `w${first + at}`)
    await Promise.all(ids.map((id) => wallets.entity(id).request(credit, CENTS)))
  }
  const any = () => `w${Math.floor(Math.random() * count)}`
  const during = (task) => slowestCallDuring(task, () => wallets.entity(any()).request(pay, any()), rate)
  await during(sleep(3000))
  const withoutMs = await during(sleep(BASELINE_MS))
  const [path, startMs] = [join(folder, 'all.jsonl'), performance.now()]
  const withMs = await during(exportTo(path, join(folder, 'b.socket')))
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  const lines = readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const cents = lines.reduce((sum, { state, messages = [] }) => sum + state.cents + messages.length, 0)
  console.log(`${lines.length} wallets in ${seconds} s, with ${cents} of ${count * CENTS} cents`)
  console.log(`slowest call: ${withMs} ms during the export, ${withoutMs} ms without it`)
  return cents === count * CENTS && withMs - withoutMs <= DELAY_MS_MAX
}

if (process.env.MEMBER === undefined) {
  const [folder, children] = [mkdtempSync(join(tmpdir(), 'skein-export-')), []]
  process.once('exit', () => {
    for (const child of children) child.kill('SIGKILL')
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  })
  process.exit((await measure(folder, children)) ? 0 : 1)
} else {
  process.once('disconnect', () => process.exit())
  await member(JSON.parse(process.env.MEMBER))
  process.send('ready')
}
