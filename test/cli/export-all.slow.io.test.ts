/** `skein entities export --all` and its import, on the auction example with a singleton added. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import type * as Skein from '../../src/node/index.js'
import { ROOT } from '../repo/source/tree.js'
import { folderForTest } from '../support/folders.js'
import { environment, SkeinProcess } from './process.js'

/** The example imports the built package, so the node must be from that copy too. */
const load = (path: string) => import(pathToFileURL(join(ROOT, path)).href)
const { dispatch, joinCluster, message, on, serveControl }: typeof Skein = await load('dist/node/index.js')
const { hostLots } = await load('examples/auction/lots.mjs')
const { getLot, openLot, placeBid } = await load('examples/auction/messages.mjs')

const [issue, issued] = [message<void, void>('invoice.issue'), message<void, unknown>('invoice.issued')]

/** A node with an empty folder. */
async function auction() {
  const folder = folderForTest()
  const node = await joinCluster({ name: 'auction', listen: '127.0.0.1:0', dataDir: join(folder, 'data') })
  onTestFinished(() => node.close())
  const lots: Skein.Sharded = hostLots(node, () => {})
  node.singleton('invoices', {
    state: { dates: [] as Date[] },
    handle: dispatch(
      on(issue, (_, { dates }) => void dates.push(new Date())),
      on(issued, (_, { dates }) => dates, { readOnly: true }),
    ),
  })
  node.singleton('clock', { run() {} })
  const control = await serveControl(node, { path: join(folder, 'control') })
  return {
    node,
    lots,
    file: join(folder, 'all.jsonl'),
    answers: () =>
      Promise.all([
        ...['vase', 'lamp', 'unknown'].map((id) => lots.entity(id).request(getLot, undefined)),
        node.unit('invoices').request(issued),
      ]),
    async skein(...words: string[]) {
      const child = new SkeinProcess(['entities', ...words, '--agent', control.path], { env: environment() })
      return { exit: await child.ended, lines: child.lines, error: child.stderr.join('\n') }
    },
  }
}

test('an export, a wipe and an import give the same answers as before', async () => {
  const old = await auction()
  for (const id of ['vase', 'lamp']) await old.lots.entity(id).request(openLot, { durationMs: 3_600_000 })
  await old.lots.entity('vase').request(placeBid, { bidder: 'anna', cents: 500 })
  await old.node.unit('invoices').request(issue)
  const retired = old.node.sharded('retired', {
    shards: 2,
    state: { n: 0 },
    handle: (state) => `${++state.n}`,
  })
  await retired.entity('one').request('')
  await retired.close()
  const before = await old.answers()
  const { exit, lines, error } = await old.skein('export', '--all')
  expect([exit, error]).toEqual([0, expect.stringContaining('no available member declares "retired"')])
  expect(lines.map((line) => JSON.parse(line).name)).toEqual(['invoices', 'lots', 'lots', 'retired'])
  await old.node.close()

  const { answers, file, skein } = await auction()
  const empty = await answers()
  writeFileSync(file, lines.join('\n'))
  expect((await skein('import', '--all', file, '--yes')).error).toMatch(/retired.*Nothing changed/)
  expect(await answers()).toEqual(empty)
  writeFileSync(file, lines.slice(0, -1).join('\n'))
  expect((await skein('import', '--all', file, '--yes')).lines).toEqual([
    'imported 3 entities into the cluster',
  ])
  expect(await answers()).toEqual(before)
  expect(before.at(-1)).toEqual([expect.any(Date)])
})
