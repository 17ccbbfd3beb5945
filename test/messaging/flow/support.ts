import { onTestFinished } from 'vitest'
import type { DeadLetter } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

/** Three members in virtual time, and the dead letters of the first two. */
export async function trio(options: TestClusterOptions = {}) {
  const test = await testCluster(3, options)
  onTestFinished(() => test.close())
  const [a, b, c] = test.nodes
  const letters = { a: [] as DeadLetter[], b: [] as DeadLetter[] }
  a.on('deadLetter', (letter) => letters.a.push(letter))
  b.on('deadLetter', (letter) => letters.b.push(letter))
  return { test, a, b, c, letters }
}

export const range = (count: number) => Array.from({ length: count }, (_, index) => index)

export const never = () => new Promise<void>(() => {})
