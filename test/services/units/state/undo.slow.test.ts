/** The point to which an undo returns, if the handler has called `save()`. */
import { describe, expect, it } from 'vitest'
import { app, KINDS, set } from './app.js'

describe.each(KINDS)('an undo (%s)', (kind) => {
  it.each([true, false])('returns to the last successful save (autoSave %s)', async (autoSave) => {
    const { call, read, deploy, test } = await app({ state: { n: 0 }, undoOnError: true, autoSave }, kind)
    const failing = call(async (state, { save }) => {
      state.n = 1
      await save()
      test.failDisk(test.nodes[0], 'full')
      state.n = 2
      await save()
    })
    await expect(failing).rejects.toThrow()
    test.repairDisk(test.nodes[0])
    expect(await read()).toEqual({ n: 1 })
    await test.advance(11_000)
    await deploy()
    expect(await read()).toEqual({ n: 1 })
  })

  it.each([true, false])('waits for a save in progress (it succeeds: %s)', async (succeeds) => {
    const { call, read, test } = await app({ state: { n: 0 }, undoOnError: true }, kind)
    await read()
    if (!succeeds) test.failDisk(test.nodes[0], 'full')
    const failing = call((state, { save }) => {
      state.n = 1
      save().catch(() => {})
      state.n = 2
      throw new Error('refused')
    })
    await expect(failing).rejects.toThrow()
    test.repairDisk(test.nodes[0])
    expect(await read()).toEqual({ n: succeeds ? 1 : 0 })
  })
})

it('an undo covers the creation, the alarm and the deletion of a failed save', async () => {
  const { call, stored, test } = await app({ state: { n: 0 }, undoOnError: true, alarm() {} })
  await call(set({ n: 1 }))
  test.failDisk(test.nodes[0], 'full')
  for (const id of ['anna', 'ben']) {
    const failing = call((_, context) => {
      if (id === 'anna') context.delete()
      else context.setAlarm({ afterMs: 60_000 })
      return context.save()
    }, id)
    await expect(failing).rejects.toThrow()
  }
  test.repairDisk(test.nodes[0])
  expect(await call(({ n }) => n)).toBe(1)
  expect([await call((_, context) => context.getAlarm(), 'ben'), await stored('ben')]).toEqual([
    null,
    undefined,
  ])
})
