import { expect, test, vi } from 'vitest'
import { MemberFeatures } from '../../../../src/messaging/peers/member-features.js'
import { MemberSupport } from '../../../../src/services/snapshots/changes/member-support.js'
import { failure, member, ScriptedNode, settled, uidOf } from '../../units/scripted-node.js'

test('changes are used while no member has proved older, and each is asked once', async () => {
  const node = new ScriptedNode('ab', 'a')
  const request = vi.spyOn(node, 'request').mockImplementation(async ({ uid }) => {
    if (uid === uidOf('d')) throw failure('ERR_SKEIN_NO_HANDLER')
    return new Uint8Array()
  })
  const support = new MemberSupport(new MemberFeatures(node.runtime.cluster, node.clock), {
    record: undefined,
  })
  const beforeAndAfterAnswers = async (nodeIds: string) => {
    node.members = [...nodeIds].map((nodeId) => member(nodeId))
    const before = support.allReadChanges()
    await settled()
    return [before, support.allReadChanges()]
  }
  expect(await beforeAndAfterAnswers('ab')).toEqual([false, true])
  expect(await beforeAndAfterAnswers('abc')).toEqual([true, true])
  expect(await beforeAndAfterAnswers('abcd')).toEqual([true, false])
  expect(await beforeAndAfterAnswers('abc')).toEqual([true, true])
  expect(request).toHaveBeenCalledTimes(3)
})
