/** The rules of the auction. Each lot is an entity. This file opens no ports, so a test cluster can run it. */
import { dispatch, on } from 'skein'
import { bidPlaced, getLot, openLot, placeBid } from './messages.mjs'

/** `charge({ key, bidder, cents })` takes a payment. It must charge only once for each key. */
export function hostLots(cluster, charge) {
  const bids = cluster.topic(bidPlaced)
  return cluster.sharded('lots', {
    shards: 30,
    state: { status: 'new', endsAtMs: 0, bidder: null, cents: 0 },
    passivateAfterMs: 60_000,
    handle: dispatch(
      on(openLot, ({ durationMs }, lot, context) => {
        if (lot.status !== 'new') return lot
        lot.status = 'open'
        lot.endsAtMs = context.now() + durationMs
        context.setAlarm(new Date(lot.endsAtMs))
        return lot
      }),
      on(placeBid, ({ bidder, cents }, lot, context) => {
        // A retry of the leading bid succeeds, and changes nothing.
        if (bidder === lot.bidder && cents === lot.cents) return lot
        if (lot.status !== 'open' || context.now() >= lot.endsAtMs) throw refusal('the lot is not open')
        if (cents <= lot.cents) throw refusal(`the leading bid is ${lot.cents}`)
        Object.assign(lot, { bidder, cents })
        // skein holds this until the bid is saved, so nobody hears of a bid that a crash then erases.
        bids.publish({ lot: context.id, bidder, cents })
        return lot
      }),
      on(getLot, (_, lot) => lot, { readOnly: true }),
    ),
    // If this throws or the worker crashes, skein runs it again.
    async alarm(lot, context) {
      lot.status = 'closed'
      if (lot.bidder === null) return
      // Save first, so that every attempt charges the same winner.
      await context.save()
      await charge({ key: `lot-${context.id}`, bidder: lot.bidder, cents: lot.cents })
      lot.status = 'paid'
    },
  })
}

/** The caller finds the code and the message in its error's `cause`. */
function refusal(reason) {
  return Object.assign(new Error(reason), { code: 'BID_REFUSED' })
}
