import { expect, it } from 'vitest'
import type { Member } from '../../src/membership/model/model.js'
import { testCluster } from '../support/test-cluster.js'

it('a program that changes its member list affects neither other nodes nor the services', async () => {
  await using test = await testCluster(2)
  const [a, b] = test.nodes
  expect(a.state).toBe(a.state)
  ;(a.state.members as Member[]).length = 0
  b.directory.put('key', 1)
  await test.advance(100)
  expect(b.state.members).toHaveLength(2)
  expect(a.directory.get('key')?.value).toBe(1)
})
