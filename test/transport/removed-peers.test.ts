/** The control plane frees the records of removed members. A freed record restarts its session numbers. */
import { expect, it } from 'vitest'
import { REMOVED_PEERS_KEPT } from '../../src/transport/control/peers.js'
import { ELSEWHERE, LinkRig } from './link-rig.js'
import { PEER_UID } from './plane-rig.js'

function removePeerThenOthers(rig: LinkRig, others: number): void {
  rig.plane.noteRemoved(PEER_UID)
  for (let i = 1; i <= others; i++) {
    const uid = String(i).padStart(16, '0')
    rig.reset(rig.linkFrom(uid, ELSEWHERE))
    rig.plane.noteRemoved(uid)
  }
}

function nextSession(rig: LinkRig): number | undefined {
  rig.acceptLink()
  return rig.eventsOf('linkUp').findLast(({ peer }) => peer.uid === PEER_UID)?.session
}

it.each([
  ['keeps', REMOVED_PEERS_KEPT - 1, 2],
  ['frees', REMOVED_PEERS_KEPT, 1],
])('%s a record after %i more removals', (_, others, session) => {
  const rig = new LinkRig()
  rig.reset(rig.acceptLink())
  removePeerThenOthers(rig, others)
  expect(nextSession(rig)).toBe(session)
})

it('keeps a record until its link closes', () => {
  const rig = new LinkRig()
  const link = rig.acceptLink()
  removePeerThenOthers(rig, REMOVED_PEERS_KEPT)
  expect(rig.plane.send(PEER_UID, Uint8Array.of(1))).toBe('sent')
  rig.reset(link)
  expect(nextSession(rig)).toBe(1)
})

it('still refuses a quarantined incarnation whose record was freed', () => {
  const rig = new LinkRig()
  rig.acceptLink()
  rig.quarantine()
  removePeerThenOthers(rig, REMOVED_PEERS_KEPT)
  rig.linkFrom(PEER_UID, ELSEWHERE, 2)
  expect(rig.eventsOf('badInput').map(({ reason }) => reason)).toEqual(['quarantined'])
  expect(rig.plane.send(PEER_UID, Uint8Array.of(1))).toBe('noLink')
})
