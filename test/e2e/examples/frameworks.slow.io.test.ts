/** Runs each framework example as three processes. One is killed, and one leaves. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { io } from 'socket.io-client'
import { expect, onTestFinished, test } from 'vitest'
import { type Service, servicesOf, sourceOf } from './services.js'

const SOON = { timeout: 30_000, interval: 50 }

async function threeOf(example: string, name: string) {
  const { start } = await servicesOf(example, name)
  return [await start(), await start(), await start()] as const
}

async function kill({ child }: Service) {
  child.kill('SIGKILL')
  await once(child, 'close')
}

const get = async (service: Service, path: string) =>
  (await fetch(`http://${await service.address()}${path}`)).text()

test.each(['socket-io', 'nestjs', 'moleculer'])('%s has at most 30 lines', (example) => {
  expect(sourceOf(example).trimEnd().split('\n').length).toBeLessThanOrEqual(30)
})

test('a Socket.IO room spans processes, and lists the remaining clients', async () => {
  const [a, b, c] = await threeOf('socket-io', 'chat')
  const join = async (service: Service, name: string) => {
    const client = io(`http://${await service.address()}`, { query: { name }, reconnection: false })
    onTestFinished(() => void client.close())
    return client
  }
  const [ann, bob] = [await join(a, 'ann'), await join(b, 'bob'), await join(c, 'cy')]
  const who = () => new Promise((resolve) => ann.emit('who').once('present', resolve))
  await expect.poll(who, SOON).toEqual(['ann', 'bob', 'cy'])
  await kill(c)
  expect(await who()).toEqual(['ann', 'bob'])
  const said = new Promise((resolve) => bob.once('said', (...line) => resolve(line)))
  ann.emit('say', 'hello')
  expect(await said).toEqual(['ann', 'hello'])
})

test.each([
  ['nestjs', 'nest', '/2', /^\[\{"square":1,"from":"(.+)"\},\{"square":4,"from":"\1"\}\]$/],
  ['moleculer', 'greeters', '/goose', /^hello goose, says .+$/],
])(
  '%s shares calls, and fails none while a process leaves and one is killed',
  async (example, name, path, form) => {
    const [a, b, c] = await threeOf(example, name)
    const answers = new Set<string>()
    const ask = async () => {
      const answer = await get(a, path)
      expect(answer).toMatch(form)
      return answers.add(answer).size
    }
    while ((await ask()) < 3);
    const askUntilEnded = async ({ child }: Service) => {
      while (child.exitCode === null && child.signalCode === null) await ask()
    }
    await Promise.all([askUntilEnded(b), b.end()])
    await Promise.all([askUntilEnded(c), askUntilEnded(c), kill(c)])
    answers.clear()
    for (const _ of [1, 2, 3, 4]) expect(await ask()).toBe(1)
  },
)

test('CommonJS gets the same classes, and skein itself loads no framework', () => {
  const program = `
    require('skein')
    const loaded = Object.keys(require.cache).filter((path) => /socket\\.io|nestjs|moleculer/.test(path))
    const { SkeinServer } = require('skein/nestjs')
    const { SkeinTransporter } = require('skein/moleculer')
    console.log(loaded.length, typeof require('skein/socket.io').createAdapter,
      SkeinServer.prototype instanceof require('@nestjs/microservices').Server,
      SkeinTransporter.prototype instanceof require('moleculer').Transporters.Base)`
  const cwd = fileURLToPath(new URL('../../..', import.meta.url))
  const printed = execFileSync(process.execPath, ['--input-type=commonjs', '--eval', program], { cwd })
  expect(String(printed)).toBe('0 function true true\n')
})
