/** What 0.8.0 reads from the `dataDir` and the management port of this release. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { joinCluster, keepMajority } from '../../../src/node/index.js'
import { reserveAddress } from '../../support/ports.js'

test('the file `authority` has both layers, and a contact answer has the key `founder`', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'skein-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const listen = await reserveAddress()
  const node = await joinCluster({
    name: 'signs',
    listen: '127.0.0.1:0',
    management: { listen },
    downing: keepMajority(),
    dataDir,
  })
  try {
    await node.withLock('first', () => {})
    const response = await fetch(`http://${listen.host}:${listen.port}/bootstrap/contact`)
    expect(await response.json()).toHaveProperty('founder', null)
  } finally {
    await node.shutdown()
  }
  expect(await readFile(join(dataDir, 'authority'), 'latin1')).toMatch(/"record":\{.*"full":\{/)
})
