import { describe, expect, it } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'

describe('the site of a member', () => {
  it('is visible to all members, separate from the roles, and absent if not set', async () => {
    const sites = [{ zone: 'eu-1a', host: 'm1' }, { zone: 'z'.repeat(63) }, {}]
    await using test = await testCluster(3, (i) => ({ roles: ['api'], ...sites[i] }))
    for (const [i, { self }] of test.nodes.entries())
      for (const node of test.nodes) {
        const { zone, host, roles } = node.state.members.find(({ uid }) => uid === self.uid)!
        expect({ zone, host, roles }).toEqual({ ...sites[i], roles: ['api'] })
        expect(Object.keys(node.state.roleLeaders)).toEqual(['api'])
      }
    expect(test.nodes[2].self).not.toHaveProperty('zone')
  })

  it('is refused if it is too long, or leaves no room for the roles', async () => {
    await expect(testCluster(1, { zone: 'z'.repeat(64) })).rejects.toThrow(/zone.*63 bytes/)
    const roles = Array.from({ length: 32 }, (_, i) => `role${i}`)
    await expect(testCluster(1, { zone: 'a', roles })).rejects.toThrow(/at most 31 beside zone/)
  })
})
