import { expect, test, vi } from 'vitest'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { MemberFeatures } from '../../src/messaging/peers/member-features.js'
import { encodeFeatureList, FEATURES, type Feature } from '../../src/wire/features.js'
import { failure, member, ScriptedNode, settled, uidOf } from './units/scripted-node.js'

/** `b` runs this release, `c` runs 0.4.0, `d` runs 0.3.0, and `e` does not respond. */
function mixedCluster(nodeIds: string) {
  const node = new ScriptedNode(nodeIds, 'a')
  const request = vi.spyOn(node, 'request').mockImplementation(async ({ uid }) => {
    if (uid === uidOf('d')) throw failure('ERR_SKEIN_NO_HANDLER')
    if (uid === uidOf('e')) throw failure('ERR_SKEIN_TIMEOUT')
    return Buffer.from(uid === uidOf('b') ? encodeFeatureList() : '')
  })
  const time = { ms: 0, nowMs: () => time.ms }
  return { node, request, time, features: new MemberFeatures(node.runtime.cluster, time) }
}

test.each(Object.keys(FEATURES) as Feature[])(
  'a member has %s from its first release on',
  async (feature) => {
    const { features } = mixedCluster('abcde')
    const { since } = FEATURES[feature]
    const answers = await Promise.all([...'abcde'].map((nodeId) => features.ask(uidOf(nodeId), feature)))
    expect(answers).toEqual([true, true, since <= '0.4.0', since < '0.4.0' ? undefined : false, undefined])
  },
)

test('a silent member keeps the answer for all unknown, and is asked again after a pause', async () => {
  const { node, features, request, time } = mixedCluster('abe')
  for (const expectedRequests of [2, 2, 3]) {
    expect(features.all('savedChanges')).toBeUndefined()
    await settled()
    expect(request).toHaveBeenCalledTimes(expectedRequests)
    time.ms += MESSAGING_LIMITS.featureTimeoutMs / 2
  }
  node.members = [member('a'), member('b'), { ...member('e'), reachability: 'unreachable' }]
  expect([features.all('savedChanges'), features.all('savedChanges', 'reachable')]).toEqual([undefined, true])
})
