/** All JSON states of a process are encoded in one buffer. No state may get the bytes of another. */
import { expect, it } from 'vitest'
import { app, set } from './app.js'

it('a getter that saves another entity does not change the stored state of its own', async () => {
  const { call, read, deploy } = await app({ state: { name: '' } })
  let saveBert: () => unknown
  await call((state, { save }) => {
    state.name = 'bert'
    saveBert = () => save().catch(() => {})
  }, 'bert')
  await call(set({ name: 'none' }))
  const get = () => {
    saveBert()
    return 'anna'
  }
  await call((state) => void Object.defineProperty(state, 'name', { get }))
  await deploy()
  expect([await read(), await read('bert')]).toEqual([{ name: 'anna' }, { name: 'bert' }])
})

it('states that wait for an asynchronous schema keep their own bytes', async () => {
  const validate = (value: unknown): Promise<{ value: unknown }> => test.sleep(10).then(() => ({ value }))
  const schema = { '~standard': { version: 1, vendor: 'test', validate } } as const
  const { begin, read, deploy, test } = await app({ state: { name: '' }, schema })
  await test.advanceUntil(Promise.all(['anna', 'bert'].map((name) => begin(set({ name }), name))))
  await deploy()
  expect([await read(), await read('bert')]).toEqual([{ name: 'anna' }, { name: 'bert' }])
})

it('a state with more bytes than the buffer, but fewer characters, is stored whole', async () => {
  const { call, read, deploy } = await app({ state: { name: '' } })
  const name = '€'.repeat(22_000)
  await call(set({ name }))
  await deploy()
  expect(await read()).toEqual({ name })
})
