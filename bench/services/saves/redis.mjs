// Redis servers that sync every write.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { freePort } from '../../lib/free-port.mjs'
import { launch } from '../../lib/launch.mjs'
import { CALLERS, measure } from './service.mjs'

/** Resolves with its port. */
export async function startRedis(folder, ...flags) {
  const port = await freePort()
  const dir = join(folder, `redis-${port}`)
  mkdirSync(dir)
  const durable = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', '']
  const words = [
    'redis-server',
    '--bind',
    '127.0.0.1',
    '--port',
    `${port}`,
    '--dir',
    dir,
    ...durable,
    ...flags,
  ]
  const server = launch(words, { stdio: ['ignore', 'pipe', 'inherit'] })
  await new Promise((resolve, reject) => {
    server.stdout.on('data', (lines) => `${lines}`.includes('Ready to accept') && resolve())
    server.once('exit', () => reject(new Error('redis-server has ended')))
  })
  return port
}

/** Starts Redis with two replicas, and warms it up. Resolves with a function that runs `SET` and `WAIT 2`. */
export async function startPlainRedis(folder, keys) {
  const port = await startRedis(folder, '--repl-diskless-sync-delay', '0')
  for (let i = 0; i < 2; i += 1) await startRedis(folder, '--replicaof', '127.0.0.1', `${port}`)
  // WAIT blocks a connection.
  const clients = Array.from({ length: CALLERS }, () => new Redis(port, '127.0.0.1'))
  const state = { count: 1, padding: 'x'.repeat(480) }
  const save = (caller) => {
    const key = `${Math.floor(Math.random() * keys)}`
    return clients[caller].pipeline().set(key, JSON.stringify(state)).wait(2, 0).exec()
  }
  await measure(save, sleep(3000))
  return save
}
