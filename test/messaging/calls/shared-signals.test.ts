/** Any number of calls can wait for one signal, with one listener. */
import { getEventListeners } from 'node:events'
import { describe, expect, it, vi } from 'vitest'
import { forgetAbort, whenAborted } from '../../../src/base/options/signals.js'

describe.each([1, 2, 3])('a signal with %i tasks', (count) => {
  function watched() {
    const controller = new AbortController()
    const { signal } = controller
    const add = vi.spyOn(signal, 'addEventListener')
    const tasks = Array.from({ length: count }, () => vi.fn())
    for (const task of tasks) whenAborted(signal, task)
    expect(add).toHaveBeenCalledOnce()
    return { controller, signal, tasks, listeners: () => getEventListeners(signal, 'abort').length }
  }

  it('runs each once, although an unknown task was removed', () => {
    const { controller, signal, tasks, listeners } = watched()
    forgetAbort(signal, () => {})
    controller.abort()
    for (const task of tasks) expect(task).toHaveBeenCalledOnce()
    expect(listeners()).toBe(0)
  })

  it('keeps its listener until the last one is removed', () => {
    const { controller, signal, tasks, listeners } = watched()
    for (const task of tasks) {
      expect(listeners()).toBe(1)
      forgetAbort(signal, task)
    }
    expect(listeners()).toBe(0)
    controller.abort()
    for (const task of tasks) expect(task).not.toHaveBeenCalled()
  })
})
