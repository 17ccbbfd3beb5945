/** What the dialler infers from probes, refused connections and recoveries. */

import { beforeEach, describe, expect, it } from 'vitest'
import { TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { RefusalReason } from '../../src/wire/frame.js'
import { ELSEWHERE, LATER_UID, LinkRig, OLDER_UID } from './link-rig.js'
import { PEER_ADDRESS, PEER_UID } from './plane-rig.js'

let rig: LinkRig
beforeEach(() => {
  rig = new LinkRig()
})

describe('a probe', () => {
  it.each([
    ['unknown', 'a timeout', () => rig.failDial('timeout')],
    ['unknown', 'a quarantine', () => rig.quarantine()],
    ['alive', 'a refusal in words', () => rig.refuseDial(RefusalReason.busy)],
    ['unknown', 'a refusal without a uid', () => rig.refuseDial(RefusalReason.busy, '0'.repeat(16))],
  ])('is %s after %s, and is over', (outcome, _, happen) => {
    rig.probe()
    rig.probe()
    happen()
    expect(rig.untilDial()).toBeUndefined()
    expect(rig.events.filter(({ type }) => type !== 'refused')).toEqual([
      { type: 'probed', uid: PEER_UID, outcome },
    ])
  })

  it.each(['timeout', 'refused'] as const)('ignores the failure of an earlier dial: %s', (reason) => {
    rig.connect()
    rig.probe()
    rig.pass(100)
    rig.failDial(reason)
    rig.pass(100)
    rig.failDial('refused')
    expect(rig.outcomes).toEqual([])
    expect(rig.untilDial()).toBe(50)
    rig.failDial('refused')
    expect(rig.outcomes).toEqual(['gone'])
    rig.disconnect()
    expect(rig.untilDial()).toBeUndefined()
  })

  it('of a linked peer can be repeated', () => {
    rig.connect()
    rig.answerDial()
    for (let round = 0; round < 2; round += 1) {
      rig.pass(100)
      rig.probe()
      expect(rig.endsOf(rig.answerDial())).toEqual(['closeGracefully'])
    }
    expect(rig.outcomes).toEqual(['alive', 'alive'])
  })

  it('replaces the link of a peer that is suspected', () => {
    rig.acceptLink()
    rig.watch()
    rig.untilSuspicion()
    rig.probe()
    rig.answerDial()
    expect(rig.eventsOf('linkUp')).toHaveLength(2)
  })

  it('beyond wantedPeersMax is unknown until an address is released', () => {
    for (let port = 1; port <= TRANSPORT_LIMITS.wantedPeersMax; port += 1)
      rig.connect(undefined, { ...ELSEWHERE, port })
    rig.probe()
    rig.disconnect({ ...ELSEWHERE, port: 1 })
    rig.probe()
    rig.answerDial()
    expect(rig.outcomes).toEqual(['unknown', 'alive'])
  })
})

describe('refused connections to a watched peer', () => {
  beforeEach(() => {
    const link = rig.acceptLink()
    rig.watch()
    rig.reset(link)
    rig.failDial('refused')
  })

  it('confirm each other only after confirmGoneMs from the first', () => {
    rig.connect()
    rig.untilDial()
    rig.failDial('refused')
    expect(rig.verdicts).toEqual([])
    rig.pass(40)
    rig.connect(PEER_UID)
    rig.failDial('refused')
    expect(rig.verdicts).toEqual(['gone'])
  })

  it.each([
    ['an answer', () => rig.refuseDial(RefusalReason.superseded)],
    ['a link', () => rig.reset(rig.acceptLink(PEER_UID, 5))],
  ])('do not confirm each other across %s', (_, between) => {
    rig.untilDial()
    between()
    rig.untilDial()
    rig.failDial('refused')
    expect(rig.verdicts).toEqual([])
  })

  it('report gone once per link loss, and then back off', () => {
    const waits = (['refused', 'timeout', 'refused'] as const).map((reason) => {
      const waitMs = rig.untilDial()
      rig.failDial(reason)
      return waitMs
    })
    expect([...waits, rig.untilDial()]).toEqual([50, 50, 100, 200])
    const link = rig.answerDial()
    rig.beat(link)
    rig.beat(link)
    rig.reset(link)
    for (let round = 0; round < 3; round += 1) {
      rig.untilDial()
      rig.failDial('refused')
    }
    expect(rig.verdicts).toEqual(['gone', 'trusted', 'gone'])
  })
})

describe('when a silent peer recovers', () => {
  let links: number[]

  /** Three peers are silent. A dial to the one that stays silent has just begun, after a long backoff. */
  beforeEach(() => {
    rig = new LinkRig({ dial: { connectTimeoutMs: 60_000 } })
    links = [OLDER_UID, LATER_UID].map((uid, index) => {
      const address = { ...ELSEWHERE, port: index + 1 }
      const link = rig.linkFrom(uid, address)
      rig.watch(uid, address)
      return link
    })
    rig.pass(5000)
    rig.acceptLink()
    rig.watch()
    rig.pass(5000)
    for (let round = 0; round < 5; round += 1) {
      rig.failDial()
      rig.untilDial()
    }
  })

  it('another one does not wait for its back-off', () => {
    rig.failDial()
    rig.beat(links[0]!)
    expect(rig.until(() => rig.dials.filter(({ address }) => address === PEER_ADDRESS).length === 7)).toBe(50)
  })

  it.each([
    [249, false, []],
    [250, false, ['destroy']],
    [250, true, []],
  ])('a connect of age %i ms (connected: %s) ends with %j', (ageMs, isThrough, ends) => {
    const dial = isThrough ? rig.openDial() : rig.lastDial
    rig.pass(ageMs)
    rig.beat(links[0]!)
    expect(rig.endsOf(dial)).toEqual(ends)
  })

  it.each([
    [999, []],
    [1000, ['destroy']],
  ])('and another recovers after %i ms, a connect ends with %j', (afterMs, ends) => {
    const dial = rig.lastDial
    rig.beat(links[0]!)
    rig.pass(afterMs)
    rig.beat(links[0]!)
    expect(rig.endsOf(dial)).toEqual([])
    rig.beat(links[1]!)
    expect(rig.endsOf(dial)).toEqual(ends)
  })

  it.each([
    [
      'gone',
      () => {
        rig.failDial('refused')
        rig.untilDial()
        rig.failDial('refused')
        rig.untilDial()
      },
    ],
    ['not suspected', () => rig.watch('7000000000000000', ELSEWHERE)],
  ])('a peer that is %s is not redialled early', (_, prepare) => {
    prepare()
    const dial = rig.lastDial
    rig.pass(300)
    rig.beat(links[0]!)
    expect(rig.endsOf(dial)).toEqual([])
  })
})
