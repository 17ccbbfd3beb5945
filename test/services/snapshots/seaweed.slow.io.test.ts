/** Runs the store contract against SeaweedFS, a real S3 server. Skipped unless `weed` is installed. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, vi } from 'vitest'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { reservePorts } from '../../support/ports.js'
import { storeOver } from './s3-server.js'
import { storeContract } from './store-contract.js'

const PORTS = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [`${part}.port`, `${part}.port.grpc`])

describe.skipIf(spawnSync('weed', ['version']).error !== undefined)('a real server', () => {
  let end = async (): Promise<void> => {}
  let bucket = ''
  let grounds = 0

  beforeAll(async () => {
    const folder = await mkdtemp(join(tmpdir(), 'skein-s3-'))
    const ports = await reservePorts(PORTS.length)
    const identities = [{ name: 'anonymous', actions: ['Admin', 'Read', 'Write'] }]
    await writeFile(join(folder, 's3.json'), JSON.stringify({ identities }))
    const flags = [
      '-s3.config=s3.json',
      ...['-ip=127.0.0.1', `-dir=${folder}`, '-s3', '-s3.port.iceberg=0', '-master.telemetry=false'],
      ...['s3', 'filer'].map((part) => `-${part}.localSocket=${join(folder, part)}.sock`),
      ...PORTS.map((name, i) => `-${name}=${ports[i]}`),
    ]
    const server = spawn('weed', ['-logtostderr', 'server', ...flags], { cwd: folder, stdio: 'ignore' })
    const ended = once(server, 'exit')
    end = async () => {
      server.kill('SIGKILL')
      await ended
      await rm(folder, { recursive: true })
    }
    bucket = `http://127.0.0.1:${ports[0]}/snapshots/`
    await vi.waitFor(() => fetch(bucket, { method: 'PUT' }), { timeout: 55_000 })
  })
  afterAll(() => end())

  storeContract('SeaweedFS', async () => {
    grounds += 1
    const store = storeOver(`${bucket}${grounds}/`)
    // A new server delays one of its first writes by about 20 s, until it has created its volumes.
    return async () => objectSnapshots(store, { timeoutMs: 60_000 })
  })
})
