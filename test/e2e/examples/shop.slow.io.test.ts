/** Runs the shop example in one process, and as three services with a customer. */

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { createTransport, message } from '../../../src/node/index.js'
import { folderForTest } from '../../support/folders.js'
import { Authority } from '../../transport/tls-certificates.js'

const pathOf = (file: string) => fileURLToPath(new URL(`../../../${file}`, import.meta.url))
/** The first test transpiles the example to this file. */
const SHOP = pathOf('dist/examples/shop/shop.js')
const run = promisify(execFile)
const OUTPUT = `sign in first
anna pays 120 cents
the shop sells no mango
0 of quince are left
a peach costs 90 cents
a pear costs 60 cents
5 of peach are in stock
12 of peach are in stock
no quince has arrived in time
`

test('all parts run in one process', async () => {
  const { stdout, stderr } = await run(process.execPath, [pathOf('scripts/dev/run-example.mjs'), 'shop'])
  expect([stdout, stderr]).toEqual([OUTPUT, ''])
})

async function start(part: string, others: Record<string, string> = {}) {
  const env = { ...process.env, ...others, LISTEN: '127.0.0.1:0', MANAGEMENT: '127.0.0.1:0' }
  const child = spawn(process.execPath, [SHOP, part], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [line] = await once(createInterface(child.stdout), 'line')
  return { child, address: String(line).replace('listening on ', '') }
}

test('each service runs as a process, and stops on SIGTERM', async () => {
  const [catalog, stock] = await Promise.all([start('catalog'), start('stock')])
  const gateway = await start('gateway', { CATALOG: catalog.address, STOCK: stock.address })
  const env = { ...process.env, GATEWAY: gateway.address }
  expect((await run(process.execPath, [SHOP, 'customer'], { env })).stdout).toBe(OUTPUT)
  for (const { child } of [gateway, catalog, stock]) {
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
  }
})

test("a service admits the gateway's certificate, and refuses another of the same authority", async () => {
  const authority = new Authority('shop')
  const issue = (part: string) => {
    const tls = authority.issue({ hosts: [`${part}.shop.internal`, '127.0.0.1'] })
    const TLS_DIR = folderForTest()
    for (const [file, pem] of Object.entries({ 'tls.crt': tls.cert, 'tls.key': tls.key, 'ca.crt': tls.ca }))
      writeFileSync(`${TLS_DIR}/${file}`, pem)
    return { tls, env: { TLS_DIR } }
  }
  const [front, back] = [issue('gateway'), issue('catalog')]
  const [catalog, stock] = await Promise.all([start('catalog', back.env), start('stock', issue('stock').env)])
  const gateway = await start('gateway', { ...front.env, CATALOG: catalog.address, STOCK: stock.address })
  const env = { ...process.env, ...issue('customer').env, GATEWAY: gateway.address }
  expect((await run(process.execPath, [SHOP, 'customer'], { env })).stdout).toBe(OUTPUT)

  const reserve = message<{ sku: string; count: number }, { sku: string }>('stock.reserve')
  for (const over of process.platform === 'linux' ? ['tcp', 'unix'] : ['tcp']) {
    const reserveWith = async ({ tls }: typeof front) => {
      // The name is only a claim.
      const caller = await createTransport({
        tls,
        nodeId: 'gateway.shop.internal',
        unixSockets: over === 'unix',
      })
      onTestFinished(() => caller.close())
      const outcome = await caller
        .request(stock.address, reserve, { sku: 'pear', count: 1 }, { timeoutMs: 30_000 })
        .then(({ sku }) => sku, String)
      expect(caller.peers()[0]!.lanes).toMatchObject([{ over }])
      return outcome
    }
    expect(await reserveWith(front)).toBe('pear')
    for (const other of [back, issue('*')])
      expect(await reserveWith(other)).toContain('only gateway.shop.internal may call this service')
  }
})
