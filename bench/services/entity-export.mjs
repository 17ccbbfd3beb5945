// Exports entities with the CLI, and imports them under another shard count. Exits with 1 if a state differs,
// or if the CLI fails within a fixed heap that is smaller than the largest export.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { dispatch, joinCluster, manual, message, on, serveControl } from '../../dist/entries/index.js'
import { number, readFlags } from '../lib/flags.mjs'

const HELP = `usage: npm run bench -- entity-export [options]

  --entities <n>   in the largest run; the others have a tenth and a half (default: 100000)
`
const flags = readFlags(process.argv.slice(2), { entities: { type: 'string', default: '100000' } }, HELP)
const entities = number('entities', flags.entities, 1000, 1e7, true)

const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
const FIXED_HEAP = ['--max-old-space-size=24', '--max-semi-space-size=2']
// `maxRSS` would include the parent's memory at the fork.
const REPORT_PEAK = `data:text/javascript,let peak = 0;
  setInterval(() => { peak = Math.max(peak, process.memoryUsage.rss()) }, 10).unref();
  process.on('exit', () => console.error(peak))`
const AT_ONCE = 1000
const [write, read] = [message('write'), message('read')]
const stateOf = (n) => ({ n, note: `order ${n} `.padEnd(400, '.') })

const folder = mkdtempSync(join(tmpdir(), 'skein-export-'))
const dataDir = join(folder, 'data')
const node = await joinCluster({ name: 'export', listen: '127.0.0.1:0', downing: manual(), dataDir })
const control = await serveControl(node)

function declare(name, shards) {
  const handle = dispatch(
    on(write, (n, state) => void Object.assign(state, stateOf(n))),
    on(read, (_, state) => state),
  )
  return node.sharded(name, { shards, state: { n: -1, note: '' }, passivateAfterMs: 1000, handle })
}

async function forAll(count, task) {
  for (let first = 0; first < count; first += AT_ONCE)
    await Promise.all(Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, at) => task(first + at)))
}

async function cli(words, stdout = 'ignore') {
  const startMs = performance.now()
  const args = [...FIXED_HEAP, '--import', REPORT_PEAK, CLI, 'entities', ...words, '--agent', control.path]
  const child = spawn(process.execPath, args, { stdio: ['ignore', stdout, 'pipe'] })
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  if (code !== 0) throw new Error(stderr)
  return `${words[0]} ${((performance.now() - startMs) / 1000).toFixed(1)} s, ${Math.round(stderr / 2 ** 20)} MiB RSS`
}

try {
  for (const count of [0.1, 0.5, 1].map((share) => Math.round(share * entities))) {
    const [source, copy] = [declare(`source-${count}`, 64), declare(`copy-${count}`, 24)]
    await forAll(count, (n) => source.entity(`e${n}`).request(write, n))
    const path = join(folder, 'export.jsonl')
    const file = openSync(path, 'w')
    const figures = [await cli(['export', source.name], file), await cli(['import', copy.name, path])]
    closeSync(file)
    let equal = 0
    await forAll(count, async (n) => {
      if (isDeepStrictEqual(await copy.entity(`e${n}`).request(read), stateOf(n))) equal += 1
    })
    const mebibytes = Math.round(statSync(path).size / 2 ** 20)
    console.log(`${equal} of ${count} states equal; file ${mebibytes} MiB; ${figures.join('; ')}`)
    if (equal !== count) process.exitCode = 1
    await Promise.all([source.close(), copy.close()])
  }
} finally {
  await node.close()
  rmSync(folder, { recursive: true })
}
