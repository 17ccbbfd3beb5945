/** Redial timing. The random source returns 0.5, so delays are 50, 100, 200 ms and so on. */

import { beforeEach, describe, expect, it } from 'vitest'
import { encodeQuarantined, QuarantineReason, RefusalReason } from '../../src/wire/frame.js'
import { ELSEWHERE, LATER_UID, LinkRig, OLDER_UID } from './link-rig.js'
import { OWN_UID, PEER_ADDRESS, PEER_UID } from './plane-rig.js'

let rig: LinkRig
beforeEach(() => {
  rig = new LinkRig()
})

describe('the back-off', () => {
  it.each([
    ['a repeated connect', 50, () => rig.connect()],
    ['a connect to an incarnation', 10, () => rig.connect(PEER_UID)],
    ['a new watch', 10, () => rig.watch()],
    ['a probe', 10, () => rig.probe()],
  ])('lets %s wait for %i ms', (_, waitMs, request) => {
    rig.connect()
    rig.failDial()
    request()
    expect(rig.untilDial()).toBe(waitMs)
  })

  it('of a watch does not delay a first connect', () => {
    rig.watch()
    rig.failDial()
    rig.connect()
    expect(rig.untilDial()).toBe(10)
  })

  it('comes down to the lower cap as soon as the peer is watched', () => {
    rig.connect()
    for (let round = 0; round < 7; round += 1) {
      rig.failDial()
      rig.untilDial()
    }
    rig.watch()
    rig.failDial()
    expect(rig.untilDial()).toBe(500)
  })

  it.each([
    [
      'a link',
      () => {
        rig.reset(rig.answerDial())
        rig.untilDial()
      },
    ],
    [
      'a disconnect',
      () => {
        rig.disconnect()
        rig.connect()
      },
    ],
  ])('and the attempt count are reset after %s', (_, between) => {
    rig.connect()
    for (let round = 0; round < 2; round += 1) {
      rig.failDial()
      rig.untilDial()
    }
    between()
    rig.failDial()
    expect(rig.eventsOf('gated').map(({ attempts, retryInMs }) => [attempts, retryInMs])).toEqual([
      [1, 50],
      [2, 100],
      [1, 50],
    ])
    expect(rig.plane.counters()).toMatchObject({ dialsFailed: 3, dials: 4 })
  })

  it('is not touched by the links of others', () => {
    rig.connect()
    rig.failDial()
    rig.reset(rig.linkFrom(LATER_UID, ELSEWHERE))
    expect(rig.untilDial()).toBe(50)
    rig.failDial()
    expect(rig.untilDial()).toBe(100)
  })

  it('is skipped for three superseded dials, and for three more after a link', () => {
    rig.connect()
    for (let round = 0; round < 2; round += 1) {
      const waits = [1, 2, 3, 4].map(() => {
        rig.refuseDial(RefusalReason.superseded)
        return rig.untilDial()
      })
      expect(waits).toEqual([10, 10, 10, 50])
      rig.reset(rig.answerDial())
      rig.untilDial()
    }
    expect(rig.eventsOf('refused')).toEqual([])
  })
})

describe('a link request', () => {
  it.each([
    [
      'its address',
      () => {
        rig.connect()
        return rig.acceptLink()
      },
    ],
    [
      'who answered there',
      () => {
        rig.connect()
        return rig.answerDial(PEER_UID, ELSEWHERE)
      },
    ],
    [
      'the incarnation named',
      () => {
        rig.connect(PEER_UID)
        return rig.linkFrom(PEER_UID, ELSEWHERE)
      },
    ],
    [
      'the incarnation watched',
      () => {
        rig.watch()
        return rig.linkFrom(PEER_UID, ELSEWHERE)
      },
    ],
  ])('is served by a link with %s, until that is lost', (_, serve) => {
    const link = serve()
    expect(rig.plane.connectionCount).toBe(1)
    rig.pass(500)
    expect(rig.dials).toHaveLength(1)
    rig.reset(link)
    expect(rig.dials).toHaveLength(2)
  })

  it('for one incarnation is not served by another at its address', () => {
    rig.acceptLink()
    rig.connect(LATER_UID)
    expect(rig.dials).toHaveLength(1)
  })

  it('that is cancelled closes its link, whatever address the peer advertises', () => {
    rig.connect()
    rig.answerDial(PEER_UID, ELSEWHERE)
    rig.disconnect()
    expect(rig.downs).toEqual(['disconnected'])
  })

  it('that is cancelled keeps a dial that a watch needs', () => {
    rig.connect()
    rig.watch()
    const dial = rig.openDial()
    rig.disconnect()
    expect(rig.endsOf(dial)).toEqual([])
  })

  it.each([false, true])('can be repeated after its dial was abandoned (hello sent: %s)', (isOut) => {
    rig.connect()
    if (isOut) rig.openDial()
    rig.disconnect()
    rig.connect()
    expect(rig.plane.counters()).toMatchObject({ dials: 2, dialsAbandoned: 1 })
  })

  it('follows a watched peer that has moved, and ends with the watch', () => {
    rig.watch()
    const first = rig.lastDial
    rig.watch()
    expect(rig.endsOf(first)).toEqual([])
    rig.watch(PEER_UID, ELSEWHERE)
    expect(rig.endsOf(first)).toEqual(['destroy'])
    expect(rig.dials.map(({ address }) => address)).toEqual([PEER_ADDRESS, ELSEWHERE])
    expect(rig.plane.peers(rig.nowMs)).toMatchObject([{ address: ELSEWHERE, linked: false, watched: true }])
    rig.unwatch()
    expect(rig.plane.connectionCount).toBe(0)
    expect(rig.untilDial()).toBeUndefined()
  })

  it('is cancelled and then ignored for a quarantined peer, as is a watch of this node', () => {
    rig.connect(PEER_UID)
    const dial = rig.openDial()
    rig.quarantine()
    expect(rig.endsOf(dial)).toEqual(['closeGracefully'])
    rig.connect(PEER_UID)
    rig.watch()
    rig.watch(OWN_UID, ELSEWHERE)
    rig.pass(5000)
    expect(rig.dials).toHaveLength(1)
  })

  it('survives the quarantine of another peer', () => {
    rig.connect(PEER_UID)
    rig.failDial()
    rig.quarantine(LATER_UID)
    expect(rig.untilDial()).toBe(50)
  })

  it.each([
    [PEER_UID, LATER_UID],
    [LATER_UID, PEER_UID],
  ])('for %s and %s at one address expects the later', (one, other) => {
    rig.watch(one)
    rig.watch(other)
    rig.failDial()
    rig.untilDial()
    rig.answerDial(LATER_UID)
    expect(rig.eventsOf('linkUp')).toHaveLength(1)
    expect(rig.eventsOf('suspicion')).toMatchObject([{ uid: PEER_UID, cause: 'gone' }])
  })

  it('resumes once the incarnation that answered instead has been linked', () => {
    rig.connect(LATER_UID)
    rig.watch()
    rig.answerDial()
    rig.untilDial()
    rig.reset(rig.answerDial())
    rig.untilDial()
    rig.answerDial(LATER_UID)
    expect(rig.eventsOf('linkUp').map(({ peer }) => peer.uid)).toEqual([PEER_UID, LATER_UID])
  })
})

describe('a blocked address', () => {
  it.each(['connect', 'watch', 'probe'] as const)(
    'is dialled by %s for another incarnation only',
    (request) => {
      rig.connect()
      rig.refuseDial(RefusalReason.quarantined)
      rig.pass(100)
      rig.connect()
      rig[request](PEER_UID)
      expect(rig.plane.counters()).toMatchObject({ dials: 1, dialsFailed: 1, refusedIn: 1 })
      expect(rig.outcomes).toEqual(request === 'probe' ? ['unknown'] : [])
      rig[request](LATER_UID)
      expect(rig.dials).toHaveLength(2)
    },
  )

  it.each([
    ['any uid at its address', undefined, PEER_ADDRESS, false],
    ['who said it', PEER_UID, PEER_ADDRESS, false],
    ['its successor', LATER_UID, PEER_ADDRESS, true],
    ['another address', undefined, ELSEWHERE, true],
  ])('results from a quarantine notice, only for its sender: %s', (_, uid, address, goesOn) => {
    const link = rig.acceptLink()
    rig.connect(uid, address)
    rig.data(link, encodeQuarantined(OWN_UID, QuarantineReason.operator))
    expect(rig.endsOf(link)).toEqual(['closeGracefully'])
    expect(rig.untilDial() !== undefined).toBe(goesOn)
  })

  it('also results if a quarantined peer answers there', () => {
    rig.quarantine()
    rig.connect()
    rig.probe(OLDER_UID)
    expect(rig.endsOf(rig.answerDial())).toEqual(['closeGracefully'])
    expect(rig.outcomes).toEqual(['gone'])
    expect(rig.eventsOf('badInput')).toMatchObject([{ reason: 'quarantined' }])
    expect(rig.untilDial()).toBeUndefined()
  })
})

describe('the number of a dial', () => {
  it.each([PEER_UID, undefined])('is above that of the link that was lost (expecting %s)', (uid) => {
    rig.connect(uid)
    rig.answerDial()
    rig.reset(rig.acceptLink(PEER_UID, 7))
    rig.untilDial()
    expect(rig.dialNumber(rig.openDial())).toBe(8)
  })

  it('is not reused after an aborted handshake', () => {
    rig.watch()
    rig.reset(rig.openDial())
    rig.untilDial()
    expect(rig.dialNumber(rig.openDial())).toBe(2)
  })

  it('exceeds the number that the peer reported at another address', () => {
    rig.watch()
    rig.refuseDial(RefusalReason.superseded, PEER_UID, 40)
    rig.watch(PEER_UID, ELSEWHERE)
    expect(rig.dialNumber(rig.openDial())).toBe(41)
  })
})
